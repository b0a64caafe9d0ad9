package assenttest

import (
	"testing"

	"assent.example/assent"
	"assent.example/assent/durable"
)

// NewWorker is durable.NewWorker with [ReplayAfterEveryStep] and [WatchValues]. It returns once the node knows a
// worker that has only a queue, so that [Node.Skip] waits for that worker. The worker ends with the test.
func NewWorker(t testing.TB, client *assent.Client, options durable.WorkerOptions) *durable.Worker {
	t.Helper()
	worker, err := durable.NewWorker(client, options)
	if err != nil {
		t.Fatalf("assenttest: %v", err)
	}
	ReplayAfterEveryStep(worker)
	WatchValues(t, worker)
	t.Cleanup(func() { _ = worker.Close() }) // It cannot fail.
	// The test serves a callback only after this call.
	if options.Callback == "" {
		if err := worker.Verify(t.Context()); err != nil {
			t.Fatalf("assenttest: %v", err)
		}
	}
	return worker
}
