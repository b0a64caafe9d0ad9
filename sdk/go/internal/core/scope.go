package core

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"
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
	refusals  map[BarrierKey]int
	pending   []PendingRefusal
	isWatched bool
	local     Local

	isBranchRead atomic.Bool
	ids          ids
}

// A BarrierKey identifies a barrier call's row within a branch.
type BarrierKey struct {
	Database any
	Table    string
	Number   int
}

// A FailedBarrier is a call that returned an error.
type FailedBarrier struct {
	Err error
	// At is when the function got a refusal.
	At time.Time
	// IsSentinel says that the function may also return Err because its fallback has refused.
	IsSentinel bool
	// StoreRefusal keeps the call from ever taking effect. It is nil unless Err is a refusal.
	StoreRefusal func(context.Context) error
	// MustGoOn reports whether an earlier request got this refusal, and did not end with it. It is nil unless Err is a refusal.
	MustGoOn func(context.Context) (bool, error)
}

// A PendingRefusal refuses the repeats of a call until a request ends with a refusal.
type PendingRefusal struct {
	// Check fails if the function may have missed a fallback that an earlier request took.
	Check func() error
	// CheckNoDuplicate fails while another request may be in the fallback.
	CheckNoDuplicate func(context.Context) error
	Release          func(context.Context)
}

// Local is what a message's sender needs to know about its barrier calls.
type Local struct {
	// Committed is about the first barrier, which is the one that a check-back reads.
	Committed bool
	// CheckBack asks the database of the first barrier. It is nil if that was never called.
	CheckBack func(context.Context) error
	// HasOthers says that there were further transactions, whose effects stand.
	HasOthers bool
}

var errEnded = errors.New("the function that this call belongs to has returned")

// StartBarrier claims a barrier number. A call that does not commit gives it back, so that its retry
// is deduplicated against a redelivery.
func (s *Scope) StartBarrier(number int, checkBack func(context.Context) error) (end func(committed bool), err error) {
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
	if number == 1 {
		s.local.CheckBack = checkBack
	} else {
		s.local.HasOthers = true
	}
	s.enter()
	leaveBarrier := s.ids.enterBarrier(number)
	return func(committed bool) {
		leaveBarrier()
		s.leave(func() {
			s.barriers[number] = committed
			s.local.Committed = s.local.Committed || committed && number == 1
		})
	}, nil
}

// SetFailed records the outcome of a barrier call. Nil forgets its failure.
func (s *Scope) SetFailed(key BarrierKey, failed *FailedBarrier) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if failed == nil {
		delete(s.failed, key)
		return
	}
	if s.failed == nil {
		s.failed = map[BarrierKey]FailedBarrier{}
	}
	s.failed[key] = *failed
}

// Failed returns a copy of what [Scope.SetFailed] has recorded.
func (s *Scope) Failed() map[BarrierKey]FailedBarrier {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.failed)
}

// Watch promises a call of [Scope.Settle].
func (s *Scope) Watch() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isWatched = true
}

// IsWatched reports whether [Scope.Watch] was called.
func (s *Scope) IsWatched() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.isWatched
}

// NoteRefusal counts a refusal of the call. Pending is nil if it has no marker.
func (s *Scope) NoteRefusal(key BarrierKey, pending *PendingRefusal) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.refusals == nil {
		s.refusals = map[BarrierKey]int{}
	}
	s.refusals[key]++
	if pending != nil {
		s.pending = append(s.pending, *pending)
	}
}

// Refusals returns how often [Scope.NoteRefusal] was called for the call.
func (s *Scope) Refusals(key BarrierKey) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.refusals[key]
}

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
		s.leave(func() {
			if s.failedTry == nil {
				s.failedTry = err
			}
		})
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
	return nil
}

const (
	settleTimeout = 10 * time.Second
	// A function that returns its refusal within passOnTime has asked no provider.
	passOnTime = 5 * time.Millisecond
)

func passesOn(err error, failed map[BarrierKey]FailedBarrier) bool {
	for _, call := range failed {
		if time.Since(call.At) < passOnTime && errors.Is(err, call.Err) {
			return true
		}
	}
	return false
}

// Settle follows [Scope.End], and returns the error with which to respond. A function that has gone on after a
// refusal may have paid in another way, so no repeat may make the refused call, or end with its refusal.
func (s *Scope) Settle(err error, isFailure bool) error {
	s.ids.end(err != nil && !isFailure)
	failed := s.Failed()
	var pending []PendingRefusal
	if isFailure {
		pending = s.pending
	}
	if len(failed) == 0 && len(pending) == 0 {
		return err
	}
	// First, because the tests of err below would count as the function's.
	for _, refusal := range pending {
		if problem := refusal.Check(); problem != nil {
			return problem
		}
	}
	// Also if the caller has given up, as its repeat is on the way.
	ctx, cancel := context.WithTimeout(context.Background(), settleTimeout)
	defer cancel()
	isPassedOn := passesOn(err, failed)
	if !isPassedOn {
		for _, refusal := range pending {
			if problem := refusal.CheckNoDuplicate(ctx); problem != nil {
				return problem
			}
		}
	}
	for key, call := range failed {
		_, hasNext := s.barriers[key.Number+1]
		switch {
		case isFailure && call.MustGoOn != nil && !hasNext && errors.Is(err, call.Err) && (isPassedOn || !call.IsSentinel):
			switch mustGoOn, problem := call.MustGoOn(ctx); {
			case problem != nil:
				return fmt.Errorf("the refusal of transaction %d was not checked: %v", key.Number, problem)
			case mustGoOn:
				return fmt.Errorf("%v, which went on. Its repeat must too: test the error with assent.IsFailure", call.Err)
			}
		case !isFailure && call.StoreRefusal != nil:
			if problem := call.StoreRefusal(ctx); problem != nil {
				return errors.Join(err, fmt.Errorf("the refusal of transaction %d was not stored: %v", key.Number, problem))
			}
		}
	}
	for _, refusal := range pending {
		refusal.Release(ctx)
	}
	return err
}

// Local is final after [Scope.End].
func (s *Scope) Local() Local {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.local
}
