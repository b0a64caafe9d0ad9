package workflowtest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/durable"
)

func failureOf(t *testing.T, h *durable.Handle[void]) (failed *durable.FailedError) {
	t.Helper()
	if _, err := resultOf(t, h); !errors.As(err, &failed) {
		t.Fatalf("got %v, want a FailedError", err)
	}
	return failed
}

func TestPivots(t *testing.T) {
	scene := scenes(t)
	for name, end := range map[string]error{"paid": nil, "declined": assent.Fail("declined")} {
		scene("a cancellation learns that it was "+name, func(t *testing.T, p *program) {
			var wasSent, isCancelled atomic.Bool
			h := p.start(func(f flow) error {
				if err := p.pay(f, "debit"); err != nil {
					return err
				}
				return f.Step("payout", func(context.Context) error {
					defer wasSent.Store(true)
					if isCancelled.Load() {
						return end
					}
					return errors.New("the response was lost")
				}, durable.Pivot{}, durable.Idempotency{}, durable.Retry{InitialInterval: 50 * time.Millisecond})
			})
			eventually(t, wasSent.Load)
			if state, err := h.RequestCancel(t.Context(), ""); state != durable.CancelPending {
				t.Fatalf("got %q, %v", state, err)
			}
			isCancelled.Store(true)
			if end == nil {
				// The function returns before it reaches a stopping point.
				if _, err := resultOf(t, h); err != nil {
					t.Fatal(err)
				}
				p.expectLedger("debit")
				return
			}
			failed := failureOf(t, h)
			p.expectLedger("debit", "undo debit")
			if len(failed.Effects) != 0 || errors.Is(failed, assent.ErrOutcomeUnknown) {
				t.Fatalf("got %+v", *failed)
			}
		})
	}

	scene("none begins beside a step with a compensation", func(t *testing.T, p *program) {
		h := p.start(func(f flow) error {
			f.Sleep("first", time.Millisecond)
			durable.StepAsync(f, "payout", func(ctx context.Context) (void, error) { return void{}, p.note("payout")(ctx) }, durable.Pivot{})
			return p.pay(f, "debit")
		})
		p.expectStop(h, "the pivot payout would run beside step debit")
		p.expectLedger()
	})

	for want, effect := range map[string]durable.VoidEffect{"unknown true": durable.NoCompensation{}, "unknown false": durable.ReadOnly{}} {
		scene("a child that fails after a read is caught, with "+want, func(t *testing.T, p *program) {
			child := durable.Define("child", func(f flow, _ void) (void, error) {
				return void{}, errors.Join(f.Step("read", p.note("read"), effect), assent.Fail("no"))
			})
			w := define(func(f flow) error {
				_, err := durable.Child(f, "first", child, void{})
				f.Handled(err)
				return f.Step("fallback", p.note(fmt.Sprint("unknown ", errors.Is(err, assent.ErrOutcomeUnknown))), durable.NoCompensation{})
			})
			h, err := w.Start(t.Context(), p.deploy(w, child), p.gid(), void{})
			must(t, err)
			expectSuccess(t, h)
			p.expectLedger("read", want)
		})
	}
}

func TestAcceptedSignals(t *testing.T) {
	scene := scenes(t)
	item, next := durable.NewRepeatableSignal[int]("item"), durable.NewRepeatableSignal[void]("next")
	for _, sent := range [][]int{nil, {1, 2}} {
		scene(fmt.Sprint("Close returns a queue of ", len(sent)), func(t *testing.T, p *program) {
			var isClosed atomic.Bool
			h := p.start(func(f flow) error {
				item.WaitAsync(f)
				_, _ = next.Wait(f)
				queued, err := item.Close(f)
				isClosed.Store(true)
				_, _ = next.Wait(f)
				return errors.Join(err, f.Step("bill", p.note(fmt.Sprint(queued)), durable.NoCompensation{}))
			})
			for _, cents := range sent {
				must(t, item.Send(t.Context(), h, cents))
			}
			must(t, next.Send(t.Context(), h, void{}))
			eventually(t, isClosed.Load)
			if err := item.Send(t.Context(), h, 3); !errors.Is(err, assent.ErrRefused) {
				t.Fatalf("got %v", err)
			}
			must(t, next.Send(t.Context(), h, void{}))
			expectSuccess(t, h)
			p.expectLedger(fmt.Sprint(sent))
		})
	}

	scene("one from other code is kept", func(t *testing.T, p *program) {
		h := p.start(func(f flow) error {
			_, err := item.Wait(f)
			return err
		})
		must(t, durable.NewRepeatableSignal[string]("item").Send(t.Context(), h, "one"))
		p.expectStop(h, "cannot read the signal item#1")
		status, err := h.Status(t.Context())
		if !slices.Equal(status.UntakenSignals, []durable.UntakenSignal{{Name: "item", Count: 1}}) {
			t.Fatalf("got %+v, %v", status, err)
		}
	})
}
