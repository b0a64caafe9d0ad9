package core

import (
	"context"
	"crypto/sha256"
	"encoding/base32"
	"errors"
	"fmt"
	"regexp"
	"sync"
	"time"
)

// What runs even later than this after a failed call is taken for independent work.
const lateMax = time.Minute

var noRetention = regexp.MustCompile(`(a gid retention|options of steps), and this needs cluster version|no field \W*gid_retention_ms_min`)

// ids derives the gids and signal ids that a handler or a step has not chosen. They follow from the call and their
// position in it, so a repeat finds what an earlier attempt has started.
type ids struct {
	mu sync.Mutex
	// own has the sequences outside barriers. A repeat skips a barrier that has committed, so each has its own.
	own sequences
	// inBarriers is by the goroutine that runs the barrier's function.
	inBarriers map[uint64]*sequences
	isEnded    bool
	lateUntil  time.Time
}

type sequences struct {
	barrier  int
	isNested bool
	byTarget map[string]*sequence
}

// A sequence is locked while its request is sent, and sends none after one whose position holds other content, or may
// have stayed empty. So a repeat that takes another order fails before it sends a known request under a new id.
type sequence struct {
	sync.Mutex
	count   int
	blocker error
}

func (i *ids) enterBarrier(number int) (leave func()) {
	goroutine := GoroutineID()
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.inBarriers == nil {
		i.inBarriers = map[uint64]*sequences{}
	}
	outer := i.inBarriers[goroutine]
	i.inBarriers[goroutine] = &sequences{barrier: number, isNested: outer != nil}
	return func() {
		i.mu.Lock()
		defer i.mu.Unlock()
		if i.inBarriers[goroutine] = outer; outer == nil {
			delete(i.inBarriers, goroutine)
		}
	}
}

// IsInNestedBarrier reports whether this goroutine makes a barrier call from the function of another.
func (s *Scope) IsInNestedBarrier() bool {
	s.ids.mu.Lock()
	defer s.ids.mu.Unlock()
	current := s.ids.inBarriers[GoroutineID()]
	return current != nil && current.isNested
}

func (i *ids) end(isRepeated bool) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.isEnded = true; isRepeated {
		i.lateUntil = time.Now().Add(lateMax)
	}
}

// sequenceOf returns nil for work that outlives the call.
func (i *ids) sequenceOf(target string) (found *sequence, barrier int, err error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.isEnded && time.Now().Before(i.lateUntil) {
		return nil, 0, errors.New("the call that it belongs to has failed")
	} else if i.isEnded {
		return nil, 0, nil
	}
	all := &i.own
	if len(i.inBarriers) > 0 {
		if all = i.inBarriers[GoroutineID()]; all == nil {
			return nil, 0, errors.New("a barrier of its call runs on another goroutine")
		}
	}
	if all.byTarget == nil {
		all.byTarget = map[string]*sequence{}
	}
	if all.byTarget[target] == nil {
		all.byTarget[target] = new(sequence)
	}
	return all.byTarget[target], all.barrier, nil
}

// DeriveID returns the next id for the target, which is empty for gids. It is empty if the context belongs to no running
// call. Otherwise release must follow the request, with an error if no further request may.
func DeriveID(ctx context.Context, target string) (id string, release func(blocker error), err error) {
	call, ok := ctx.Value(branchKey{}).(scoped)
	if !ok {
		return "", nil, nil
	}
	s, barrier, err := call.scope.ids.sequenceOf(target)
	if s == nil {
		return "", nil, err
	}
	s.Lock()
	if s.blocker != nil {
		defer s.Unlock()
		return "", nil, fmt.Errorf("an earlier one of its call has failed (%v)", s.blocker)
	}
	s.count++
	return call.branch.idOf(fmt.Sprintf("%d %d %x", barrier, s.count, target)), func(blocker error) {
		s.blocker = blocker
		s.Unlock()
	}, nil
}

// IsRunning reports whether the context belongs to a call that has not ended.
func IsRunning(ctx context.Context) bool {
	scope := ScopeFrom(ctx)
	if scope == nil {
		return false
	}
	scope.ids.mu.Lock()
	defer scope.ids.mu.Unlock()
	return !scope.ids.isEnded
}

// IsRepeatable reports whether the context belongs to a call that runs, or that has just failed and will run again.
func IsRepeatable(ctx context.Context) bool {
	scope := ScopeFrom(ctx)
	if scope == nil {
		return false
	}
	scope.ids.mu.Lock()
	defer scope.ids.mu.Unlock()
	return !scope.ids.isEnded || time.Now().Before(scope.ids.lateUntil)
}

// RememberIfPossible sends a request that starts a transaction. A cluster before version 14, or a node before 0.23,
// cannot remember its gid.
func RememberIfPossible(isWanted bool, send func(isRemembered bool) error) error {
	err := send(isWanted)
	if isWanted && err != nil && noRetention.MatchString(err.Error()) {
		return send(false)
	}
	return err
}

// NamedID returns an id that follows from the call and the name.
func NamedID(branch *Branch, name string) string { return branch.idOf(fmt.Sprintf("name %x", name)) }

// idOf must never change, because transactions in flight have its gids. It tells a step from a handler, to which the step
// may have passed its branch.
func (b *Branch) idOf(position string) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%x %x %x %t %s", b.GID, b.BranchID, b.Op, b.scope != nil, position))
	return base32.StdEncoding.EncodeToString(sum[:])[:26]
}
