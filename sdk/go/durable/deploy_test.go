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

func TestADeployChangesTheRulesOfAStep(t *testing.T) {
	scene := scenes(t)

	for _, wasKeyed := range []bool{false, true} {
		scene(fmt.Sprint("open code keeps its key, with provider rules ", wasKeyed), func(t *testing.T, p *program) {
			var before durable.StepOption
			var after durable.StepOption = durable.Idempotency{}
			if wasKeyed {
				before, after = durable.Idempotency{}, nil
			}
			noteKey := func(ctx context.Context) error { return p.note("%s", durable.IdempotencyKey(ctx)) }
			old := durable.Define("w", func(f flow, _ void) (void, error) {
				return void{}, f.Step("pay", func(ctx context.Context) error { return errors.Join(noteKey(ctx), errors.New("lost")) }, durable.NoCompensation{}, before, durable.Retry{InitialInterval: time.Hour})
			})
			h := must(old.Start(t.Context(), p.deploy(old), p.gid, void{}))
			p.await(h, "lost")
			p.deploy(define(func(f flow) error {
				return errors.Join(f.Step("pay", noteKey, durable.CompensateVoid(noteKey), after), assent.Fail("returned"))
			}))
			p.node.Skip(2 * time.Hour)
			p.await(h, "failed")
			if keys := p.entries(); len(keys) != 3 || keys[1] != keys[0] || keys[2] == keys[0] || (keys[0] != keyOf(p.gid, "pay", "action")) != wasKeyed {
				t.Fatalf("the keys are %q", keys)
			}
		})
	}
}

func charging[In, Result any](p *program, result Result) *durable.Workflow[In, void] {
	return durable.Define("w", func(f flow, _ In) (void, error) {
		must(durable.Step(f, "card", func(context.Context) (Result, error) { return result, nil },
			durable.Compensate(func(_ context.Context, r *Result) error { return p.note("refund %v", *r) })))
		return proceed.Wait(f)
	})
}

func TestDeploys(t *testing.T) {
	scene := scenes(t)
	type extended struct {
		Cents int
		Memo  string
	}
	replay := func(p *program, w durable.Definition) durable.ReplayReport {
		return must(durable.Replay(p.t.Context(), p.client, durable.ReplayOptions{Workflows: []durable.Definition{w}, GIDs: []string{p.gid}}))
	}

	scene("one that adds a field can be reverted, and Replay reports a renamed field", func(t *testing.T, p *program) {
		newer := charging[extended](p, extended{49, "gift"})
		h := must(newer.Start(t.Context(), p.deploy(newer), p.gid, extended{Cents: 49}))
		p.await(h, "proceed")
		type renamed struct{ Amount int }
		for _, wrong := range []durable.Definition{charging[extended](p, renamed{}), charging[renamed](p, extended{})} {
			if report := replay(p, wrong); !strings.Contains(fmt.Sprint(report.Findings), `with the field "Cents"`) {
				t.Fatalf("got %+v", report)
			}
		}
		p.deploy(charging[charge](p, charge{}))
		check(h.Cancel(t.Context(), ""))
		p.await(h, "failed")
		p.expectLedger("refund {49}")
		p.expectWarnings()
	})

	type renamed struct {
		Amount int `json:",omitzero"`
	}
	for name, wrong := range map[string]func(*program) durable.Definition{
		"an input": func(p *program) durable.Definition { return charging[renamed](p, charge{}) },
		"a result": func(p *program) durable.Definition { return charging[charge](p, renamed{}) },
	} {
		scene("a renamed field of "+name+" is not refunded as zero", func(t *testing.T, p *program) {
			right := charging[charge](p, charge{49})
			h := must(right.Start(t.Context(), p.deploy(right), p.gid, charge{49}))
			p.await(h, "proceed")
			p.deploy(wrong(p))
			check(h.Cancel(t.Context(), ""))
			p.await(h, `with the field "Cents"`)
			p.expectLedger()
			p.deploy(right)
			p.node.Skip(time.Hour)
			p.expectLedger("refund {49}")
		})
	}

	scene("Replay does not report a queued workflow", func(t *testing.T, p *program) {
		w := charging[void](p, 1)
		worker := p.deploy(w)
		for _, gid := range []string{"holder", p.gid} {
			must(w.Start(t.Context(), worker, gid, void{}, durable.ConcurrencyKey("rider")))
		}
		if report := replay(p, w); report.Replayed != 1 || len(report.Findings) > 0 {
			t.Fatalf("got %+v", report)
		}
	})
}
