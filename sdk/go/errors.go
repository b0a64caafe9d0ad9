package assent

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"assent.example/assent/internal/core"
)

// Test for these with [errors.Is].
var (
	// ErrFailure is a business failure, which rolls a transaction back. Only a participant or your
	// own code reports one, never the cluster. See [Fail].
	ErrFailure = errors.New("assent: failure")
	// ErrOngoing says that the work is still in progress, and that the caller should ask again.
	ErrOngoing = errors.New("assent: ongoing")
	// ErrRefused says that the transaction's state forbids the request.
	ErrRefused = errors.New("assent: refused")
	// ErrRolledBack says that a saga will never succeed, and that nothing of it remains once its compensations have run.
	// The [Error] has the reason and the status.
	ErrRolledBack = errors.New("assent: rolled back")
	// ErrGIDTaken says that the gid belongs to another transaction. The call did nothing.
	ErrGIDTaken = errors.New("assent: gid taken")
	// ErrKeyHeld says that another transaction holds the concurrency key, and that this one asked not to wait.
	ErrKeyHeld = errors.New("assent: concurrency key held")
	// ErrNotFound says that the gid was never used, or that its retention is over.
	ErrNotFound = errors.New("assent: not found")
	// ErrAlreadyEnded says that the transaction with this gid has ended, and that only its outcome is remembered.
	// The call ran nothing. The Code of the [Error] is ALREADY_SUCCEEDED, ALREADY_ROLLED_BACK or ALREADY_FAILED.
	// Unless it was rolled back, the error also matches [ErrOutcomeUnknown], but a retry changes nothing.
	ErrAlreadyEnded = errors.New("assent: already ended")
	// ErrInvalidRequest says that the cluster rejected the request, and would reject it again.
	ErrInvalidRequest = errors.New("assent: invalid request")
	// ErrUnavailable says that no node responded in time.
	ErrUnavailable = errors.New("assent: unavailable")
	// ErrOutcomeUnknown comes with another error if the call may have taken effect. Retry with the
	// same gid.
	ErrOutcomeUnknown = errors.New("assent: outcome unknown")
	// ErrSignature says that a webhook is not provably its provider's. Nothing was forwarded. Answer it with 401.
	ErrSignature = errors.New("assent: invalid signature")
	// ErrUsage says that the SDK was used incorrectly.
	ErrUsage = errors.New("assent: incorrect use")
	// ErrInvalidInput says that a workflow's input or gid, or a signal's data, is invalid, and that nothing was
	// sent. It is the one error to answer with 400. It comes together with [ErrUsage].
	ErrInvalidInput = errors.New("assent: invalid input")
)

// Fail returns a business failure, formatted as by [fmt.Errorf]. It matches [ErrFailure].
func Fail(format string, args ...any) error {
	return &failure{fmt.Errorf(format, args...)}
}

type failure struct{ error }

func (f *failure) Is(target error) bool { return target == ErrFailure }
func (f *failure) Unwrap() error        { return f.error }

// uncancelled is the failure of a TCC that leaves only branches without a cancel. They must have no effect, so it
// still refuses a call. But only the application knows that, so it matches ErrOutcomeUnknown.
type uncancelled struct{ error }

func (u *uncancelled) Is(target error) bool { return target == ErrOutcomeUnknown }
func (u *uncancelled) Unwrap() error        { return u.error }

// isInDoubt is errors.Is for ErrOutcomeUnknown, but passes over an uncancelled.
func isInDoubt(err error) bool {
	switch e := err.(type) {
	case nil, *uncancelled:
		return false
	case interface{ Is(target error) bool }:
		if e.Is(ErrOutcomeUnknown) {
			return true
		}
	}
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		return slices.ContainsFunc(joined.Unwrap(), isInDoubt)
	}
	return err == ErrOutcomeUnknown || isInDoubt(errors.Unwrap(err))
}

