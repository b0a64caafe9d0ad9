//lint:file-ignore SA1019 These workflows begin with the deprecated entry point.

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
	"assent.example/assent/workflow"
)

func TestAWorkflowInFlightMovesHere(t *testing.T) {
	scene := scenes(t)
	scene("with its steps, children and signals", func(t *testing.T, p *program) {
		p.mux.Handle("/book", durable.VoidHandler(durable.Unsigned{}, func(ctx context.Context, cents int) error {
			branch, _ := assent.BranchFrom(ctx)
			return p.note("%s %d", branch.Op, cents)
		}))
		card := func(context.Context) (charge, error) { return charge{49}, p.note("card") }
		refund := func(_ context.Context, c *charge) error { return p.note("refund %d", c.Cents) }
		book := p.url + "/book"
		oldItem := workflow.Define("item", func(f *workflow.Flow, n int) (int, error) {
			return n, f.Step("pay", p.does(fmt.Sprint("pay ", n)), workflow.Compensate(p.does(fmt.Sprint("unpay ", n))))
		})
		old := workflow.Define("w", func(f *workflow.Flow, _ void) (void, error) {
			must(workflow.Step(f, "card", card, workflow.CompensateResult(refund)))
			check(f.Call("wallet", book, 5, workflow.Compensation{URL: book}))
			must(workflow.Child(f, "one", oldItem, 1))
			must(workflow.FanOut(f, "rest", oldItem, []int{2}, 1))
			return workflow.NewSignal[void]("proceed").Wait(f)
		})
		item := durable.Define("item", func(f flow, n int) (int, error) {
			return n, f.Step("pay", p.does("again"), durable.CompensateVoid(p.does(fmt.Sprint("unpay ", n))))
		})
		moved := define(func(f flow) error {
			paid := must(durable.Step(f, "card", card, durable.Compensate(refund)))
			check(f.Call("wallet", book, 5, durable.Compensation{URL: book}))
			sum := paid.Cents + must(durable.Child(f, "one", item, 1)) + must(durable.FanOut(f, "rest", item, []int{2}, 1))[0]
			must(proceed.Wait(f))
			check(f.Step("sum", p.does(fmt.Sprint("sum ", sum)), durable.ReadOnly{}))
			return assent.Fail("returned")
		})
		p.await(must(old.Start(t.Context(), p.deploy(old, oldItem), p.gid, void{})), "proceed")
		report := must(durable.Replay(t.Context(), p.client, durable.ReplayOptions{Workflows: []durable.Definition{moved, item}}))
		if report.Replayed == 0 || len(report.Findings) > 0 {
			t.Fatalf("got %+v", report)
		}
		h := must(moved.Start(t.Context(), p.deploy(moved, item), p.gid, void{}))
		check(proceed.Send(t.Context(), h, void{}))
		p.await(h, "failed")
		p.expectLedger("card", "action 5", "pay 1", "pay 2", "sum 52", "unpay 2", "unpay 1", "compensate 5", "refund 49")
	})

	for _, wasKeyed := range []bool{false, true} {
		scene(fmt.Sprint("open code keeps its key, with provider rules ", wasKeyed), func(t *testing.T, p *program) {
			var before workflow.Option
			var after durable.StepOption = durable.Idempotency{}
			if wasKeyed {
				before, after = workflow.Idempotency{}, nil
			}
			noteKey := func(ctx context.Context) error { return p.note("%s", durable.IdempotencyKey(ctx)) }
			old := workflow.Define("w", func(f *workflow.Flow, _ void) (void, error) {
				return void{}, f.Step("pay", func(ctx context.Context) error { return errors.Join(noteKey(ctx), errors.New("lost")) }, before, workflow.Retry{InitialInterval: time.Hour})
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
