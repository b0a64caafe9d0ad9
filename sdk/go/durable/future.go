package durable

import (
	"iter"
	"slices"
)

// A promise is the state of a future. All slots of one wait for a repeatable signal share it.
type promise struct {
	// order counts the settled promises of an execution from 1. It is 0 while this one is pending.
	order int
	value any
	err   error
	// isSeen says that the function knows that it is settled, and isRead that it has got the error.
	isSeen bool
	isRead bool
	// stepsAtRead counts the steps that the function had taken when it got the error.
	stepsAtRead int
	// isHandled says that the function has passed the error to Handled.
	isHandled bool
	// isCovered says that All has returned an error, which stands for this one's too.
	isCovered bool
	// hasLost says that a Select has returned another future.
	hasLost bool
}

// A Future is the result of a step, timer, wait or child that runs while the function goes on. It belongs
// to the function's goroutine.
//
// The workflow ends only when its steps and children have ended, also those that lost a [Select]. If one
// of them fails and the function never calls Get, the workflow is rolled back.
type Future[T any] struct {
	flow    *Flow
	promise *promise
	// err is set if another goroutine has tried to take the step.
	err error
}

// Get waits for the result.
func (f *Future[T]) Get() (value T, err error) {
	if f.err != nil {
		return value, f.err
	}
	if err := f.flow.checkGoroutine("Future.Get"); err != nil {
		return value, err
	}
	e := f.flow.e
	e.co.inside(func() {
		e.await([]*promise{f.promise})
		if !f.promise.isRead {
			f.promise.isRead, f.promise.stepsAtRead = true, len(e.steps)
		}
		value, _ = f.promise.value.(T)
		err = f.promise.err
	})
	return value, err
}

// An Awaitable is a [Future] of any type.
type Awaitable interface {
	state() (*Flow, *promise)
}

func (f *Future[T]) state() (*Flow, *promise) {
	if f == nil {
		return nil, nil
	}
	return f.flow, f.promise
}

// Select waits until one of the futures is complete, and returns its index. Of several it returns the one that
// completed first, so every replay gets the same. A nil future is never selected. The others go on, and can be
// selected again.
func Select(flow *Flow, futures ...Awaitable) int {
	promises := make([]*promise, len(futures))
	isForeign := false
	for i, future := range futures {
		if future != nil {
			var owner *Flow
			owner, promises[i] = future.state()
			isForeign = isForeign || (owner != nil && owner != flow)
		}
	}
	var first int
	flow.inside("Select", func(e *execution) {
		if isForeign || !slices.ContainsFunc(promises, func(p *promise) bool { return p != nil }) {
			e.stop(usagef("Select needs at least one future, and only futures of its flow"))
		}
		first = e.await(promises)
		for _, p := range promises {
			if p != nil && p != promises[first] {
				p.hasLost = true
			}
		}
	})
	return first
}

// AsCompleted yields each future with its index, in the order in which they complete.
func AsCompleted[T any](flow *Flow, futures ...*Future[T]) iter.Seq2[int, *Future[T]] {
	return func(yield func(int, *Future[T]) bool) {
		pending := make([]Awaitable, len(futures))
		count := 0
		for i, future := range futures {
			if future != nil {
				pending[i] = future
				count++
			}
		}
		for range count {
			i := Select(flow, pending...)
			pending[i] = nil
			if !yield(i, futures[i]) {
				return
			}
		}
	}
}

// All returns the results in the order of the futures, or the first error as soon as there is one. That error stands
// for all the futures: the others go on, and if they fail too, nothing is rolled back for it.
func All[T any](flow *Flow, futures ...*Future[T]) ([]T, error) {
	if err := flow.checkGoroutine("All"); err != nil {
		return nil, err
	}
	values := make([]T, len(futures))
	for i, future := range AsCompleted(flow, futures...) {
		var err error
		if values[i], err = future.Get(); err != nil {
			flow.e.co.inside(func() {
				for _, other := range futures {
					if _, p := other.state(); p != nil {
						p.isCovered = true
					}
				}
			})
			return nil, err
		}
	}
	return values, nil
}
