package durable

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"assent.example/assent"
	"assent.example/assent/internal/core"
)

var (
	// ErrTimeout is returned by a wait whose signal did not come in time. It is a failure, so returning
	// it rolls the workflow back.
	ErrTimeout = assent.Fail("timed out")
	// ErrNondeterminism says that a workflow's steps differ from its record. The workflow is neither
	// finished nor rolled back, and goes on when matching code is deployed.
	ErrNondeterminism = errors.New("nondeterminism")
)

// A RefusedError is returned by a step that was refused. It matches [assent.ErrFailure].
//
// It is made from the record, so it does not wrap the error that the step's code returned.
type RefusedError struct {
	Step string
	// Status is 0 if the step was code.
	Status int
	// Body is the service's response, or the text of the code's error.
	Body string
}

// Message returns the text that the handler or the code has passed to [assent.Fail], or else the Body.
func (e *RefusedError) Message() string { return core.MessageIn(e.Body) }

func (e *RefusedError) Error() string {
	return "step " + e.Step + " was refused" + afterColon(e.Message())
}

func (e *RefusedError) Is(target error) bool { return target == assent.ErrFailure }

// An ExhaustedError is returned by an [Optional] step that has used up its attempts. The step may
// have taken effect, so its compensation is due. It matches [assent.ErrFailure].
type ExhaustedError struct {
	Step     string
	Attempts int
	// Detail describes the last attempt.
	Detail string
}

func (e *ExhaustedError) Error() string {
	return fmt.Sprintf("step %s gave no result in %d attempts%s", e.Step, e.Attempts, afterColon(e.Detail))
}

func (e *ExhaustedError) Is(target error) bool { return target == assent.ErrFailure }

// A FailureKind says why a workflow has failed.
type FailureKind string

const (
	KindFailed    FailureKind = "failed"    // The function returned a failure of its own.
	KindRefused   FailureKind = "refused"   // The function returned a step's RefusedError.
	KindExhausted FailureKind = "exhausted" // A step used up its attempts.
	KindCancelled FailureKind = "cancelled" // See Handle.Cancel.
	KindTimeout   FailureKind = "timeout"   // The workflow's Timeout has passed.
	KindStopped   FailureKind = "stopped"   // An operator stopped it, and it was not rolled back.
)

// A FailedError is the end of a workflow that has failed. It matches [assent.ErrFailure]. If steps
// stand or are in doubt, it also matches [assent.ErrOutcomeUnknown], and is no refusal by [assent.IsFailure].
type FailedError struct {
	GID  string
	Kind FailureKind
	// Step was refused, or used up its attempts.
	Step   string
	Reason string
	// Committed has the steps before the last commit point. They were not compensated.
	Committed []string
	// Effects has the steps that are done or in doubt, and were not undone, with those of its children.
	Effects []assent.Effect

	generation int
	stepsStand bool
	// isInvalid is for an item of a fan-out, which has then not run, and has no GID.
	isInvalid bool
}

func (e *FailedError) Error() string {
	end := "rolled back"
	switch {
	case e.isInvalid:
		return e.Reason
	case e.Kind == KindStopped:
		end = "stopped by force"
	case len(e.Committed) > 0:
		end += " to its commit point after step " + e.Committed[len(e.Committed)-1]
	case e.generation > 1:
		end += fmt.Sprintf(" to the start of its run %d", e.generation)
	}
	reason := cmp.Or(e.Reason, string(e.Kind))
	if end == "rolled back" && len(e.Effects) > 0 {
		more := ""
		if len(e.Effects) > 1 {
			more = fmt.Sprintf(" and %d more", len(e.Effects)-1)
		}
		reason += " (not undone: step " + e.Effects[0].Step + more + ")"
	}
	return fmt.Sprintf("workflow %s was %s: %s", e.GID, end, reason)
}

func (e *FailedError) Is(target error) bool {
	return target == assent.ErrFailure || (e.stepsStand && target == assent.ErrOutcomeUnknown) || (e.isInvalid && target == assent.ErrInvalidInput)
}

func failedError(gid string, v *view) error {
	if v.Failure == nil {
		return usagef("workflow %s has failed, but its record does not say how: %s", gid, v.Reason)
	}
	return &FailedError{
		GID:        gid,
		Kind:       FailureKind(v.Failure.Kind),
		Step:       v.Failure.Step,
		Reason:     v.Failure.Reason,
		Committed:  v.Committed,
		Effects:    v.Failure.Effects,
		generation: v.Generation,
		stepsStand: v.Failure.Outcome != "none",
	}
}

// More than the cluster keeps.
const reasonBytesMax = 8192

// rollbackReason is stored. The cluster derives a FailedError's fields from it.
func rollbackReason(err error) string {
	kind := KindFailed
	var refused *RefusedError
	var exhausted *ExhaustedError
	text := err.Error()
	// The cluster reads the step's name from the start of the reason, so the function's own context goes after it.
	if errors.As(err, &refused) {
		kind, text = KindRefused, withContext(refused, text)
	} else if errors.As(err, &exhausted) {
		kind, text = KindExhausted, withContext(exhausted, text)
	}
	return string(kind) + ": " + truncate(text, reasonBytesMax)
}

func withContext(cause error, whole string) string {
	text := cause.Error()
	if whole == text {
		return text
	}
	return text + " (" + strings.TrimSuffix(whole, ": "+text) + ")"
}

func afterColon(text string) string {
	if text == "" {
		return ""
	}
	return ": " + text
}

// A classified error matches its class, without the class's text.
type classified struct {
	class error
	text  string
}

func (e *classified) Error() string { return e.text }
func (e *classified) Unwrap() error { return e.class }

// checkedError keeps a nil pointer in an error, which was meant as a success, from counting as a failure.
func checkedError(err error) error {
	if value := reflect.ValueOf(err); value.Kind() == reflect.Pointer && value.IsNil() {
		return usagef("a nil %T is not a nil error. Declare the result or the variable as error", err)
	}
	return err
}

// isMixedRefusal reports whether only an error that is joined with it keeps err from being a refusal.
func isMixedRefusal(err error) bool {
	return errors.Is(err, assent.ErrFailure) && !assent.IsFailure(err) &&
		!errors.Is(err, assent.ErrOutcomeUnknown) && !errors.Is(err, assent.ErrOngoing) && !errors.Is(err, assent.ErrUsage)
}

var errInvalidInput = errors.Join(assent.ErrInvalidInput, assent.ErrUsage)

func invalidf(format string, args ...any) error {
	return &classified{errInvalidInput, fmt.Sprintf(format, args...)}
}

func usagef(format string, args ...any) error {
	return &classified{assent.ErrUsage, fmt.Sprintf(format, args...)}
}

// isMisuse is errors.Is for ErrUsage, but passes over a barrier call that a refusal has kept from beginning.
func isMisuse(err error) bool {
	if core.IsNotBegun(err) || !errors.Is(err, assent.ErrUsage) {
		return false
	}
	switch e := err.(type) {
	case interface{ Unwrap() []error }:
		return slices.ContainsFunc(e.Unwrap(), isMisuse)
	case interface{ Unwrap() error }:
		return !errors.Is(e.Unwrap(), assent.ErrUsage) || isMisuse(e.Unwrap())
	}
	return true
}
