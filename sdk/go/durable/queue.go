package durable

// What a worker does with the items of its queue. Callbacks and check-backs have a poller each, so that neither takes
// the other's room.

import (
	"context"
	"errors"
	"maps"
	"reflect"
	"slices"
	"sync/atomic"

	"assent.example/assent"
	"assent.example/assent/internal/core"
)

const (
	queueWorkflowsMax = 1000
	queueBarriersMax  = 100
	// Each takes a connection from the application's pool, which with pgx may have only four.
	checkBacksMax = 2
)

var errFull = &classified{assent.ErrOngoing, "this worker is full or is shutting down"}

// A Barrier answers check-backs. It is a *barrier.Barrier that has a name.
type Barrier interface {
	Name() string
	CheckBack(ctx context.Context) error
}

func (w *Worker) newPollers(options WorkerOptions) error {
	if err := core.CheckQueueName(options.Queue); err != nil {
		return usagef("Queue %v", err)
	}
	barriers, err := barriersByName(options.Barriers)
	if err != nil {
		return err
	}
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(w.workflows)), func(name string) bool { return name == probeName })
	switch {
	case len(options.Workflows)+len(barriers) == 0:
		return usagef("a worker with a Queue needs Workflows or Barriers")
	case len(names) > queueWorkflowsMax || len(barriers) > queueBarriersMax:
		return usagef("a worker with a Queue has at most %d Workflows and %d Barriers", queueWorkflowsMax-len(names)+len(options.Workflows), queueBarriersMax)
	}
	if len(options.Workflows) > 0 {
		w.pollers = append(w.pollers, newQueuePoller(w.wire, pollRequest{Queue: options.Queue, Workflows: names}, resumer{w}))
	}
	if len(barriers) > 0 {
		c := &checkBacks{worker: w, barriers: barriers}
		c.poller = newQueuePoller(w.wire, pollRequest{Queue: options.Queue, Barriers: slices.Sorted(maps.Keys(barriers))}, c)
		w.pollers = append(w.pollers, c.poller)
	}
	return nil
}

func barriersByName(barriers []Barrier) (map[string]Barrier, error) {
	all := map[string]Barrier{}
	for _, b := range barriers {
		if value := reflect.ValueOf(b); b == nil || value.Kind() == reflect.Pointer && value.IsNil() {
			return nil, usagef("one of the worker's Barriers is nil")
		}
		if b.Name() == "" {
			return nil, usagef(`each of a worker's Barriers needs an option such as barrier.WithName("shop-db")`)
		}
		if err := core.CheckName(b.Name()); err != nil {
			return nil, usagef("a barrier's name %v", err)
		}
		if all[b.Name()] != nil {
			return nil, usagef("two barriers are named %s", b.Name())
		}
		all[b.Name()] = b
	}
	return all, nil
}

func settled(outcome string, cause error) func() (string, error) {
	return func() (string, error) { return outcome, cause }
}

// A resumer consumes callbacks.
type resumer struct{ *Worker }

func (w resumer) room() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return max(0, w.runsMax-len(w.runs))
}

func (w resumer) take(item workItem) func() (string, error) {
	def, err := w.definitionOf(item.Workflow)
	if err != nil {
		return settled(outcomeError, err)
	}
	r := w.admit(context.Background(), def, item.GID, w.runsMax)
	return func() (string, error) {
		switch err := w.takeLease(r); {
		// An outage is no fault of the workflow, and the cluster delivers again.
		case err == nil || errors.Is(err, assent.ErrUnavailable) || errors.Is(err, context.Canceled):
			return "", nil
		case errors.Is(err, assent.ErrOngoing):
			return outcomeBusy, err
		default:
			return outcomeError, err
		}
	}
}

// checkBacks consumes check-backs.
type checkBacks struct {
	worker   *Worker
	poller   *queuePoller
	barriers map[string]Barrier
	running  atomic.Int32
}

func (c *checkBacks) room() int { return max(0, checkBacksMax-int(c.running.Load())) }

func (c *checkBacks) take(item workItem) func() (string, error) {
	b := c.barriers[item.Barrier]
	switch {
	case b == nil:
		return settled(outcomeError, usagef("this worker has no barrier named %s", truncate(item.Barrier, 100)))
	case c.room() == 0 || c.worker.hasClosed():
		return settled(outcomeBusy, errFull)
	}
	c.running.Add(1)
	return func() (string, error) {
		defer c.poller.noteRoom()
		defer c.running.Add(-1)
		return c.ask(b, item.GID)
	}
}

func (c *checkBacks) ask(b Barrier, gid string) (outcome string, cause error) {
	ctx, cancel := context.WithTimeout(c.poller.ctx, c.worker.wire.CallTimeout())
	defer cancel()
	err := b.CheckBack(core.WithBranch(ctx, &core.Branch{GID: gid, TransType: "msg", BranchID: "00", Op: "msg"}))
	switch core.VerdictOf(err) {
	case core.Success:
		return outcomeCommitted, nil
	case core.Failure:
		return outcomeNotCommitted, nil
	case core.Ongoing:
		return outcomeBusy, err
	}
	c.worker.wire.Logger().Error("a check-back failed, and will be retried", "gid", gid, "barrier", b.Name(), "error", err)
	return outcomeError, err
}
