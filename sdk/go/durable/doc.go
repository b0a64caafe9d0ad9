// Package durable runs workflows: functions whose steps the cluster records, so that they survive crashes and
// deploys, sleep for months, and are rolled back as a whole. It also serves the calls that steps make.
//
// [Define] a workflow, create a [Worker] that polls a queue for it, and call [Workflow.Start].
//
// # Steps
//
// [Step] runs code, and [Call] posts to a service. Each says what a rollback does about it, with an [Effect]:
// a compensation, [Pivot], [ReadOnly] or [NoCompensation]. A step may run more than once, so its effect needs a
// barrier, or its [IdempotencyKey].
//
// # Replay
//
// After a crash, a sleep or a wait, the function runs again from the top, and recorded steps return their results
// without running. So the function must be deterministic, which the analyzer assent-vet checks:
//
//   - Do all I/O in steps, and get data out of a step by its result, never by a captured variable.
//   - Use [Flow.Now] and [Flow.Random], and sort the keys of a map before you range over it.
//   - Start no goroutine. Steps run concurrently through a [Future], [Select] and [All].
//   - Defer no step. The function does not return when the workflow is cancelled or a step uses up its attempts.
//
// # Errors
//
// An error that matches [assent.ErrFailure] rolls the workflow back. That includes every error that a step or a
// wait returns, also when it is wrapped with %w. To go on after such an error, call [Flow.Handled].
//
// Any other error, a panic, and a misuse of this package stop the
// workflow where it is. The worker logs the cause, "assent stuck" shows it, and the workflow goes on when a fix is
// deployed.
//
// # Deploys
//
// A workflow whose steps differ from its record stops before any effect. So does one with a renamed field.
// Put a change behind [Flow.Patched], and check the running workflows with [Replay] before you deploy.
package durable
