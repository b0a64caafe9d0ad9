package integration

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"assent.example/assent"
	"assent.example/assent/assenttest"
	"assent.example/assent/barrier"
	"assent.example/assent/durable"
)

// The step and its compensation each fail once after their commit, and are repeated.
func TestABarrierDeduplicatesTheStepsOfAWorkflow(t *testing.T) {
	node, b, gid := assenttest.Start(t), pgxBank(t), t.Name()
	failOnce := func(ctx context.Context, err error) error {
		if err == nil && durable.Attempt(ctx) == 1 {
			return io.ErrUnexpectedEOF
		}
		return err
	}
	charge := func(ctx context.Context) (int, error) {
		cents, err := barrier.Remember(ctx, b.Barrier, func(tx pgx.Tx) (int, error) { return 5, b.book(gid, 5)(tx) })
		return cents, failOnce(ctx, err)
	}
	refundLessFee := func(ctx context.Context, _ *int) error {
		return failOnce(ctx, barrier.Undo(ctx, b.Barrier, func(tx pgx.Tx, cents int) error { return b.book(gid, 1-cents)(tx) }))
	}
	order := durable.Define("order", func(flow *durable.Flow, _ int) (int, error) {
		if _, err := durable.Step(flow, "charge", charge, durable.Compensate(refundLessFee)); err != nil {
			return 0, err
		}
		return 0, assent.Fail("out of stock")
	})
	mux := http.NewServeMux()
	server := httptest.NewServer(mux)
	defer server.Close()
	worker := must(durable.NewWorker(node.NewClient(assent.Options{}), durable.WorkerOptions{Verifier: durable.Unsigned{}, Callback: server.URL, Workflows: []durable.Definition{order}, SkipProbe: true}))
	defer worker.Close()
	mux.Handle("/", worker)

	must(order.Start(t.Context(), worker, gid, 1))
	node.Skip(time.Hour)
	equal(t, must(node.NewClient(assent.Options{}).Query(t.Context(), gid)).Status, assent.StatusFailed)
	equal(t, b.balance(gid), 1)
}
