package durable

import (
	"container/list"
	"sync"
	"time"
)

// The bounds of the functions that a worker keeps. A workflow that sleeps longer than suspendedTimeMax spends little of
// its time on replays.
const (
	suspendedCountMax = 1000
	suspendedBytesMax = 64 << 20
	suspendedTimeMax  = 30 * time.Second
)

// A resumption lets a worker keep the function of a workflow that it has suspended.
type resumption struct {
	Token string `json:"token"`
	// Bytes estimates what the journal takes in memory.
	Bytes int `json:"bytes"`
}

type suspendedFunction struct {
	resumption
	execution *execution
	expiry    *time.Timer
}

// token is empty for nil.
func (f *suspendedFunction) token() string {
	if f == nil {
		return ""
	}
	return f.Token
}

// drop ends the function's goroutine, and does not wait for its deferred calls. f may be nil.
func (f *suspendedFunction) drop() {
	if f != nil {
		f.execution.close()
	}
}

// suspendedFunctions keeps functions for a while, so that a wake-up need not replay a long journal
// (docs/workflow-protocol.md, "Suspended functions").
type suspendedFunctions struct {
	mu    sync.Mutex
	byGID map[string]*list.Element
	// oldestFirst has values of the type *suspendedFunction.
	oldestFirst list.List
	bytes       int
	isClosed    bool
}

// keep takes over the execution, and closes it unless take comes first.
func (s *suspendedFunctions) keep(e *execution, offer resumption) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f := &suspendedFunction{resumption: offer, execution: e}
	s.remove(s.byGID[e.gid]).drop()
	if s.isClosed || offer.Bytes > suspendedBytesMax {
		f.drop()
		return
	}
	if s.byGID == nil {
		s.byGID = map[string]*list.Element{}
	}
	kept := s.oldestFirst.PushBack(f)
	s.byGID[e.gid] = kept
	s.bytes += offer.Bytes
	f.expiry = time.AfterFunc(suspendedTimeMax, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.byGID[e.gid] == kept {
			s.remove(kept).drop()
		}
	})
	for len(s.byGID) > suspendedCountMax || s.bytes > suspendedBytesMax {
		s.remove(s.oldestFirst.Front()).drop()
	}
}

// take returns nil if the workflow has no function here.
func (s *suspendedFunctions) take(gid string) *suspendedFunction {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.remove(s.byGID[gid])
}

func (s *suspendedFunctions) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isClosed = true
	for _, kept := range s.byGID {
		s.remove(kept).drop()
	}
}

func (s *suspendedFunctions) remove(kept *list.Element) *suspendedFunction {
	if kept == nil {
		return nil
	}
	f := s.oldestFirst.Remove(kept).(*suspendedFunction)
	f.expiry.Stop()
	delete(s.byGID, f.execution.gid)
	s.bytes -= f.Bytes
	return f
}
