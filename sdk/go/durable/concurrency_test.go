package durable_test

import (
	"errors"
	"testing"

	"assent.example/assent"
	"assent.example/assent/durable"
)

func TestAQueuedSagaIsCancelled(t *testing.T) {
	scenes(t)("without an effect", func(t *testing.T, p *program) {
		ctx := t.Context()
		w := define(func(f flow) error {
			f.Sleep("nap", 1<<50)
			return nil
		})
		worker := p.deploy(w)
		holder := must(w.Start(ctx, worker, p.gid, void{}, durable.ConcurrencyKey("k")))
		saga := assent.Saga{
			Options: assent.TxOptions{ConcurrencyKey: "k"},
			Steps:   []assent.SagaStep{{Action: assent.NoCall, Compensate: assent.NoCall}},
		}
		check(p.client.SubmitSaga(ctx, "cancelled", saga))
		check(p.client.CancelQueuedSaga(ctx, "cancelled", "changed my mind"))
		if got := must(p.client.Query(ctx, "cancelled")); got.Status != assent.StatusFailed {
			t.Fatalf("the status is %s", got.Status)
		}
		check(holder.Cancel(ctx, ""))
		check(p.client.RunSaga(ctx, "ran", saga))
		if err := p.client.CancelQueuedSaga(ctx, "ran", ""); !errors.Is(err, assent.ErrRefused) {
			t.Fatalf("got %v, want ErrRefused", err)
		}
		for _, option := range []durable.StartOption{durable.ConcurrencyKey(""), durable.RefuseIfHeld()} {
			if _, err := w.Start(ctx, worker, "bad", void{}, option); !errors.Is(err, assent.ErrUsage) {
				t.Fatalf("got %v, want ErrUsage", err)
			}
		}
	})
}
