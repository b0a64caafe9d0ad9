package workflowtest

import (
	"context"
	"errors"
	"math"
	"strings"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/durable"
)

func TestMisuseStopsTheWorkflowWithoutAnEffect(t *testing.T) {
	scene := scenes(t)
	elsewhere := func(call func() error) error {
		done := make(chan error)
		go func() {
			err := errors.New("the goroutine has exited")
			defer func() { done <- err }()
			err = call()
		}()
		return <-done
	}
	const stray = "outside the goroutine of the workflow's function"
	for name, c := range map[string]struct {
		misuse func(*program, flow) error
		want   string
	}{
		"a step from a goroutine": {func(p *program, f flow) error {
			return elsewhere(func() error { return p.pay(f, "stray") })
		}, stray},
		"a fallback after that error": {func(p *program, f flow) error {
			if elsewhere(func() error { return p.pay(f, "stray") }) != nil {
				return p.pay(f, "fallback")
			}
			return nil
		}, stray},
		"a rollback after that error": {func(p *program, f flow) error {
			return assent.Fail("gave up: %v", elsewhere(f.Commit))
		}, stray},
		"the time from a goroutine": {func(p *program, f flow) error {
			_ = elsewhere(func() error { return p.note(f.Now().String())(context.Background()) })
			return nil
		}, stray},
		"a step inside a step": {func(p *program, f flow) error {
			return f.Step("outer", func(context.Context) error { return p.pay(f, "inner") }, durable.NoCompensation{}, durable.Retry{InitialInterval: time.Hour})
		}, stray},
		"a name that is taken": {func(p *program, f flow) error {
			_ = p.pay(f, "FIRST")
			return p.pay(f, "fallback")
		}, "another step has this name"},
		"a key of another context": {func(p *program, f flow) error {
			return f.Step("x", func(ctx context.Context) error { return p.note(durable.IdempotencyKey(context.Background()))(ctx) }, durable.NoCompensation{})
		}, "needs the context that the code of a step"},
		"a commit before a step was awaited": {func(p *program, f flow) error {
			durable.StepAsync(f, "x", func(ctx context.Context) (void, error) { return void{}, p.note("x")(ctx) }, durable.NoCompensation{})
			return f.Commit()
		}, "Call Get on its future first"},
		"a date that was never set": {func(p *program, f flow) error {
			f.SleepUntil("due", time.Time{})
			return p.pay(f, "early")
		}, "zero time"},
		"a duration without a unit": {func(p *program, f flow) error {
			return f.Step("x", p.note("x"), durable.NoCompensation{}, durable.Timeout(30))
		}, "counts nanoseconds"},
		"a wait on a channel": {func(p *program, f flow) error {
			<-p.t.Context().Done()
			return p.pay(f, "late")
		}, "without a step"},
		"a panic with a failure": {func(*program, flow) error { panic(assent.Fail("no")) }, "threw panic: no"},
		"an ordinary error":      {func(*program, flow) error { return errors.New("no") }, "threw no"},
		"an error joined to ContinueAsNew": {func(_ *program, f flow) error {
			return errors.Join(assent.Fail("no"), f.ContinueAsNew(void{}))
		}, "must be returned as it is"},
	} {
		scene(name, func(t *testing.T, p *program) {
			h := p.start(func(f flow) error {
				if err := p.pay(f, "first"); err != nil {
					return err
				}
				return c.misuse(p, f)
			}, durable.RetryInterval(time.Hour))
			p.expectStop(h, c.want)
			p.expectLedger("first")
		})
	}

	scene("a result that is not JSON is not repeated", func(t *testing.T, p *program) {
		run := func(f flow) error {
			_, err := durable.Step(f, "x", func(ctx context.Context) (float64, error) { return math.NaN(), p.note("x")(ctx) }, durable.NoCompensation{})
			return err
		}
		h := p.start(run, durable.RetryInterval(time.Hour))
		p.expectStop(h, "has succeeded and is not repeated")
		p.deploy(define(run, durable.ChangedSteps("x")))
		p.node.Skip(2 * time.Hour)
		expectSuccess(t, h)
		p.expectLedger("x")
	})

	scene("a mistake before the first step is returned by Start", func(t *testing.T, p *program) {
		w := define(func(f flow) error { return p.pay(f, "no spaces") })
		worker := p.deploy(w)
		_, err := w.Start(t.Context(), worker, p.gid(), void{})
		if !errors.Is(err, assent.ErrUsage) || !strings.Contains(err.Error(), "StepName") {
			t.Fatalf("got %v", err)
		}
		if _, err := w.Handle(worker, p.gid()).Status(t.Context()); !errors.Is(err, assent.ErrNotFound) {
			t.Fatalf("got %v, want ErrNotFound", err)
		}
	})
}