// IsFailure reports whether err is a certain business failure. It differs from [errors.Is] if a failure
// was joined with another kind of error, as by [errors.Join]. That part may have taken effect, so the
// whole is retried. To give a failure a cause, wrap the cause: Fail("declined: %w", err).
//
// An error that matches [ErrOutcomeUnknown] is none, such as that of a workflow which has failed after a
// commit point. The caller would take it for "nothing was done", and pay in another way. The exception is
// the failure of a TCC that leaves only branches whose Cancel is [NoCall].
func IsFailure(err error) bool {
	if isInDoubt(err) {
		return false
	}
	switch e := err.(type) {
	case *failure:
		return true
	case interface{ Unwrap() []error }:
		// As in fmt.Errorf("%w: %w", ErrFailure, cause).
		isDeclared := slices.Contains(e.Unwrap(), ErrFailure)
		isOpen := func(one error) bool {
			return !IsFailure(one) && !core.IsNotBegun(one) && (!isDeclared || errors.Is(one, ErrOngoing))
		}
		return errors.Is(err, ErrFailure) && !slices.ContainsFunc(e.Unwrap(), isOpen)
	case interface{ Unwrap() error }:
		if errors.Is(e.Unwrap(), ErrFailure) {
			return IsFailure(e.Unwrap())
		}
	}
	return errors.Is(err, ErrFailure)
}

func init() {
	core.VerdictOf = func(err error) core.Verdict {
		switch {
		case err == nil:
			return core.Success
		case IsFailure(err):
			return core.Failure
		case errors.Is(err, ErrOngoing) && !errors.Is(err, ErrOutcomeUnknown):
			return core.Ongoing
		}
		return core.Unknown
	}
}

// An Error is why a request to the cluster did not succeed. It matches one of the errors of this package,
// or the context's, or none for an unexpected response. It also matches [ErrOutcomeUnknown] if the request
// may have taken effect. It never matches [ErrFailure].
type Error struct {
	// Status is the HTTP status of the last response, or 0.
	Status int
	// Code is from the table in docs/reference/errors.md, such as NO_LEADER, or empty.
	Code    string
	Message string
	// Transaction is the one that has the gid, if it was looked up.
	Transaction *Transaction

	kind    error
	unknown bool
	// outcome is that of the transaction, if the cluster has stated one.
	outcome string
	// retryAfter is the response's header of that name, or 0.
	retryAfter time.Duration
}

func (e *Error) Error() string {
	if e.unknown {
		return "assent: " + e.Message + " (outcome unknown)"
	}
	return "assent: " + e.Message
}

// Is serves [errors.Is].
func (e *Error) Is(target error) bool {
	return target == ErrOutcomeUnknown && e.unknown || e.kind != nil && target == e.kind
}

func usagef(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrUsage, fmt.Sprintf(format, args...))
}

// afterEffect marks an error that follows an effect of the same call. The request that failed may have
// done nothing, but the call has.
func afterEffect(err error) error {
	if isInDoubt(err) {
		return err
	}
	if e, ok := err.(*Error); ok {
		marked := *e
		marked.unknown = true
		return &marked
	}
	return fmt.Errorf("%w (%w)", err, ErrOutcomeUnknown)
}

// cut leaves valid UTF-8.
func cut(text string, bytesMax int) string {
	return strings.ToValidUTF8(text[:min(len(text), bytesMax)], "")
}

// An openError wraps another, but hides the kinds that mean "nothing was done", because callers act on them.
type openError struct {
	context string
	cause   error
}

func (e *openError) Error() string {
	return fmt.Sprintf("%v: %s: %v", ErrOutcomeUnknown, e.context, e.cause)
}

func (e *openError) Is(target error) bool {
	switch target {
	case ErrOutcomeUnknown:
		return true
	case ErrFailure, ErrGIDTaken, ErrNotFound, ErrRolledBack:
		return false
	}
	return errors.Is(e.cause, target)
}

func (e *openError) As(target any) bool { return errors.As(e.cause, target) }
