package workflowtest

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/assenttest"
	"assent.example/assent/durable"
)

func TestARememberedGIDRunsNothing(t *testing.T) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	node := assenttest.Start(t, "--retention.finishedMs", "86400000", "--retention.purgeIntervalMs", "100")
	mux := http.NewServeMux()
	server := httptest.NewServer(mux)
	defer server.Close()
	plan := durable.Define("plan", func(_ *durable.Flow, n int) (int, error) { return n, nil }, durable.GIDRetention(90*24*time.Hour))
	worker, err := durable.NewWorker(node.NewClient(assent.Options{}), durable.WorkerOptions{Verifier: durable.Unsigned{}, Callback: server.URL, Workflows: []durable.Definition{plan}})
	if err != nil {
		t.Fatal(err)
	}
	mux.Handle("/", worker)
	first, err := plan.Start(ctx, worker, "g", 7)
	if err == nil {
		_, err = first.Result(ctx)
	}
	if err != nil {
		t.Fatal(err)
	}
	node.Skip(48 * time.Hour)
	handle := plan.Handle(worker, "g")
	// Polls until the record is deleted.
	for err == nil {
		_, err = handle.Result(ctx)
	}
	_, again := plan.Start(ctx, worker, "g", 7)
	for _, err := range []error{err, again} {
		if !errors.Is(err, assent.ErrAlreadyEnded) || !errors.Is(err, assent.ErrOutcomeUnknown) || errors.Is(err, assent.ErrFailure) {
			t.Errorf("got %v", err)
		}
	}
	if status, err := handle.Status(ctx); err != nil || status.State != durable.Succeeded {
		t.Errorf("got %v, %v", status, err)
	}
}
