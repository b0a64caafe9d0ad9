package core

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
)

// A Scope follows the barrier calls and tries that a user's function starts. Otherwise a goroutine that
// nobody waits for would let a transaction succeed while a part of it has failed, or has not run.
//
// Its errors describe a misuse. The caller adds assent.ErrUsage.
type Scope struct {
	mu        sync.Mutex
	running   sync.WaitGroup
	open      int
	ended     bool
	failedTry error
	tries     int
	// barriers has the numbers that are running or have committed.
	barriers map[int]bool
	// refused has the numbers whose refusal was stored before the function saw it.
	refused []int
	// failed has the barrier calls that did not commit, and that a redelivery could still make.
	failed map[BarrierKey]FailedBarrier
	// refusals counts those of each call, and pending has the ones with a marker.
	refusals    map[BarrierKey]int
	pending     map[BarrierKey][]PendingRefusal
	lastKey     BarrierKey
	lastRefused *FailedBarrier
	hasFallback bool
	isWatched   atomic.Bool
	attempt     attempt
	// compensated is the refusal that replaces the function's success.
	compensated error
}

// A BarrierKey identifies a barrier call's row within a branch.
type BarrierKey struct {
	Database any
	Table    string
	Number   int
}

var errEnded = errors.New("the function that this call belongs to has returned")

// errPanicked stands for the result of a function until it returns, so that a panic is not settled as a success.
var errPanicked = errors.New("the function did not return")

// StartBarrier claims a barrier number. A call that does not commit gives it back, so that its retry
// is deduplicated against a redelivery.
func (s *Scope) StartBarrier(number int) (end func(committed bool), err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended {
		return nil, errEnded
	}
	if s.barriers[number] || slices.Contains(s.refused, number) {
		return nil, fmt.Errorf("barrier %d of this branch is already used: give each further transaction a number with barrier.Nth", number)
	}
	if s.barriers == nil {
		s.barriers = map[int]bool{}
	}
	s.barriers[number] = true
	s.enter()
	leaveBarrier := s.attempt.enterBarrier(number)
	return func(committed bool) {
		leaveBarrier()
		s.leave(func() { s.barriers[number] = committed })
	}, nil
}

// Watch promises a call of [Scope.Settle].
func (s *Scope) Watch() { s.isWatched.Store(true) }

// IsWatched reports whether [Scope.Watch] was called.
func (s *Scope) IsWatched() bool { return s.isWatched.Load() }

// StartTry numbers a TCC branch, from 1.
func (s *Scope) StartTry() (number int, end func(error), err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended {
		return 0, nil, errEnded
	}
	s.tries++
	s.enter()
	return s.tries, func(err error) {
		s.leave(func() { s.failedTry = cmp.Or(s.failedTry, err) })
	}, nil
}

// Tries returns how many tries have been started.
func (s *Scope) Tries() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.tries
}

func (s *Scope) enter() {
	s.open++
	s.running.Add(1)
}

func (s *Scope) leave(record func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	record()
	s.open--
	s.running.Done()
}

// End refuses further calls, and waits for the running ones. It returns why the function must not count
// as a success, or nil.
func (s *Scope) End() error {
	s.mu.Lock()
	s.ended = true
	wasOpen := s.open > 0
	s.mu.Unlock()
	s.running.Wait()
	switch {
	case wasOpen:
		return errors.New("the function returned while a barrier call or a try was still running")
	case s.failedTry != nil:
		// Not wrapped: it may be a failure.
		return fmt.Errorf("the function returned no error although a try had failed: %v", s.failedTry)
	}
	return s.CheckHandled(BarrierKey{})
}

// Run calls fn, and waits for the calls that it has left running, so that nothing is decided before they end. The
// error of a misuse wraps errUsage.
func (s *Scope) Run(errUsage error, fn func() error) (err error) {
	s.Watch()
	defer func() {
		if misuse := s.End(); err == nil && misuse != nil {
			err = fmt.Errorf("%w: %v", errUsage, misuse)
		}
		err = s.Settle(err)
	}()
	err = errPanicked
	return fn()
}
