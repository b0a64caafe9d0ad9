package durable_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/assenttest"
	"assent.example/assent/durable"
)

func (p *program) expectWarnings(want ...string) {
	p.t.Helper()
	p.mu.Lock()
	defer p.mu.Unlock()
	isEqual := len(p.warnings) == len(want)
	for i := 0; isEqual && i < len(want); i++ {
		isEqual = strings.Contains(p.warnings[i], want[i])
	}
	if !isEqual {
		p.t.Fatalf("the warnings are %q, want %q", p.warnings, want)
	}
}

func TestRepeats(t *testing.T) {
	scene := scenes(t)

	scene("a payout that fails before it reads its key is retried, also after one with nothing to pay", func(t *testing.T, p *program) {
		w := durable.Define("w", func(f flow, cents int) (void, error) {
			return void{}, f.Step("pay", func(ctx context.Context) error {
				if cents == 0 {
					return nil
				} else if durable.Attempt(ctx) == 1 {
					return errors.New("the lookup has failed")
				}
				durable.IdempotencyKey(ctx)
				return p.note("%d", cents)
			}, durable.Pivot{}, durable.Idempotency{}, durable.Retry{InitialInterval: time.Millisecond})
		})
		worker := p.deploy(w)
		for _, cents := range []int{0, 5} {
			p.await(must(w.Start(t.Context(), worker, "", cents)), "succeed")
		}
		p.expectLedger("5")
		p.expectWarnings()
	})

	scene("a replay after every step keeps results, and loses what a step has assigned", func(t *testing.T, p *program) {
		w := define(func(f flow) error {
			assigned := 0
			returned := must(durable.Step(f, "quote", func(context.Context) (int, error) {
				assigned = 5 //assent:ignore The test kit must reveal it.
				return 5, p.note("quote")
			}, durable.ReadOnly{}))
			book := func(context.Context) (time.Time, error) { return time.Now(), p.note("book") }
			must(durable.All(f, durable.StepAsync(f, "a", book, durable.ReadOnly{}), durable.StepAsync(f, "b", book, durable.ReadOnly{})))
			check(f.Step(fmt.Sprint("pay-", f.Now().UnixMilli()), p.does(fmt.Sprint(assigned, returned)), durable.CompensateVoid(p.does("refund"))))
			return assent.Fail("returned")
		})
		worker := p.deploy(w)
		assenttest.ReplayAfterEveryStep(worker)
		p.await(must(w.Start(t.Context(), worker, p.gid, void{})), "failed")
		p.expectLedger("quote", "book", "book", "0 5", "refund")
	})
}
