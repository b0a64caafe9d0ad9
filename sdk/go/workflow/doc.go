// Package workflow runs durable workflows: functions whose steps the cluster records, so that they
// survive crashes and deploys, sleep for months, and are rolled back as a whole.
//
// Write new programs with package durable, which has the same engine and safe defaults. This package
// stays for existing ones: [Define] a workflow, serve a [Worker] at a URL that the cluster can reach,
// and call [Workflow.Start].
//
// # Replay
//
// After a crash, a sleep or a wait, the function runs again from the top, and recorded steps return
// their results without running. So the function must be deterministic:
//
//   - Do all I/O in steps, and get data out of a step by its result, never by a captured variable.
//   - Use [Flow.Now] and [Flow.Random], and sort the keys of a map before you range over it.
//   - Start no goroutine. Steps run concurrently through a [Future], [Select] and [All].
//   - While the workflow waits, its goroutine ends as by [runtime.Goexit], so deferred calls run
//     more than once. A deferred step runs only when the function returns.
//
// # Errors
//
// An error that matches [assent.ErrFailure] rolls the workflow back. That includes every error that
// a step or a wait returns, also when it is wrapped with %w, but not with %v. Any other error, a panic, and a misuse of this package stop the workflow
// where it is. The worker logs the cause, "assent stuck" shows it, and the workflow goes on when a
// fix is deployed.
//
// # Deploys
//
// A workflow whose steps differ from its record stops before any effect. Put a change behind
// [Flow.Patched], and check the running workflows with [Replay] before you deploy.
package workflow
