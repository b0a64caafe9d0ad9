package durable

import (
	"context"
	"iter"

	"assent.example/assent/workflow"
)

// Step runs code, and records its result as JSON. An error made with assent.Fail refuses the step, which then returns
// a [*RefusedError]. After any other error or a panic, the code is retried.
//
// The code may run more than once, so it needs a barrier or its [IdempotencyKey], unless it is [SafeToRepeat].
// Its context is cancelled at the [Timeout], by a rollback, and when the lease ends.
func Step[T any, E Effect[T]](flow *Flow, name string, code func(context.Context) (T, error), effect E, options ...StepOption) (T, error) {
	return StepAsync(flow, name, code, effect, options...).Get()
}

// StepAsync starts a [Step], and does not wait for it.
func StepAsync[T any, E Effect[T]](flow *Flow, name string, code func(context.Context) (T, error), effect E, options ...StepOption) *Future[T] {
	return workflow.StepAsync(flow.engine(), name, code, engineOptions(options, effect.options()...)...)
}

// Step is [Step] for code without a result.
func (f *Flow) Step(name string, code func(context.Context) error, effect VoidEffect, options ...StepOption) error {
	return f.engine().Step(name, code, engineOptions(options, optionsOf(effect)...)...)
}

// Call posts the payload as JSON to an HTTP service, and records the response's body. A nil payload is {}. Any 2xx but
// an HTML page is a success. 409 refuses the step, which then returns a [*RefusedError]. Anything else is retried.
func Call[T any](flow *Flow, name, url string, payload any, effect CallEffect, options ...CallOption) (T, error) {
	return CallAsync[T](flow, name, url, payload, effect, options...).Get()
}

// CallAsync starts a [Call], and does not wait for it.
func CallAsync[T any](flow *Flow, name, url string, payload any, effect CallEffect, options ...CallOption) *Future[T] {
	return workflow.CallAsync[T](flow.engine(), name, url, payload, engineOptions(options, optionsOf(effect)...)...)
}

// Call is [Call] for a response whose body is not needed, and not recorded.
func (f *Flow) Call(name, url string, payload any, effect CallEffect, options ...CallOption) error {
	_, err := Call[Void](f, name, url, payload, effect, options...)
	return err
}

// Child runs another workflow exactly once, and returns its result or its [*FailedError]. A rollback of this workflow
// rolls the child back too, also if it has returned. If steps of a failed child stand, this workflow is rolled back,
// unless the child is [Optional].
func Child[In, Out any](flow *Flow, name string, child *Workflow[In, Out], input In, options ...ChildOption) (Out, error) {
	return ChildAsync(flow, name, child, input, options...).Get()
}

// ChildAsync starts a [Child], and does not wait for it.
func ChildAsync[In, Out any](flow *Flow, name string, child *Workflow[In, Out], input In, options ...ChildOption) *Future[Out] {
	return workflow.ChildAsync(flow.engine(), name, child.definition, input, engineOptions(options)...)
}

// Select waits until one of the futures is complete, and returns its index. Of several it returns the one that
// completed first, so every replay gets the same. A nil future is never selected. The others go on, and can be
// selected again.
func Select(flow *Flow, futures ...Awaitable) int { return workflow.Select(flow.engine(), futures...) }

// AsCompleted yields each future with its index, in the order in which they complete.
func AsCompleted[T any](flow *Flow, futures ...*Future[T]) iter.Seq2[int, *Future[T]] {
	return workflow.AsCompleted(flow.engine(), futures...)
}

// All returns the results in the order of the futures, or the first error as soon as there is one. That error stands
// for all the futures: the others go on, and if they fail too, nothing is rolled back for it.
func All[T any](flow *Flow, futures ...*Future[T]) ([]T, error) {
	return workflow.All(flow.engine(), futures...)
}

// StepName makes a step's name of any id, such as an e-mail address. Different ids give different names, also if they
// differ only in case. The prefix is a letter, then at most 39 letters, digits and _ . -
func StepName(prefix, id string) string { return workflow.StepName(prefix, id) }

// IdempotencyKey returns the key that the code of a step, a compensation or a cleanup passes to a provider. It is the
// same in every attempt, and the compensation has another. It panics with any other context.
//
// A step that is compensated in code needs [Idempotency] or [UsesKey] for it. Otherwise the calling goroutine ends
// without the key, and the attempt is retried with an error that says so.
func IdempotencyKey(ctx context.Context) string { return workflow.IdempotencyKey(ctx) }

// Attempt returns the number of the attempt of a step or its compensation, from 1. It is 0 outside a step.
func Attempt(ctx context.Context) int { return workflow.Attempt(ctx) }
