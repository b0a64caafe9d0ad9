package durable

// A stray is a use of the flow outside the function's goroutine. It gets an error, or its goroutine is ended, so the
// attempt that it belongs to may have left work undone without noticing.

import (
	"bytes"
	"runtime/debug"
	"strconv"
	"sync"

	"assent.example/assent/internal/core"
)

type strays struct {
	mu sync.Mutex
	// attempts has the running ones by goroutine, each with its last stray or nil.
	attempts map[uint64]error
}

// watch is called by an attempt's goroutine. end returns why the attempt must not count, or nil.
func (s *strays) watch() (end func() error) {
	id := core.GoroutineID()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.attempts == nil {
		s.attempts = map[uint64]error{}
	}
	s.attempts[id] = nil
	return func() error {
		s.mu.Lock()
		defer s.mu.Unlock()
		err := s.attempts[id]
		delete(s.attempts, id)
		return err
	}
}

// note blames the attempt that the calling goroutine runs, or was started by. Go does not tell further ancestors,
// and a pool works for anybody, so any other goroutine counts against all running attempts.
func (s *strays) note(err error) {
	owners := []uint64{core.GoroutineID(), parentGoroutineID()}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, id := range owners {
		if _, isAttempt := s.attempts[id]; isAttempt {
			s.attempts[id] = err
			return
		}
	}
	for id := range s.attempts {
		s.attempts[id] = err
	}
}

// parentGoroutineID reads "created by main.f in goroutine 7" from a stack trace. It is 0 if that is missing.
func parentGoroutineID() uint64 {
	_, rest, _ := bytes.Cut(debug.Stack(), []byte(" in goroutine "))
	digits, _, _ := bytes.Cut(rest, []byte("\n"))
	id, _ := strconv.ParseUint(string(digits), 10, 64)
	return id
}
