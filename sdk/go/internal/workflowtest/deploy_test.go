package workflowtest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"assent.example/assent/durable"
)

func TestDeploys(t *testing.T) {
	scene := scenes(t)
	// billing takes month's steps three times, a month apart.
	billing := func(month func(f flow, n int) error) func(flow) error {
		return func(f flow) error {
			for n := range 3 {
				if err := month(f, n); err != nil {
					return err
				}
				f.Sleep(fmt.Sprint("month-", n), 30*day)
			}
			return nil
		}
	}
	inSecondMonth := func(p *program) *durable.Handle[void] {
		h := p.start(billing(func(f flow, n int) error { return p.pay(f, fmt.Sprint("charge-", n)) }), durable.RetryInterval(day))
		p.node.Skip(31 * day)
		return h
	}
	replay := func(p *program, w durable.Definition) []durable.Finding {
		report, err := durable.Replay(p.t.Context(), p.client, durable.ReplayOptions{Workflows: []durable.Definition{w}})
		if err != nil || report.Replayed != 1 {
			p.t.Fatalf("got %+v, %v", report, err)
		}
		return report.Findings
	}

	for name, listed := range map[string][]string{"a rename stops": nil, "also if the new names are listed": {"bill-0", "bill-1"}} {
		scene(name, func(t *testing.T, p *program) {
			h := inSecondMonth(p)
			renamed := define(billing(func(f flow, n int) error { return p.pay(f, fmt.Sprint("bill-", n)) }), durable.ChangedSteps(listed...))
			if found := replay(p, renamed); len(found) != 1 || !errors.Is(found[0].Err, durable.ErrNondeterminism) {
				t.Fatalf("Replay found %+v", found)
			}
			p.deploy(renamed)
			p.node.Skip(30 * day)
			p.expectStop(h, "nondeterminism")
			p.expectLedger("charge-0", "charge-1")
		})
	}

	scene("a patched fee is charged only from the next month", func(t *testing.T, p *program) {
		h := inSecondMonth(p)
		patched := define(billing(func(f flow, n int) error {
			if f.Patched(fmt.Sprint("fee-", n)) {
				if err := p.pay(f, fmt.Sprint("fee-", n)); err != nil {
					return err
				}
			}
			return p.pay(f, fmt.Sprint("charge-", n))
		}))
		if found := replay(p, patched); len(found) != 0 {
			t.Fatalf("Replay found %+v", found)
		}
		p.deploy(patched)
		p.node.Skip(60 * day)
		expectSuccess(t, h)
		p.expectLedger("charge-0", "charge-1", "fee-2", "charge-2")
	})

	withCheck := func(p *program) func(flow) error {
		return billing(func(f flow, n int) error {
			if err := p.pay(f, fmt.Sprint("check-", n)); err != nil {
				return err
			}
			return p.pay(f, fmt.Sprint("charge-", n))
		})
	}

	scene("a listed insertion runs late", func(t *testing.T, p *program) {
		h := inSecondMonth(p)
		inserted := define(withCheck(p), durable.ChangedSteps("check-0", "check-1"))
		if found := replay(p, inserted); len(found) != 1 || found[0].Err != nil || !slices.Equal(found[0].NewSteps, []string{"check-0"}) {
			t.Fatalf("Replay found %+v", found)
		}
		p.deploy(inserted)
		p.node.Skip(60 * day)
		expectSuccess(t, h)
		p.expectLedger("charge-0", "charge-1", "check-0", "check-1", "check-2", "charge-2")
	})

	scene("a rollback reaches the compensations behind inserted steps", func(t *testing.T, p *program) {
		h := inSecondMonth(p)
		p.deploy(define(withCheck(p)))
		must(t, h.Cancel(t.Context(), ""))
		expectFailure(t, h, durable.KindCancelled)
		p.expectLedger("charge-0", "charge-1", "undo charge-1", "undo charge-0")
	})

	scene("a compensation that a deploy adds runs, with the step's result", func(t *testing.T, p *program) {
		version := func(refund func(context.Context, *string) error) func(flow) error {
			return func(f flow) error {
				charge := func(context.Context) (string, error) { return "ch_1", nil }
				var err error
				if refund == nil {
					_, err = durable.Step(f, "charge", charge, durable.NoCompensation{})
				} else {
					_, err = durable.Step(f, "charge", charge, durable.Compensate(refund))
				}
				f.Sleep("long", time.Hour)
				return err
			}
		}
		h := p.start(version(nil))
		p.node.Skip(0)
		p.deploy(define(version(func(ctx context.Context, id *string) error { return p.note("refund " + *id)(ctx) })))
		must(t, h.Cancel(t.Context(), ""))
		expectFailure(t, h, durable.KindCancelled)
		p.expectLedger("refund ch_1")
	})
}
