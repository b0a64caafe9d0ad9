package assent

// Keeps transactions on commit from holding connections while the cluster is down. Once a prepare is slow or has
// failed, further attempts wait for the cluster before they take a connection.

import (
	"container/list"
	"context"
	"errors"
	"sync"
	"time"
)

const slowPrepare = 100 * time.Millisecond

// prepares are those of a client's transactions on commit.
type prepares struct {
	mu sync.Mutex
	// open has the time at which each has begun, the oldest first.
	open list.List
	// failure is the error of the last prepare, if that has not reached the cluster.
	failure *error
}

func (p *prepares) begin() (end func(outage *error)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	own := p.open.PushBack(time.Now())
	return func(outage *error) {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.open.Remove(own)
		p.failure = outage
	}
}

func (p *prepares) suggestOutage() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	oldest := p.open.Front()
	return p.failure != nil || oldest != nil && time.Since(oldest.Value.(time.Time)) >= slowPrepare
}

// isOutage takes the caller's context, whose own deadline says nothing about the cluster.
func isOutage(ctx context.Context, err error) bool {
	return errors.Is(err, ErrUnavailable) || errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil
}

func (p *prepares) lastFailure() *error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.failure
}

func (c conn) AwaitCluster(ctx context.Context, id, gid string) (outage func() error) {
	if c.prepares.suggestOutage() {
		limited, cancel := context.WithTimeout(ctx, attemptRequestTimeout)
		defer cancel()
		if _, err := c.query(limited, gid); isOutage(ctx, err) {
			return func() error { return notPrepared(ctx, id, prepare, err) }
		}
	}
	known := c.prepares.lastFailure()
	return func() error {
		if failure := c.prepares.lastFailure(); failure != nil && failure != known {
			return notPrepared(ctx, id, prepare, *failure)
		}
		return nil
	}
}
