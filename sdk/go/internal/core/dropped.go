package core

// Go does not tell whether a caller has looked at an error. So a barrier call's error counts as dropped only if no
// program can have handled it, or if the program has promised to say so.

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"net"
	"net/url"
	"regexp"
	"slices"
	"sync/atomic"
)

// A BarrierError comes from the barrier, and not from the user's function. It says nothing about the business.
type BarrierError struct{ Err error }

func (e *BarrierError) Error() string { return e.Err.Error() }
func (e *BarrierError) Unwrap() error { return e.Err }

// A StrictError is returned by a barrier with strict errors.
type StrictError struct {
	Err       error
	IsHandled atomic.Bool
}

func (e *StrictError) Error() string { return e.Err.Error() }
func (e *StrictError) Unwrap() error { return e.Err }

var (
	// A lost connection, a deadlock or serialization failure, a demoted primary, a shutdown.
	transientState = regexp.MustCompile(`^(08...|40001|40P01|25006|57P0[123])$`)
	// The errors of go-sql-driver/mysql have no methods for their number.
	transientOnMySQL = regexp.MustCompile(`\bError (1205|1213|1290|1792|1836)\b|\binvalid connection$`)
	interruptions    = []error{context.Canceled, context.DeadlineExceeded, driver.ErrBadConn, sql.ErrTxDone}
)

// isTransient reports whether a repeat of the same transaction may commit.
func isTransient(err error) bool {
	var coded interface{ SQLState() string }
	var network *net.OpError
	var request *url.Error
	switch {
	case errors.As(err, &request):
		// The function may do without a service that is down.
		return false
	case errors.As(err, &coded) && transientState.MatchString(coded.SQLState()), errors.As(err, &network) && network.Op != "dial":
		return true
	}
	return slices.ContainsFunc(interruptions, func(one error) bool { return errors.Is(err, one) }) || transientOnMySQL.MatchString(err.Error())
}

// CheckHandled returns an error if the function must not go on after this failed call.
func (call FailedBarrier) CheckHandled(number int) error {
	var strict *StrictError
	if errors.As(call.Err, &strict) && !strict.IsHandled.Load() {
		// Not wrapped: it may be a failure, and the function may have paid in another way.
		return fmt.Errorf("the function went on although barrier call %d had failed. Return its error, or pass that to barrier.Handled: %v", number, call.Err)
	}
	return nil
}

// EndChecked is [Scope.End], and also reports a barrier call whose error a success would hide.
func (s *Scope) EndChecked() error {
	if err := s.End(); err != nil {
		return err
	}
	for key, call := range s.Failed() {
		var own *BarrierError
		if call.StoreRefusal == nil && (errors.As(call.Err, &own) || isTransient(call.Err)) {
			return fmt.Errorf("the function returned no error although barrier call %d is not known to have committed. Return its error, so that it is repeated: %v", key.Number, call.Err)
		}
		if err := call.CheckHandled(key.Number); err != nil {
			return err
		}
	}
	return nil
}
