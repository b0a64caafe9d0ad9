package barrier

// A repeat gets a stand-in with the message of the earlier request's refusal. If the two differ and the function
// looks at the difference, it may miss a fallback that the earlier request took.

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"assent.example/assent"
	"assent.example/assent/internal/core"
)

// The kind of a refusal says what tells it from its stand-in. It is empty if nothing does.
const (
	// kindConstant is a sentinel from assent.Fail, followed by its index among those with its message. A repeat gets
	// the same value.
	kindConstant = "constant."
	// kindCustom wraps a type or a cause of its own, which only errors.Is and errors.As find.
	kindCustom = "custom"
	// kindTyped has a type of its own. No stand-in notices a type assertion, so a repeat is always in doubt.
	kindTyped = "typed"
)

var (
	failureType = reflect.TypeOf(assent.Fail("a failure of package barrier"))
	wrapperType = reflect.TypeOf(fmt.Errorf("%w", assent.ErrFailure))
	// unexportedTypes has the types that no program can assert.
	unexportedTypes = []reflect.Type{
		failureType, wrapperType, reflect.TypeOf(errors.Join(assent.ErrFailure)),
		reflect.TypeOf(fmt.Errorf("%w %w", assent.ErrFailure, assent.ErrFailure)),
	}
	// neutral has the errors that match every refusal alike.
	neutral = []error{assent.ErrFailure, assent.ErrOutcomeUnknown, assent.ErrOngoing, assent.ErrUsage, errRefusedBefore}
)

// classify returns a refusal's kind, and the error that the function gets. That matches with == only if its
// stand-in does too.
func (b *Barrier[Tx]) classify(refusal error) (kind string, shown error) {
	message := refusal.Error()
	switch index := slices.Index(core.SentinelsWith(message), refusal); {
	case index >= 0 && len(message) <= messageBytesMax:
		return kindConstant + strconv.Itoa(index), refusal
	case !b.isStrict && !slices.Contains(unexportedTypes, reflect.TypeOf(refusal)):
		return kindTyped, refusal
	case len(message) > messageBytesMax || !isPlain(refusal):
		kind = kindCustom
	}
	return kind, fmt.Errorf("%w", refusal)
}

func isPlain(refusal error) bool {
	for reflect.TypeOf(refusal) == wrapperType {
		refusal = errors.Unwrap(refusal)
	}
	if reflect.TypeOf(refusal) != failureType {
		return refusal == assent.ErrFailure
	}
	switch errors.Unwrap(refusal).(type) {
	case interface{ Unwrap() error }, interface{ Unwrap() []error }:
		return false
	}
	return true
}

// standInFor returns the refusal for a repeat. It has generic's message if the marker has none.
func standInFor(m *marker, generic error) refusal {
	for index, sentinel := range core.SentinelsWith(m.message) {
		if m.kind == kindConstant+strconv.Itoa(index) {
			return refusal{err: sentinel, marker: m, isSentinel: true}
		}
	}
	s := &standIn{error: generic, marker: m}
	s.isExamined.Store(strings.HasPrefix(m.kind, kindConstant) || m.kind == kindTyped)
	return refusal{err: s, marker: m, isInDoubt: s.isExamined.Load}
}

// A standIn notices a test that the earlier error may have passed.
type standIn struct {
	error
	marker     *marker
	isExamined atomic.Bool
}

func (s *standIn) Error() string {
	if !s.marker.hasMessage {
		return s.error.Error()
	}
	if len(s.marker.message) == messageBytesMax && s.marker.kind != "" {
		s.isExamined.Store(true)
	}
	return s.marker.message
}

func (s *standIn) Unwrap() error { return s.error }

func (s *standIn) Is(target error) bool {
	// Even a refusal without a cause may have wrapped a sentinel.
	if !slices.Contains(neutral, target) && (s.marker.kind != "" || assent.IsFailure(target)) {
		s.isExamined.Store(true)
	}
	return false
}

func (s *standIn) As(target any) bool {
	switch target.(type) {
	case **core.StrictError, **core.BarrierError:
		// The SDK's own tests.
	default:
		if s.marker.kind != "" {
			s.isExamined.Store(true)
		}
	}
	return false
}
