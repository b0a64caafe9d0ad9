package durable_test

import (
	"context"
	"errors"
	"fmt"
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
		w := p.order(patched, debit)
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

	scene("is listed by Replay", func(t *testing.T, p *program) {
		start(p, debit(p))
		want := []durable.UnreachedPatch{{GID: p.gid, Workflow: "w", ID: "discount"}}
		if found := replay(p, p.order(removed, debit(p))); len(found.Findings) != 1 || !slices.Equal(found.UnreachedPatches, want) {
			t.Fatalf("got %+v", found)
		}
		if found := replay(p, p.order(patched, debit(p))); len(found.Findings)+len(found.UnreachedPatches) != 0 {
			t.Fatalf("got %+v", found)
		}
	})

	listed := durable.ChangedSteps("patch:discount")
	begin := func(p *program, w *durable.Workflow[void, void]) *durable.Handle[void] {
		h := must(w.Start(p.t.Context(), p.deploy(w), p.gid, void{}))
		p.node.Skip(0)
		return h
	}
	for name, cancels := range map[string]bool{"credit": false, "refund": true} {
		scene("makes no "+name+" of another amount on the old path", func(t *testing.T, p *program) {
			h, w := begin(p, p.order(earlier, debit(p))), p.order(removed, debit(p), listed)
			want := []durable.UnreachedPatch{{GID: p.gid, Workflow: "w", ID: "discount", IsUntaken: true}}
			if found := replay(p, w); len(found.Findings) != 1 || !slices.Equal(found.UnreachedPatches, want) {
				t.Fatalf("got %+v", found)
			}
			if p.deploy(w); cancels {
				check(h.Cancel(t.Context(), "withdrawn"))
			} else {
				check(signal(p))
			}
			p.node.Skip(time.Minute)
			p.await(h, "step debit has run without patch:discount")
			p.expectLedger("debit 1000")
			p.deploy(p.order(patched, debit(p)))
			p.node.Skip(10 * time.Minute)
			p.expectLedger("debit 1000", name+" 1000")
		})
	}

	many := []string{"patch:discount"}
	for month := range 40 {
		many = append(many, fmt.Sprint("patch:fee-", month))
	}
	type version = func(*program) *durable.Workflow[void, void]
	with := func(price func(flow) int, options ...durable.DefineOption) version {
		return func(p *program) *durable.Workflow[void, void] { return p.order(price, debit(p), options...) }
	}
	for name, c := range map[string]struct{ first, next version }{
		"has taken the patch":                  {with(patched), with(removed, listed)},
		"began after the removal":              {with(removed, listed), with(removed, listed)},
		"began after the removal of many":      {with(removed, durable.ChangedSteps(many...)), with(removed, durable.ChangedSteps(many...))},
		"outlives another removed patch":       {with(removed, durable.ChangedSteps(many[:26]...)), with(removed, listed)},
		"outlives the entry in ChangedSteps":   {with(removed, listed), with(removed)},
		"meets an instance with the patch":     {with(removed, listed), with(patched)},
		"has run only a step before the patch": {with(removed), with(removed, listed, durable.ChangedSteps("debit"))},
	} {
		scene("finishes a workflow that "+name, func(t *testing.T, p *program) {
			h, next := begin(p, c.first(p)), c.next(p)
			if found := replay(p, next); len(found.Findings) != 0 {
				t.Fatalf("got %+v", found)
			}
			p.deploy(next)
			check(signal(p))
			p.await(h, string(durable.Succeeded))
			p.expectLedger("debit 900", "credit 900")
		})
	}

	for name, c := range map[string]struct {
		isOpen, cancels bool
		want            []string
	}{
		"takes no new step":    {want: []string{"debit 900", "credit 900"}},
		"repeats no open step": {isOpen: true, want: []string{"debit 900", "credit 900"}},
		"compensates no step":  {cancels: true, want: []string{"debit 900", "refund 900"}},
	} {
		scene(name, func(t *testing.T, p *program) {
			first := debit(p)
			if c.isOpen {
				first = func(int) error { return assent.ErrOngoing }
			}
			h, w := start(p, first), p.order(earlier, debit(p))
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
			p.deploy(p.order(removed, debit(p), durable.ChangedSteps("patch:discount")))
			p.node.Skip(10 * time.Minute)
			p.expectLedger(c.want...)
		})
	}
}
