package durable_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/durable"
)

var errDeclined = errors.New("declined")

func refuse(context.Context) error { return assent.Fail("no funds") }

func refuseJoined(context.Context) error {
	return fmt.Errorf("card: %w", errors.Join(errDeclined, assent.Fail("no funds")))
}

func TestDroppedErrors(t *testing.T) {
	scene := scenes(t)
	// The function after a refused debit.
	start := func(p *program, rest func(flow, error) error) *durable.Handle[void] {
		w := define(func(f flow) error {
			if err := f.Step("hold", p.does("hold"), durable.CompensateVoid(p.does("release"))); err != nil {
				return err
			}
			return rest(f, f.Step("debit", refuse, durable.NoCompensation{}))
		})
		return must(w.Start(p.t.Context(), p.deploy(w), p.gid, void{}))
	}
	pay := func(p *program, f flow) error { return f.Step("pay", p.does("pay"), durable.Pivot{}) }

	for name, rest := range map[string]func(*program, flow, error) error{
		"a pivot": func(p *program, f flow, _ error) error { return pay(p, f) },
		"another step": func(p *program, f flow, _ error) error {
			return f.Step("mail", p.does("mail"), durable.NoCompensation{})
		},
		"a commit":      func(_ *program, f flow, _ error) error { return f.Commit() },
		"a success":     func(*program, flow, error) error { return nil },
		"the next run":  func(_ *program, f flow, _ error) error { return f.ContinueAsNew(void{}) },
		"only its text": func(_ *program, _ flow, err error) error { return fmt.Errorf("fee: %v", err) },
		"another error as handled": func(p *program, f flow, _ error) error {
			f.Handled(assent.ErrFailure)
			return pay(p, f)
		},
	} {
		scene("a refusal rolls back instead of "+name, func(t *testing.T, p *program) {
			_, err := start(p, func(f flow, err error) error { return rest(p, f, err) }).Result(t.Context())
			if failed := (*durable.FailedError)(nil); !errors.As(err, &failed) || failed.Step != "debit" {
				t.Fatalf("got %v", err)
			}
			p.expectLedger("hold", "release")
		})
	}

	scene("a handled refusal allows a fallback, also in a replay", func(t *testing.T, p *program) {
		h := start(p, func(f flow, err error) error {
			f.Handled(fmt.Errorf("wallet: %w", err))
			if _, err := proceed.Wait(f); err != nil {
				return err
			}
			return pay(p, f)
		})
		p.await(h, "proceed")
		check(proceed.Send(t.Context(), h, void{}))
		must(h.Result(t.Context()))
		p.expectLedger("hold", "pay")
	})

	scene("a fallback that has paid is not rolled back when a deploy drops Handled", func(t *testing.T, p *program) {
		version := func(isHandled bool) func(flow, error) error {
			return func(f flow, err error) error {
				if isHandled {
					f.Handled(err)
				}
				if err := f.Step("wallet", p.does("wallet"), durable.CompensateVoid(p.does("refund"))); err != nil {
					return err
				}
				_, err = proceed.Wait(f)
				return err
			}
		}
		h := start(p, version(true))
		p.await(h, "proceed")
		h = start(p, version(false))
		check(proceed.Send(t.Context(), h, void{}))
		p.await(h, "the error of step debit nor passed it to flow.Handled")
		p.expectLedger("hold", "wallet")
	})

	scene("an optional step may fail", func(t *testing.T, p *program) {
		must(start(p, func(f flow, err error) error {
			f.Handled(err)
			_ = f.Step("mail", refuse, durable.NoCompensation{}, durable.Optional(), durable.Retry{MaxAttempts: 1})
			return pay(p, f)
		}).Result(t.Context()))
		p.expectLedger("hold", "pay")
	})

	for name, rest := range map[string]func(*program, flow, error) error{
		"a step":        func(p *program, f flow, _ error) error { return pay(p, f) },
		"a success":     func(*program, flow, error) error { return nil },
		"a commit":      func(_ *program, f flow, _ error) error { return assent.Fail("uncommitted: %v", f.Commit()) },
		"only its text": func(_ *program, _ flow, err error) error { return fmt.Errorf("fee: %v", err) },
	} {
		scene("a workflow without the mark gets stuck instead of "+name, func(t *testing.T, p *program) {
			run := func(rest func(*program, flow, error) error) func(flow) error {
				return func(f flow) error {
					check(f.Step("hold", p.does("hold"), durable.CompensateVoid(p.does("release"))))
					return rest(p, f, f.Step("debit", refuse, durable.NoCompensation{}))
				}
			}
			h := p.startUnmarked(run(rest))
			p.await(h, "the error of step debit nor passed it to flow.Handled")
			p.expectLedger("hold")
			p.deploy(define(run(func(p *program, f flow, err error) error {
				f.Handled(err)
				return pay(p, f)
			})))
			p.node.Skip(time.Hour)
			p.await(h, string(durable.Succeeded))
			p.expectLedger("hold", "pay")
		})
	}

	scene("a handled refusal's text stops the workflow with advice", func(t *testing.T, p *program) {
		p.await(start(p, func(f flow, err error) error {
			f.Handled(err)
			return fmt.Errorf("fee: %v", err)
		}), "use %w, not %v, for that of step debit: fee: step debit was refused")
		p.expectLedger("hold")
	})
}

func TestJoinedRefusals(t *testing.T) {
	scene := scenes(t)
	const advice = `To refuse, return assent.Fail("%w", err). It is retried, because its other part may hide an effect: card: declined`
	scene("code with an effect is retried, with advice", func(t *testing.T, p *program) {
		p.await(p.start(func(f flow) error { return f.Step("card", refuseJoined, durable.CompensateVoid(p.does("refund"))) }), advice)
		p.expectLedger()
	})
	scene("so is a handler", func(t *testing.T, p *program) {
		p.mux.Handle("/card", durable.VoidHandler(durable.Unsigned{}, func(ctx context.Context, _ any) error { return refuseJoined(ctx) }))
		p.await(p.start(func(f flow) error { return f.Call("card", p.url+"/card", nil, durable.NoCompensation{}) }), "To refuse, return assent.Fail")
	})
	scene("code without an effect is refused", func(t *testing.T, p *program) {
		_, err := p.start(func(f flow) error { return f.Step("check", refuseJoined, durable.ReadOnly{}) }).Result(t.Context())
		if !assent.IsFailure(err) || !strings.Contains(err.Error(), "step check was refused") {
			t.Fatalf("got %v", err)
		}
	})
}
