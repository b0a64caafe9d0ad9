package barrier

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync/atomic"

	"assent.example/assent"
	"assent.example/assent/internal/core"
)

// kindCustom is the kind of a refusal that has a type or a cause of its own. That of any other is empty.
const kindCustom = "custom"

var (
	failureType = reflect.TypeOf(assent.Fail(""))
	wrapperType = reflect.TypeOf(fmt.Errorf("%w", assent.ErrFailure))
	// neutral has the errors that match every refusal alike.
	neutral = []error{assent.ErrFailure, assent.ErrOutcomeUnknown, assent.ErrOngoing, assent.ErrUsage, errRefusedBefore}
)

func kindOf(refusal error) string {
	for reflect.TypeOf(refusal) == wrapperType {
		refusal = errors.Unwrap(refusal)
	}
	if reflect.TypeOf(refusal) == failureType {
		switch errors.Unwrap(refusal).(type) {
		case interface{ Unwrap() error }, interface{ Unwrap() []error }:
		default:
			return ""
		}
	}
	if refusal == assent.ErrFailure {
		return ""
	}
	return kindCustom
}

// A standIn is what a repeat gets in place of an earlier request's refusal. It notices a test that the earlier
// error may have passed, because the repeat may then miss a fallback that the earlier request took.
type standIn struct {
	error
	kind       string
	isExamined atomic.Bool
}

func (s *standIn) Unwrap() error { return s.error }

func (s *standIn) Is(target error) bool {
	// Even a refusal without a cause may have been a sentinel.
	if !slices.Contains(neutral, target) && (s.kind != "" || assent.IsFailure(target)) {
		s.isExamined.Store(true)
	}
	return false
}

func (s *standIn) As(target any) bool {
	switch target.(type) {
	case **core.StrictError, **core.BarrierError:
		// The SDK's own tests.
	default:
		if s.kind != "" {
			s.isExamined.Store(true)
		}
	}
	return false
}
