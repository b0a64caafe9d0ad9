package durable

import (
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"assent.example/assent/internal/core"
)

// How long the function may run between two steps. The lease is not renewed meanwhile. It is counted in
// ticks, so that one pause of the whole process does not use it up.
const (
	blockedTick     = time.Second
	blockedTicksMax = 3
)

// A coroutine runs the workflow's function in turn with the run: only one of the two goes on at a time,
// and owns the execution meanwhile.
type coroutine struct {
	id            atomic.Uint64
	hasProgressed atomic.Bool
	resumed       chan struct{}
	yielded       chan struct{}
	// mu is held while the function is inside the SDK, so that close can take the execution from a
	// function that does not yield.
	mu       sync.Mutex
	isClosed bool
}

// newCoroutine runs body at the first resume.
func newCoroutine(body func()) *coroutine {
	c := &coroutine{resumed: make(chan struct{}), yielded: make(chan struct{}, 1)}
	go func() {
		c.id.Store(core.GoroutineID())
		if _, ok := <-c.resumed; !ok {
			return
		}
		defer c.yield()
		body()
	}()
	return c
}

// resume returns when the function blocks or ends. False: it does neither, and has been closed.
func (c *coroutine) resume() bool {
	c.resumed <- struct{}{}
	timer := time.NewTimer(blockedTick)
	defer timer.Stop()
	for ticks := 0; ticks < blockedTicksMax; ticks++ {
		select {
		case <-c.yielded:
			return true
		case <-timer.C:
			timer.Reset(blockedTick)
			if c.hasProgressed.Swap(false) {
				ticks = 0
			}
		}
	}
	c.close()
	return false
}

// close makes the function's goroutine exit, now or at its next call into the SDK.
func (c *coroutine) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.isClosed {
		c.isClosed = true
		close(c.resumed)
	}
}

// noteProgress is for bounded work of the SDK itself, which a busy machine must not turn into an error.
func (c *coroutine) noteProgress() { c.hasProgressed.Store(true) }

func (c *coroutine) isCurrent() bool { return core.GoroutineID() == c.id.Load() }

// inside runs a call of the function into the SDK.
func (c *coroutine) inside(call func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isClosed {
		runtime.Goexit()
	}
	call()
}

// block waits for the next resume. It must be called inside.
func (c *coroutine) block() {
	c.mu.Unlock()
	c.yield()
	<-c.resumed
	c.mu.Lock()
	if c.isClosed {
		runtime.Goexit()
	}
}

func (c *coroutine) yield() {
	select {
	case c.yielded <- struct{}{}:
	default:
	}
}
