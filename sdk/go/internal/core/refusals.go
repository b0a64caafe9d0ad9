package core

// What the end of a handler or a step means for the barrier calls that it has seen fail (docs/internals/protocol.md §10.1).

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"
)

const settleTimeout = 10 * time.Second

const staysRefused = `assent: a barrier call stays refused, because its handler keeps ending with another error, and may have paid in another way. To wait for a top-up, return the refusal, because the cluster retries this call. See "Release a pending refusal" in docs/reference/barriers.md`

var warnStaysRefused sync.Once

// VerdictOf classifies the error that a handler or a step has returned. Package assent sets it.
var VerdictOf func(error) Verdict

// A FailedBarrier is a call that returned an error.
type FailedBarrier struct {
	Err error
	// Refusal is nil unless Err is one.
	Refusal Refusal
	// HasFallback says that this request has declared one.
	HasFallback bool
}

// A Refusal writes and reads the rows of a refused call.
type Refusal interface {
	// Store keeps the call from ever taking effect.
	Store(context.Context) error
	// DeclareFallback also keeps repeats from refusing without the fallback.
	DeclareFallback(context.Context) error
	// CheckNoFallback fails if a request that returns this refusal has missed the fallback of an earlier one.
	CheckNoFallback(ctx context.Context, returned error) error
}

// A PendingRefusal refuses the repeats of a call until it is released.
type PendingRefusal struct {
	// IsStored says that the call stays refused after the release, and IsJoined that another request wrote the marker.
	IsStored, IsJoined bool
	// CheckNoDuplicate fails while another request may be in the fallback.
	CheckNoDuplicate func(context.Context) error
	Release          func(context.Context)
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
	if failed.HasFallback {
		s.hasFallback = true
	} else if failed.Refusal != nil {
		s.lastKey, s.lastRefused = key, failed
	}
}

// Failed returns a copy of what [Scope.SetFailed] has recorded.
func (s *Scope) Failed() map[BarrierKey]FailedBarrier {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.failed)
}

// LastRefused returns the call that a declaration applies to, also after later calls. It is nil if no call was
// refused, or if the function has returned.
func (s *Scope) LastRefused() (BarrierKey, *FailedBarrier) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended {
		return BarrierKey{}, nil
	}
	return s.lastKey, s.lastRefused
}

// NoteRefusal counts a refusal of the call. Pending is nil if it has no marker.
func (s *Scope) NoteRefusal(key BarrierKey, pending *PendingRefusal) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.refusals == nil {
		s.refusals, s.pending = map[BarrierKey]int{}, map[BarrierKey][]PendingRefusal{}
	}
	s.refusals[key]++
	if pending != nil {
		s.pending[key] = append(s.pending[key], *pending)
	}
}

// Refusals returns how often [Scope.NoteRefusal] was called for the call.
func (s *Scope) Refusals(key BarrierKey) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.refusals[key]
}

// Settle follows [Scope.End], and returns the error with which to respond.
func (s *Scope) Settle(err error) error {
	if err = s.settle(err); err != nil {
		return err
	}
	return s.Compensated()
}

// NoteCompensated records that a barrier call has found its compensation, so that the function is no success.
func (s *Scope) NoteCompensated(refusal error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.compensated = refusal
}

// Compensated returns what [Scope.NoteCompensated] has recorded. The scope may be nil.
func (s *Scope) Compensated() error {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.compensated
}

func (s *Scope) settle(err error) error {
	verdict, failed := VerdictOf(err), s.Failed()
	s.attempt.end(verdict != Success && verdict != Failure)
	if len(failed) == 0 && len(s.pending) == 0 {
		return err
	}
	maps.DeleteFunc(failed, func(_ BarrierKey, call FailedBarrier) bool { return call.Refusal == nil || call.HasFallback })
	// Store the refusals even if the caller has given up, because it will repeat the call.
	ctx, cancel := context.WithTimeout(context.Background(), settleTimeout)
	defer cancel()
	if verdict == Failure {
		return s.settleRefusal(ctx, err, failed)
	}
	for key, call := range failed {
		if verdict != Success {
			// Only an operator can release the call, so report an error. Ongoing would show only as a warning.
			if s.warnIfStuck(key) && verdict == Ongoing {
				return fmt.Errorf("%s: %v", staysRefused, err)
			}
		} else if problem := call.Refusal.Store(ctx); problem != nil {
			return fmt.Errorf("the refusal of transaction %d was not stored: %v", key.Number, problem)
		}
	}
	return err
}

// warnIfStuck tells of a marker that has outlasted a second request. It stays, because an undeclared fallback may have paid.
func (s *Scope) warnIfStuck(key BarrierKey) bool {
	isStuck := slices.ContainsFunc(s.pending[key], func(marker PendingRefusal) bool { return marker.IsJoined && !marker.IsStored })
	if isStuck {
		warnStaysRefused.Do(func() { slog.Warn(staysRefused) })
	}
	return isStuck
}

func (s *Scope) settleRefusal(ctx context.Context, err error, undeclared map[BarrierKey]FailedBarrier) error {
	markers := slices.Concat(slices.Collect(maps.Values(s.pending))...)
	if s.hasFallback {
		for _, marker := range markers {
			if problem := marker.CheckNoDuplicate(ctx); problem != nil {
				return problem
			}
		}
	}
	for key, call := range undeclared {
		if _, hasNext := s.barriers[key.Number+1]; !hasNext {
			if problem := call.Refusal.CheckNoFallback(ctx, err); problem != nil {
				return problem
			}
		}
	}
	for _, marker := range markers {
		marker.Release(ctx)
	}
	return err
}
