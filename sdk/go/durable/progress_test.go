package durable_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/durable"
)

var stage = durable.NewProgress[string]()

func (p *program) expectStage(h *durable.Handle[void], want string) {
	p.t.Helper()
	if got, ok, err := stage.Get(p.t.Context(), h); got != want || ok != (want != "") || err != nil {
		p.t.Fatalf("the progress is %q, %v, %v, want %q", got, ok, err, want)
	}
}

// startEagerly is for a workflow that stops with an error, and is called back after a second.
func (p *program) startEagerly(run func(flow) error) *durable.Handle[void] {
	w := define(run, durable.RetryInterval(time.Second))
	return must(w.Start(p.t.Context(), p.deploy(w), p.gid, void{}))
}

func TestProgress(t *testing.T) {
	scene := scenes(t)
	paying := func(p *program, values ...string) func(flow) error {
		return func(f flow) error {
			stage.Set(f, "paying")
			check(f.Step("pay", p.does("pay"), durable.NoCompensation{}))
			for _, value := range values {
				stage.Set(f, value)
			}
			_, err := proceed.Wait(f)
			return err
		}
	}
	scene("is not moved back by a deploy that removes a call", func(t *testing.T, p *program) {
		h := p.start(paying(p, "paid"))
		must(stage.Wait(t.Context(), h, func(s string) bool { return s == "paid" }))
		w := define(paying(p))
		h = w.Handle(p.deploy(w), p.gid)
		check(proceed.Send(t.Context(), h, void{}))
		_, err := stage.Wait(t.Context(), h, func(s string) bool { return s != "paid" })
		if !errors.Is(err, durable.ErrProgressNotReached) || assent.IsFailure(err) {
			t.Fatalf("got %v, want ErrProgressNotReached", err)
		}
		p.expectStage(h, "paid")
	})
	scene("that is too large stops the workflow after its step", func(t *testing.T, p *program) {
		h := p.startEagerly(paying(p, strings.Repeat("x", 16<<10)))
		p.await(h, "it has 16386 bytes, and can have at most 16384")
		p.expectStage(h, "paying")
		p.deploy(define(paying(p, "paid")))
		must(stage.Wait(t.Context(), h, func(s string) bool { return s == "paid" }))
		p.expectLedger("pay")
	})
	scene("from the code of a step does not repeat that", func(t *testing.T, p *program) {
		h := p.startEagerly(func(f flow) error {
			return f.Step("pay", func(context.Context) error {
				stage.Set(f, "paying") //assent:ignore It tests this misuse.
				return p.note("pay")
			}, durable.NoCompensation{})
		})
		p.await(h, "Set it after the step")
		must(h.Result(t.Context()))
		p.expectLedger("pay")
		p.expectStage(h, "")
	})
	scene("is watched until the failure", func(t *testing.T, p *program) {
		h := p.start(func(f flow) error {
			stage.Set(f, "waiting")
			must(proceed.Wait(f, durable.Timeout(time.Hour)))
			stage.Set(f, "declined")
			return assent.Fail("no funds")
		})
		s := must(h.Status(t.Context()))
		if s.Activity != durable.ActivityWaiting || len(s.Pending) != 1 || s.Pending[0].Name != "proceed" || s.Pending[0].Until.IsZero() {
			t.Fatalf("the status is %+v", s)
		}
		var seen []string
		for value, err := range stage.Watch(t.Context(), h) {
			if failed := (*durable.FailedError)(nil); errors.As(err, &failed) {
				value = failed.Reason
			}
			seen = append(seen, value)
			check(proceed.Send(t.Context(), h, void{}))
		}
		if want := []string{"waiting", "declined", "no funds"}; !slices.Equal(seen, want) {
			t.Fatalf("got %q, want %q", seen, want)
		}
	})
	scene("signal-with-start counts an id once, and refuses a late signal", func(t *testing.T, p *program) {
		add := durable.NewRepeatableSignal[string]("add")
		w := define(func(f flow) error { return p.note("%s %s", must(add.Wait(f)), must(add.Wait(f))) })
		worker := p.deploy(w)
		send := func(gid, item string) (*durable.Handle[void], error) {
			return w.SignalWithStart(t.Context(), worker, gid, void{}, add.With(item, durable.SignalID(item)))
		}
		must(send(p.gid, "lamp"))
		must(send(p.gid, "lamp"))
		must(must(send(p.gid, "desk")).Result(t.Context()))
		p.expectLedger("lamp desk")
		if _, err := send(p.gid, "sofa"); !errors.Is(err, assent.ErrRefused) {
			t.Fatalf("got %v, want ErrRefused", err)
		}
		if _, err := send("", "sofa"); !errors.Is(err, assent.ErrUsage) {
			t.Fatalf("got %v, want ErrUsage", err)
		}
	})
}
