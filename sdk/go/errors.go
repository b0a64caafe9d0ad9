package assent

import (
	"errors"
	"fmt"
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
	// ErrGIDTaken says that the gid belongs to another transaction. The call did nothing.
	ErrGIDTaken = errors.New("assent: gid taken")
	// ErrNotFound says that the gid was never used, or that its retention is over.
	ErrNotFound = errors.New("assent: not found")
	// ErrInvalidRequest says that the cluster rejected the request, and would reject it again.
	ErrInvalidRequest = errors.New("assent: invalid request")
	// ErrUnavailable says that no node responded in time.
	ErrUnavailable = errors.New("assent: unavailable")
	// ErrOutcomeUnknown comes with another error if the call may have taken effect. Retry with the
	// same gid.
	ErrOutcomeUnknown = errors.New("assent: outcome unknown")
	// ErrUsage says that the SDK was used incorrectly.
	ErrUsage = errors.New("assent: incorrect use")
)

// Fail returns a business failure, formatted as by [fmt.Errorf]. It matches [ErrFailure].
func Fail(format string, args ...any) error {
	return &failure{fmt.Errorf(format, args...)}
}

type failure struct{ error }

func (f *failure) Is(target error) bool { return target == ErrFailure }
func (f *failure) Unwrap() error        { return f.error }
