package durable

// What a worker does with the items of its queue. Callbacks and check-backs have a poller each, so that neither takes
// the other's room.

import (
	"context"
	"errors"
	"maps"
	"slices"

	"assent.example/assent"
	"assent.example/assent/internal/core"
)

const (
	queueWorkflowsMax = 1000
	queueBarriersMax  = 100
)

var errFull = &classified{assent.ErrOngoing, "this worker is full or is shutting down"}

// A Barrier answers check-backs. It is a *barrier.Barrier.
type Barrier interface {
	DatabaseID(ctx context.Context) (string, error)
	CheckBack(ctx context.Context) error
}

func (w *Worker) newPollers(options WorkerOptions) error {
	if err := core.CheckQueueName(options.Queue); err != nil {
		return usagef("Queue %v", err)
	}
	barriers := options.Barriers
	if err := checkBarriers(barriers); err != nil {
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
		c := &checkBacks{worker: w, barriers: slices.Clone(barriers), ids: make([]string, len(barriers))}
		c.poller = newQueuePoller(w.wire, pollRequest{Queue: options.Queue}, c)
		c.poller.barriers = c.addresses
		w.pollers = append(w.pollers, c.poller)
	}
	return nil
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
