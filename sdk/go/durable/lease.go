package durable

import (
	"context"
	"errors"
	"time"
)

var errLeaseEnded = errors.New("the lease has ended, so another worker may repeat the step")

// A leaseWatch ends a context when the lease does, even while the run waits for the cluster. The run itself goes
// on: after an outage of the cluster it may still have the lease, and results to record.
type leaseWatch struct {
	ctx   context.Context
	timer *time.Timer
}

func (l *leaseWatch) renew(parent context.Context, left time.Duration) {
	if l.stop() {
		l.timer.Reset(left)
		return
	}
	ctx, cancel := context.WithCancelCause(parent)
	l.ctx, l.timer = ctx, time.AfterFunc(left, func() { cancel(errLeaseEnded) })
}

// stop reports whether the lease was still running.
func (l *leaseWatch) stop() bool { return l.timer != nil && l.timer.Stop() }
