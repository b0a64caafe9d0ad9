package durable

// Go does not tell whether the function has looked at an error: a dropped refusal and a fallback take the same steps.
// So a definition with strict errors promises to name each error that it goes on after.

import (
	"errors"
	"fmt"
	"strings"

	"assent.example/assent"
	"assent.example/assent/internal/core"
)

// StrictErrors keeps a dropped error from counting as a success. Once the function has got the error of a step or a
// child that is not [Optional], it must return, or pass the error to [Flow.Handled]. If it comes to a new step, a commit
// point or a successful end instead, the workflow is rolled back with that error.
func StrictErrors() Option {
	return plainOption("StrictErrors", forDefine, func(s *settings) { s.strictErrors = core.On })
}

// LenientErrors turns [StrictErrors] off under the defaults of 1.0.
func LenientErrors() Option {
	return plainOption("LenientErrors", forDefine, func(s *settings) { s.strictErrors = core.Off })
}

// Handled says that the function goes on after this error on purpose, as with a fallback. The error may be wrapped or
// joined. It is needed only with the defaults of 1.0 or [StrictErrors], and records nothing.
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
	if !e.hasStrictErrors() {
		return nil
	}
	for _, s := range e.steps {
		if p := s.promise; s.hasEffect() && !s.isOptional && p.err != nil && p.isRead && !p.isHandled {
			return fmt.Errorf("the function neither returned this error nor passed it to flow.Handled: %w", p.err)
		}
	}
	return nil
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
			// Without strict errors, this is the documented way to stop a workflow for an operator.
			if e.hasStrictErrors() && !p.isHandled {
				end = endingBy(fmt.Errorf("%s: %w", strings.TrimSuffix(text, ": "+p.err.Error()), p.err))
			} else {
				end = &ending{err: fmt.Errorf("a step's error as text. To roll back, use %%w, not %%v, for that of step %s: %w", s.name, err)}
			}
			return
		}
	})
	return end
}
