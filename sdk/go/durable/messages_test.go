//lint:file-ignore SA1019 The deprecated form of a message must keep working.

package durable_test

import (
	"context"
	"errors"
	"slices"
	"testing"

	"assent.example/assent"
	"assent.example/assent/durable"
	"assent.example/assent/internal/core"
)

// barrierCall leaves the trace of a barrier call that has committed, whether it ran its function or skipped it.
func barrierCall(ctx context.Context) error {
	end, err := core.ScopeFrom(ctx).StartBarrier(1, nil)
	if err == nil {
		end(true)
	}
	return err
}

func (p *program) plainMessage(ctx context.Context) error {
	msg := assent.Msg{Steps: []assent.MsgStep{{Action: assent.NoCall}}, CheckBack: p.url + "/check"}
	return p.client.DoAndSubmit(ctx, must(assent.DeriveGID(ctx, "receipt")), msg, barrierCall)
}

func TestAPlainMessageInAStep(t *testing.T) {
	scene := scenes(t)
	expectEffects := func(t *testing.T, p *program, refund func(context.Context) error, want ...assent.Effect) {
		t.Helper()
		_, err := p.start(func(f flow) error {
			if err := f.Step("debit", p.plainMessage, durable.CompensateVoid(refund)); err != nil {
				return err
			}
			return assent.Fail("no stock")
		}).Result(t.Context())
		var failed *durable.FailedError
		if !errors.As(err, &failed) || !slices.Equal(failed.Effects, want) || assent.IsFailure(err) != (len(want) == 0) {
			t.Fatalf("the error is %#v, want the effects %v", err, want)
		}
	}

	scene("remains if a barrier skips the compensation", func(t *testing.T, p *program) {
		expectEffects(t, p, barrierCall, assent.Effect{GID: p.gid, Step: "debit", State: "done"})
	})
	scene("is undone by a compensation without a barrier", func(t *testing.T, p *program) {
		expectEffects(t, p, p.does("refund"))
	})
	scene("is undone by a compensation with a message of its own", func(t *testing.T, p *program) {
		expectEffects(t, p, p.plainMessage)
	})

	scene("does not settle the doubt about a key", func(t *testing.T, p *program) {
		h := p.start(func(f flow) error {
			return f.Step("pay", func(ctx context.Context) error { return errors.New("lost " + durable.IdempotencyKey(ctx)) },
				durable.CompensateVoid(p.plainMessage), durable.UsesKey(), durable.Retry{MaxAttempts: 1})
		})
		p.await(h, "assent txn resolve")
	})
}
