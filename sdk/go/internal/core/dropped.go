package core

// Go does not tell whether a caller has looked at an error. So a barrier call's error counts as dropped only if the
// program has promised to name those that it handles.

import (
	"errors"
	"fmt"
	"sync/atomic"
)

// A StrictError is returned by a barrier with strict errors.
type StrictError struct {
	Err       error
	IsHandled atomic.Bool
}

func (e *StrictError) Error() string { return e.Err.Error() }
func (e *StrictError) Unwrap() error { return e.Err }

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
