package durable_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/durable"
)

// order has a patch that changes only a value, which the record of code does not show.
func (p *program) order(price func(flow) int, debit func(cents int) error, options ...durable.DefineOption) *durable.Workflow[void, void] {
	return define(func(f flow) error {
		cents := price(f)
		refund := durable.CompensateVoid(func(context.Context) error { return p.note("refund %d", cents) })
		if err := f.Step("debit", func(context.Context) error { return debit(cents) }, refund, durable.SafeToRepeat()); err != nil {
			return err
		}
		if _, err := proceed.Wait(f); err != nil {
			return err
		}
		return f.Step("credit", func(context.Context) error { return p.note("credit %d", cents) }, durable.NoCompensation{}, durable.SafeToRepeat())
	}, options...)
}

func TestCodeThatLacksAPatch(t *testing.T) {
	scene := scenes(t)
	earlier, removed := func(flow) int { return 1000 }, func(flow) int { return 900 }
	patched := func(f flow) int {
		if f.Patched("discount") {
			return 900
		}
		return 1000
	}
	debit := func(p *program) func(int) error { return func(cents int) error { return p.note("debit %d", cents) } }
	start := func(p *program, debit func(int) error) *durable.Handle[void] {
		w := p.order(patched, debit, durable.StrictPatches())
		h := must(w.Start(p.t.Context(), p.deploy(w), p.gid, void{}))
		p.node.Skip(0)
		return h
	}
	replay := func(p *program, w durable.Definition) durable.ReplayReport {
		return must(durable.Replay(p.t.Context(), p.client, durable.ReplayOptions{Workflows: []durable.Definition{w}, GIDs: []string{p.gid}}))
	}
	signal := func(p *program) error {
		return proceed.Send(p.t.Context(), durable.Declare[void, void]("w").Handle(durable.Remote(p.client), p.gid), void{})
	}

	scene("is listed by Replay, is no finding, and runs", func(t *testing.T, p *program) {
		h, w := start(p, debit(p)), p.order(removed, debit(p))
		want := []durable.UnreachedPatch{{GID: p.gid, Workflow: "w", ID: "discount"}}
		if found := replay(p, w); len(found.Findings) != 0 || !slices.Equal(found.UnreachedPatches, want) {
			t.Fatalf("got %+v", found)
		}
		if found := replay(p, p.order(patched, debit(p))); len(found.Findings)+len(found.UnreachedPatches) != 0 {
			t.Fatalf("got %+v", found)
		}
		p.deploy(w)
		check(signal(p))
		p.await(h, string(durable.Succeeded))
		p.expectLedger("debit 900", "credit 900")
	})

	for name, c := range map[string]struct {
		isOpen, cancels bool
		want            []string
	}{
		"takes no new step":    {want: []string{"debit 900", "credit 900"}},
		"repeats no open step": {isOpen: true, want: []string{"debit 900", "credit 900"}},
		"compensates no step":  {cancels: true, want: []string{"debit 900", "refund 900"}},
	} {
		scene(name+" with StrictPatches", func(t *testing.T, p *program) {
			first := debit(p)
			if c.isOpen {
				first = func(int) error { return assent.ErrOngoing }
			}
			h, w := start(p, first), p.order(earlier, debit(p), durable.StrictPatches())
			if found := replay(p, w).Findings; len(found) != 1 || !errors.Is(found[0].Err, durable.ErrNondeterminism) {
				t.Fatalf("got %+v", found)
			}
			if p.deploy(w); c.cancels {
				check(h.Cancel(t.Context(), "withdrawn"))
			} else {
				check(signal(p))
			}
			p.node.Skip(time.Minute)
			p.await(h, "patch:discount is on record")
			p.deploy(p.order(removed, debit(p), durable.StrictPatches(), durable.ChangedSteps("patch:discount")))
			p.node.Skip(10 * time.Minute)
			p.expectLedger(c.want...)
		})
	}
}
