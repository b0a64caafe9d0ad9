package durable

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"assent.example/assent"
	"assent.example/assent/internal/core"
)

const (
	probeName = "assent.verify"
	// Time for three callbacks, because one may reach an instance that is shutting down.
	probeFailingMax = 8 * time.Second
	// A leader election, a slow disk or a paused target gives no error to report.
	probeSilentMax = 30 * time.Second
	probePollMin   = 5 * time.Millisecond
	probePollMax   = 500 * time.Millisecond
)

// The probe can only end by a callback. Its timeout cleans up after a program that dies meanwhile.
var probe = Define(probeName, func(flow *Flow, _ Void) (Void, error) {
	flow.Sleep("callback", time.Millisecond)
	return Void{}, nil
}, RetryInterval(time.Second), Timeout(time.Minute))

// Verify returns nil once the worker has polled its queue, and the cluster has reached a worker at the callback URL.
// Call it once the server listens. It tries until the context's deadline, because a balancer admits a new instance
// only at its next health check. Without a deadline, it gives up after 8 seconds of errors.
func (w *Worker) Verify(ctx context.Context) error {
	_, hasDeadline := ctx.Deadline()
	connecting := ctx
	if !hasDeadline {
		var cancel context.CancelFunc
		connecting, cancel = context.WithTimeout(ctx, probeFailingMax)
		defer cancel()
	}
	for _, p := range w.pollers {
		if err := p.awaitConnection(connecting); err != nil {
			return err
		}
	}
	if w.callbackURL == "" {
		return nil
	}
	err := w.verify(ctx, true)
	// Each round has a new probe, whose backoff begins again.
	for hasDeadline && errors.Is(err, errUnreached) && !w.hasClosed() {
		next := w.verify(ctx, true)
		if next != nil && ctx.Err() != nil {
			break
		}
		err = next
	}
	return err
}

var errUnreached = errors.New("the cluster cannot resume workflows at the callback URL")

// verifyOnce cannot tell a wrong URL from an outage, and neither is the fault of the request that waits for it.
// A closed worker would fail the probe itself.
func (w *Worker) verifyOnce(ctx context.Context) error {
	if w.skipVerify || w.isVerified.Load() || w.hasClosed() {
		return nil
	}
	err := w.verify(ctx, false)
	if errors.Is(err, assent.ErrUsage) {
		err = &classified{assent.ErrUnavailable, err.Error()}
	}
	// Another attempt of a handler or a step may start the workflow.
	if err != nil && core.IsRepeatable(ctx) && !errors.Is(err, assent.ErrOutcomeUnknown) {
		return fmt.Errorf("%w (%w)", err, assent.ErrOutcomeUnknown)
	}
	return err
}

func (w *Worker) verify(ctx context.Context, isForced bool) error {
	// Calls of Start that come meanwhile share the result, also an error.
	w.mu.Lock()
	check := w.verifying
	if check == nil {
		if !isForced && w.isVerified.Load() {
			w.mu.Unlock()
			return nil
		}
		check = &verification{done: make(chan struct{})}
		w.verifying = check
		go func() {
			check.err = w.probe(context.WithoutCancel(ctx))
			w.mu.Lock()
			w.isVerified.Store(check.err == nil)
			w.verifying = nil
			w.mu.Unlock()
			close(check.done)
		}()
	}
	w.mu.Unlock()
	select {
	case <-check.done:
		return check.err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

type verification struct {
	done chan struct{}
	err  error
}

func (w *Worker) probe(ctx context.Context) error {
	// The cluster's gid has the prefix that the credentials may require.
	var fresh struct {
		GID string `json:"gid"`
	}
	if err := w.wire.Send(ctx, core.Request{Route: "newGid"}, &fresh); err != nil {
		return err
	}
	h := probe.Handle(w, fresh.GID)
	if err := w.create(ctx, &h.handle, "", &settings{callback: w.callbackURL}); err != nil {
		return err
	}
	started := time.Now()
	for pause := probePollMin; ; pause = min(probePollMax, 2*pause) {
		time.Sleep(pause)
		status, err := h.Status(ctx)
		if err != nil || status.State == Succeeded {
			return err
		}
		limit, why := probeSilentMax, "it was not called in time"
		if status.Error != "" {
			limit, why = probeFailingMax, strings.TrimPrefix(status.Error, "callback of the workflow: ")
		}
		if time.Since(started) >= limit {
			// Its timeout ends it otherwise.
			_ = h.Cancel(ctx, "the callback failed")
			url, _, _ := strings.Cut(w.callbackURL, "?")
			return fmt.Errorf("%w: %w %s: %s", assent.ErrUsage, errUnreached, url, why)
		}
	}
}
