package durable_test

import (
	"context"
	"errors"
	"math"
	"sync"
	"testing"
	"time"

	"assent.example/assent/durable"
	"assent.example/assent/internal/core"
)

func TestAKeyWithoutAProvider(t *testing.T) {
	scene := scenes(t)

	for name, within := range map[string]func(func()){
		"the step's goroutine": func(run func()) { run() },
		"another goroutine": func(run func()) {
			var group sync.WaitGroup
			group.Add(1)
			go func() { defer group.Done(); run() }()
			group.Wait()
		},
	} {
		scene("is withheld from "+name+" until a deploy declares it", func(t *testing.T, p *program) {
			charge := func(option durable.StepOption) func(flow) error {
				return func(f flow) error {
					return f.Step("pay", func(ctx context.Context) error {
						within(func() { _ = p.note("%s", durable.IdempotencyKey(ctx)) })
						return nil
					}, durable.CompensateVoid(p.does("refund")), option)
				}
			}
			h := p.start(charge(nil))
			p.await(h, "Give it the option Idempotency")
			p.expectLedger()
			p.deploy(define(charge(durable.Idempotency{})))
			p.node.Skip(time.Hour)
			p.await(h, "succeed")
			p.expectLedger(keyOf(p.gid, "pay", "action"))
		})
	}

	scene("keeps the rollback of a lost response open", func(t *testing.T, p *program) {
		h := p.start(func(f flow) error {
			return f.Step("pay", func(ctx context.Context) error { return errors.New("lost " + durable.IdempotencyKey(ctx)) },
				durable.CompensateVoid(func(context.Context) error { return nil }), durable.UsesKey(), durable.Retry{MaxAttempts: 1})
		})
		p.await(h, "assent txn resolve")
		if state := must(h.Status(t.Context())).State; state != durable.RollingBack {
			t.Fatalf("it is %s", state)
		}
	})

	scene("keeps it open although the compensation has made a barrier call", func(t *testing.T, p *program) {
		h := p.start(func(f flow) error {
			return f.Step("pay", func(ctx context.Context) error { return errors.New("lost " + durable.IdempotencyKey(ctx)) },
				durable.CompensateVoid(func(ctx context.Context) error {
					must(core.ScopeFrom(ctx).StartBarrier(1))(true)
					return nil
				}), durable.UsesKey(), durable.Retry{MaxAttempts: 1})
		})
		p.await(h, "assent txn resolve")
	})

	scene("keeps the rollback of a result that was not recorded open", func(t *testing.T, p *program) {
		h := p.start(func(f flow) error {
			_, err := durable.Step(f, "pay", func(context.Context) (float64, error) { return math.NaN(), nil },
				durable.Compensate(func(context.Context, *float64) error { return nil }), durable.UsesKey())
			return err
		})
		p.await(h, "could not be recorded")
		check(h.Cancel(t.Context(), ""))
		p.node.Skip(time.Hour)
		p.await(h, "assent txn resolve")
	})
}
