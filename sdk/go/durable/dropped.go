package durable

// Go does not tell whether the function has looked at an error: a dropped refusal and a fallback take the same steps.
// So the function must name each error that it goes on after.

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"assent.example/assent"
)

// Handled says that the function goes on after this error on purpose, as with a fallback. The error may be wrapped or
// joined. It records nothing.
//
// Once the function has got the error of a step or a child that is not [Optional], it must return, or call Handled. If
// it comes to a new step, a commit point or a successful end instead, the workflow is rolled back with that error.
func (f *Flow) Handled(err error) {
	var failed []*promise
	f.inside("Handled", func(e *execution) {
		for _, s := range e.steps {
			if s.promise.err != nil {
				failed = append(failed, s.promise)
			}
		}
	})
	for _, p := range failed {
		// It may run the user's code, so it is outside the SDK's lock.
		if errors.Is(err, p.err) {
			f.e.co.inside(func() { p.isHandled = true })
		}
	}
}

// dropped returns an error that the function has got, and must not go on after.
func (e *execution) dropped() error {
	for _, s := range e.steps {
		if p := s.promise; s.hasEffect() && !s.isOptional && p.err != nil && p.isRead && !p.isHandled {
			return e.afterDropping(s, fmt.Errorf("the function neither returned this error nor passed it to flow.Handled: %w", p.err))
		}
	}
	return nil
}

// afterDropping returns the failure that rolls back. But a workflow that began without the mark "defaults" was free to
// go on after the step's error, and another may have done so under earlier code. A fallback may have paid since, so such
// a workflow gets stuck instead.
func (e *execution) afterDropping(s *step, failure error) error {
	switch {
	case e.journal.hasDefaults && !e.hasGoneOnAfter(s):
		return failure
	case e.journal.isRollingBack:
		return nil // The replay must reach the compensations of the later steps.
	}
	return usagef("the function neither returned the error of step %s nor passed it to flow.Handled. Add flow.Handled if it goes on after that error on purpose, and otherwise return the error, wrapped with %%w if at all: %v", s.name, s.promise.err)
}

// hasGoneOnAfter reports whether a step with an effect is on record that the function took after it got the error of s.
func (e *execution) hasGoneOnAfter(s *step) bool {
	return slices.ContainsFunc(e.steps[s.promise.stepsAtRead:], func(later *step) bool {
		return later.hasEffect() && e.journal.recorded[later.name] != nil
	})
}

// endingOfReturn is endingBy for the function's error, which may have only the text of a step's.
func (e *execution) endingOfReturn(err error) *ending {
	end := endingBy(err)
	if !end.isBroken() || errors.Is(err, assent.ErrUsage) {
		return end
	}
	text := err.Error()
	e.co.inside(func() {
		for _, s := range e.steps {
			p := s.promise
			if p.err == nil || !p.isRead || !strings.Contains(text, p.err.Error()) {
				continue
			}
			if p.isHandled {
				end = &ending{err: fmt.Errorf("a step's error as text. To roll back, use %%w, not %%v, for that of step %s: %w", s.name, err)}
			} else if cause := e.afterDropping(s, fmt.Errorf("%s: %w", strings.TrimSuffix(text, ": "+p.err.Error()), p.err)); cause != nil {
				end = endingBy(cause)
			}
			return
		}
	})
	return end
}
