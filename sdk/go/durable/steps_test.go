package durable_test

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/durable"
)

type charge struct{ Cents int }

func keyOf(gid, branchID, op string) string {
	return fmt.Sprintf("%x", sha256.Sum256([]byte("assent-step-key\nw\n"+gid+"\n"+branchID+"\n"+op)))[:32]
}

func TestEffects(t *testing.T) {
	scene := scenes(t)
	scene("a rollback does what each step has said", func(t *testing.T, p *program) {
		p.mux.Handle("/book/{what}", durable.VoidHandler(durable.Unsigned{}, func(ctx context.Context, cents int) error {
			branch, _ := assent.BranchFrom(ctx)
			return p.note("%s %s %d", branch.Op, branch.BranchID, cents)
		}))
		h := p.start(func(f flow) (err error) {
			_, err = durable.Step(f, "card", func(context.Context) (charge, error) { return charge{49}, nil },
				durable.Compensate(func(_ context.Context, c *charge) error { return p.note("refund %d", c.Cents) }))
			return errors.Join(err,
				f.Step("hold", p.does("hold"), durable.CompensateVoid(p.does("release"))),
				f.Step("points", p.does("points"), durable.CompensateAt(p.url+"/book/undo", 7)),
				f.Call("wallet", p.url+"/book/do", 5, durable.Compensation{URL: p.url + "/book/undo"}),
				f.Step("read", p.does("read"), durable.ReadOnly{}),
				f.Step("mail", p.does("mail"), durable.NoCompensation{}),
				assent.Fail("sold out"))
		})
		_, err := h.Result(t.Context())
		if failed := (*durable.FailedError)(nil); !errors.As(err, &failed) || len(failed.Effects) != 1 || failed.Effects[0].Step != "mail" {
			t.Fatalf("got %#v", err)
		}
		p.expectLedger("hold", "points", "action wallet 5", "read", "mail", "compensate wallet 5", "compensate points 7", "release", "refund 49")
	})

	scene("a pivot with a barrier is repeated, and keeps the steps before it", func(t *testing.T, p *program) {
		h := p.start(func(f flow) error {
			return errors.Join(f.Step("debit", p.does("debit"), durable.CompensateVoid(p.does("credit"))),
				f.Step("payout", func(ctx context.Context) error {
					if durable.Attempt(ctx) == 1 {
						return errors.New("lost")
					}
					return p.note("payout")
				}, durable.Pivot{UsesBarrier: true}, durable.Retry{InitialInterval: time.Millisecond}),
				assent.Fail("too late"))
		})
		p.await(h, "failed")
		p.expectLedger("debit", "payout")
	})

	for want, take := range map[string]func(*program, flow) error{
		"its effect is nil": func(p *program, f flow) error { return f.Step("x", p.does("x"), nil) },
		"has no payload": func(p *program, f flow) error {
			return f.Step("x", p.does("x"), durable.CompensateAt(p.url, (*charge)(nil)))
		},
	} {
		scene(want, func(t *testing.T, p *program) {
			w := define(func(f flow) error { return take(p, f) })
			if _, err := w.Start(t.Context(), p.deploy(w), p.gid, void{}); !errors.Is(err, assent.ErrUsage) || !strings.Contains(err.Error(), want) {
				t.Fatalf("got %v", err)
			}
			p.expectLedger()
		})
	}
}

func TestKeysFollowFromTheStep(t *testing.T) {
	scenes(t)("in two runs", func(t *testing.T, p *program) {
		noteKey := func(ctx context.Context) error { return p.note("%s", durable.IdempotencyKey(ctx)) }
		w := durable.Define("w", func(f flow, run int) (void, error) {
			f.OnRollback("close", noteKey)
			_ = f.Step("pay", func(ctx context.Context) error {
				if _ = noteKey(ctx); run == 1 && durable.Attempt(ctx) == 1 {
					return errors.New("lost")
				}
				return nil
			}, durable.CompensateVoid(noteKey), durable.UsesKey(), durable.Retry{InitialInterval: time.Millisecond})
			if run == 1 {
				return void{}, f.ContinueAsNew(2)
			}
			return void{}, assent.Fail("over")
		})
		p.await(must(w.Start(t.Context(), p.deploy(w), p.gid, 1)), "failed")
		first := keyOf(p.gid, "pay", "action")
		p.expectLedger(first, first, keyOf(p.gid, "pay~2", "action"), keyOf(p.gid, "pay~2", "rollback"), keyOf(p.gid, "close~2", "rollback"))
	})
}

func TestContextsAndLogs(t *testing.T) {
	scene := scenes(t)
	const traceID = "0af7651916cd43dd8448eb211c80319c"
	incoming := http.Header{"Traceparent": {"00-" + traceID + "-b7ad6b7169203331-01"}, "Tracestate": {"shop=1"}}

	scene("steps get neither the values of Start nor its end", func(t *testing.T, p *program) {
		ctx, cancel := context.WithCancel(context.WithValue(t.Context(), tenantKey, "of the start"))
		noteTenant := func(ctx context.Context) error {
			return errors.Join(ctx.Err(), p.note("%v %v", ctx.Value(tenantKey), ctx.Value(loggerKey)))
		}
		w := define(func(f flow) error {
			_ = f.Step("first", func(context.Context) error { <-ctx.Done(); return nil }, durable.ReadOnly{})
			return f.Step("second", noteTenant, durable.ReadOnly{})
		})
		h := must(w.Start(ctx, p.deploy(w), p.gid, void{}))
		cancel()
		p.await(h, "succeed")
		p.expectLedger("<nil> of the worker")
	})

	scene("calls carry the trace", func(t *testing.T, p *program) {
		p.mux.Handle("/charge", durable.VoidHandler(durable.Unsigned{}, func(ctx context.Context, _ any) error {
			outgoing := http.Header{}
			assent.InjectTrace(ctx, outgoing)
			return p.note("%s %s", outgoing.Get("Traceparent"), outgoing.Get("Tracestate"))
		}))
		w := define(func(f flow) error { return f.Call("charge", p.url+"/charge", nil, durable.NoCompensation{}) })
		p.await(must(w.Start(assent.WithTrace(t.Context(), incoming), p.deploy(w), p.gid, void{})), "succeed")
		p.client = p.node.NewClient(assent.Options{InjectTrace: func(ctx context.Context, header http.Header) {
			header.Set("Traceparent", fmt.Sprint(ctx.Value(tenantKey)))
		}})
		span := "00-" + traceID + "-00f067aa0ba902b7-01"
		p.await(must(w.Start(context.WithValue(t.Context(), tenantKey, span), p.deploy(w), p.gid+"b", void{})), "succeed")
		p.expectLedger(incoming.Get("Traceparent")+" shop=1", span+" ")
	})

	scene("the logger is silent in a replay", func(t *testing.T, p *program) {
		h := p.start(func(f flow) error {
			defer f.Logger().Info("deferred")
			f.Logger().Info("begun")
			_ = f.Step("a", func(context.Context) error { f.Logger().Info("step"); return nil }, durable.ReadOnly{})
			f.Logger().With("n", 1).Info("charged")
			f.Sleep("pause", time.Hour)
			f.Logger().Info("woken")
			return f.Step("b", func(ctx context.Context) error { return p.note("%v %v", ctx.Value(tenantKey), ctx.Value(loggerKey)) }, durable.ReadOnly{})
		})
		p.node.Skip(2 * time.Hour)
		p.await(h, "succeed")
		p.expectLedger("log begun", "log step", "log charged", "log woken", "<nil> of the worker", "log deferred")
	})
}
