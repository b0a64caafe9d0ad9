package durable_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"assent.example/assent"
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

func TestUnguardedRepeats(t *testing.T) {
	scene := scenes(t)

	// The input says what the code does: "lost" fails its first attempt, and "key" reads the key if it does not fail.
	payer := func(p *program, option durable.StepOption) func(input string) *durable.Handle[void] {
		w := durable.Define("w", func(f flow, input string) (void, error) {
			return void{}, f.Step(durable.StepName("pay", input), func(ctx context.Context) error {
				if _ = p.note("%s", input); strings.Contains(input, "lost") && durable.Attempt(ctx) == 1 {
					return errors.New("no response")
				}
				if strings.Contains(input, "key") {
					durable.IdempotencyKey(ctx)
				}
				return nil
			}, durable.Pivot{}, durable.Idempotency{}, durable.Retry{InitialInterval: time.Millisecond}, option)
		})
		worker := p.deploy(w)
		return func(input string) *durable.Handle[void] {
			return must(w.Start(p.t.Context(), worker, p.gid+input, input))
		}
	}

	scene("code that ignores its key is not repeated, until it is safe to repeat", func(t *testing.T, p *program) {
		pay := payer(p, nil)
		p.await(pay("one"), "succeed")
		p.await(pay("two"), "succeed")
		h := pay("lost")
		p.await(h, "was not repeated")
		p.await(pay("three"), "succeed")
		p.expectLedger("one", "two", "lost", "three")
		p.expectWarnings("without reading its IdempotencyKey")
		p.await(payer(p, durable.SafeToRepeat())("four"), "succeed")
		p.node.Skip(time.Hour)
		p.await(h, "succeed")
		p.expectWarnings("without reading its IdempotencyKey")
	})

	scene("a rollback neither repeats such code nor takes it for undone", func(t *testing.T, p *program) {
		pay := payer(p, nil)
		p.await(pay("one"), "succeed")
		h := pay("lost")
		p.await(h, "was not repeated")
		check(h.Cancel(t.Context(), ""))
		p.node.Skip(time.Hour)
		p.expectLedger("one", "lost")
		if state := must(h.Status(t.Context())).State; state != durable.RollingBack {
			t.Fatalf("it is %s", state)
		}
	})

	scene("code that fails before it reads its key is repeated", func(t *testing.T, p *program) {
		pay := payer(p, nil)
		p.await(pay("lost-key"), "succeed")
		p.expectWarnings()
		p.await(pay("free"), "succeed")
		p.await(pay("lost-key-again"), "succeed")
	})

	scene("steps and handlers without a guard are warned of once", func(t *testing.T, p *program) {
		readsBranch := func(ctx context.Context) error { assent.BranchFrom(ctx); return nil }
		serve := func(path string, code func(context.Context) error, options ...assent.HandlerOption) {
			options = append(options, assent.WithLogger(slog.New(slog.NewTextHandler(p, nil))))
			p.mux.Handle(path, durable.VoidHandler(durable.Unsigned{}, func(ctx context.Context, _ any) error { return code(ctx) }, options...))
		}
		code, undo := p.does("effect"), durable.CompensateVoid(p.does("undo"))
		serve("/guarded", readsBranch)
		serve("/safe", code, assent.SafeToRepeat())
		serve("/bare", code)
		p.await(p.start(func(f flow) error {
			return errors.Join(
				f.Step("guarded", readsBranch, undo), f.Step("safe", code, undo, durable.SafeToRepeat()),
				f.Step("read", code, durable.ReadOnly{}), f.Step("bare", code, undo), f.Step("again", code, undo),
				f.Call("a", p.url+"/guarded", 1, durable.ReadOnly{}), f.Call("b", p.url+"/safe", 1, durable.ReadOnly{}),
				f.Call("c", p.url+"/bare", 1, durable.ReadOnly{}), f.Call("d", p.url+"/bare", 1, durable.ReadOnly{}))
		}), "succeed")
		p.expectWarnings("step bare has succeeded with neither", "path=/bare")
	})
}
