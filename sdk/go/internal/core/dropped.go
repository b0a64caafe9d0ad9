package core

// Go does not tell whether a caller has looked at an error. So the function must name each error of a barrier call that it
// goes on after.

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
)

// A StrictError is the error of a barrier call.
type StrictError struct {
	Err       error
	IsHandled atomic.Bool
}

func (e *StrictError) Error() string { return e.Err.Error() }
func (e *StrictError) Unwrap() error { return e.Err }

// A NotBegunError is that of a barrier call which has not begun, because the function had not handled the refusal of
// another. It may be a late goroutine's. It hides no effect, so a refusal that is joined with it stays one.
type NotBegunError struct{ error }

func (e *NotBegunError) Unwrap() error { return e.error }

// NotBegun wraps the error that a barrier call gets for the result of [Scope.CheckHandled].
func (s *Scope) NotBegun(err error) error {
	for _, call := range s.Failed() {
		if call.Refusal == nil {
			return err
		}
	}
	return &NotBegunError{err}
}

// IsNotBegun reports whether err consists only of such errors.
func IsNotBegun(err error) bool {
	switch e := err.(type) {
	case *NotBegunError:
		return true
	case interface{ Unwrap() error }:
		return IsNotBegun(e.Unwrap())
	case interface{ Unwrap() []error }:
		return len(e.Unwrap()) > 0 && !slices.ContainsFunc(e.Unwrap(), func(one error) bool { return !IsNotBegun(one) })
	}
	return false
}

// CheckHandled returns an error if the function has dropped that of a barrier call, other than the one that it retries.
func (s *Scope) CheckHandled(retried BarrierKey) error {
	for key, call := range s.Failed() {
		var strict *StrictError
		if key != retried && errors.As(call.Err, &strict) && !strict.IsHandled.Load() {
			// Not wrapped: it may be a failure, and the function may have paid in another way.
			return fmt.Errorf("the function went on although barrier call %d had failed. Return its error, or pass the error to barrier.Handled: %v", key.Number, call.Err)
		}
	}
	return nil
}
