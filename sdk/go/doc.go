// Package assent is the Go SDK of Assent, a replicated transaction coordinator.
//
// Make a [Client] with durable.NewClient. It starts transactions, and fails over between the nodes:
//
//   - [Client.RunSaga] and [Client.SubmitSaga]: steps with compensations.
//   - [Client.RunTCC]: reserve first, then confirm or cancel all.
//   - [Client.SubmitMsg], and SendOnCommit of a barrier's Outbox: calls that follow a local transaction.
//
// Package durable serves their branches, and runs workflows: transactions that are written as code. The cluster
// repeats a call until it gets a result, so a handler makes its effect through package barrier. Package signature
// verifies who calls, and package assenttest starts a node for a test.
//
// # Errors
//
// A service refuses with [Fail], which rolls the transaction back. Any other error is retried.
//
// An error of a Client that matches [ErrOutcomeUnknown] says that the request may have taken effect. Repeat
// it with the same gid, and never with a new one. Test for that error first, because it comes together with
// others. [Error] has the details.
package assent
