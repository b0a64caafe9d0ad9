package core

// Where the code of a handler or a step stands: in which barrier call, and whether it has ended.

import (
	"cmp"
	"context"
	"sync"
	"time"
)

// What runs even later than this after a failed call is taken for independent work.
const lateMax = time.Minute

// An attempt is one run of a handler or a step.
type attempt struct {
	mu sync.Mutex
	// own is the place outside barriers.
	own place
	// inBarriers is by the goroutine that runs the barrier's function.
	inBarriers map[uint64]*place
	isEnded    bool
	lateUntil  time.Time
}

// A place is the function of a barrier call, or with the number 0 the code around such calls.
type place struct {
	barrier  int
	isNested bool
	// claimed counts the positional gids (origin.go) that the starts at this place have used as their own gid.
	claimed int
}

func (a *attempt) enterBarrier(number int) (leave func()) {
	goroutine := GoroutineID()
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.inBarriers == nil {
		a.inBarriers = map[uint64]*place{}
	}
	outer := a.inBarriers[goroutine]
	a.inBarriers[goroutine] = &place{barrier: number, isNested: outer != nil}
	return func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		if a.inBarriers[goroutine] = outer; outer == nil {
			delete(a.inBarriers, goroutine)
		}
	}
}

// place returns that of this goroutine. The caller holds mu.
func (a *attempt) place() *place { return cmp.Or(a.inBarriers[GoroutineID()], &a.own) }

// IsInNestedBarrier reports whether this goroutine makes a barrier call from the function of another.
func (s *Scope) IsInNestedBarrier() bool {
	s.attempt.mu.Lock()
	defer s.attempt.mu.Unlock()
	return s.attempt.place().isNested
}

func (a *attempt) end(isRepeated bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.isEnded = true; isRepeated {
		a.lateUntil = time.Now().Add(lateMax)
	}
}

// IsRunning reports whether the context belongs to a call that has not ended.
func IsRunning(ctx context.Context) bool {
	scope := ScopeFrom(ctx)
	if scope == nil {
		return false
	}
	scope.attempt.mu.Lock()
	defer scope.attempt.mu.Unlock()
	return !scope.attempt.isEnded
}

// IsRepeatable reports whether the context belongs to a call that runs, or that has just failed and will run again.
func IsRepeatable(ctx context.Context) bool {
	scope := ScopeFrom(ctx)
	if scope == nil {
		return false
	}
	scope.attempt.mu.Lock()
	defer scope.attempt.mu.Unlock()
	return !scope.attempt.isEnded || time.Now().Before(scope.attempt.lateUntil)
}
