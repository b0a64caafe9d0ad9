//lint:file-ignore SA1019 Deprecated ids must stay as they are.

package durable_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/durable"
	"assent.example/assent/internal/core"
	"assent.example/assent/workflow"
)

func TestDefaultIDs(t *testing.T) {
	scene := scenes(t)

	payout := func(p *program) *durable.Workflow[string, void] {
		return durable.Define("payout", func(f flow, to string) (void, error) {
			return void{}, f.Step("pay", p.does(to), durable.ReadOnly{})
		})
	}
	// delivery returns the context of one more attempt of the same call.
	delivery := func(p *program) context.Context {
		return assent.WithBranch(p.t.Context(), &assent.Branch{GID: p.gid, TransType: "saga", BranchID: "01", Op: "action"})
	}

	scene("a retried step starts each workflow once", func(t *testing.T, p *program) {
		child := payout(p)
		parent := define(func(f flow) error {
			return f.Step("start", func(ctx context.Context) error {
				for range 2 {
					p.await(must(child.Start(ctx, p.worker.Load(), "", "ann")), "succeed")
				}
				if durable.Attempt(ctx) == 1 {
					return errors.New("lost")
				}
				return nil
			}, durable.ReadOnly{}, durable.Retry{InitialInterval: time.Millisecond})
		})
		p.await(must(parent.Start(t.Context(), p.deploy(parent, child), "", void{})), "succeed")
		p.expectLedger("ann", "ann")
	})

	scene("a named gid follows from the call and the name", func(t *testing.T, p *program) {
		gid := must(assent.GIDFrom(delivery(p), "a"))
		other := assent.WithBranch(t.Context(), &assent.Branch{GID: p.gid, TransType: "saga", BranchID: "01", Op: "compensate"})
		if gid != must(assent.GIDFrom(delivery(p), "a")) || gid == must(assent.GIDFrom(delivery(p), "b")) || gid == must(assent.GIDFrom(other, "a")) {
			t.Fatal(gid)
		}
		if _, err := assent.GIDFrom(t.Context(), "a"); !errors.Is(err, assent.ErrUsage) {
			t.Fatal(err)
		}
	})

	scene("a repeat in another order starts nothing", func(t *testing.T, p *program) {
		w := payout(p)
		worker := p.deploy(w)
		p.await(must(w.Start(delivery(p), worker, "", "ann")), "succeed")
		repeat := delivery(p)
		if _, err := w.Start(repeat, worker, "", "bob"); !errors.Is(err, assent.ErrGIDTaken) || !errors.Is(err, assent.ErrOutcomeUnknown) {
			t.Fatal(err)
		}
		if h, err := w.Start(repeat, worker, "", "ann"); h.GID() != "" || !errors.Is(err, assent.ErrUsage) {
			t.Fatal(h, err)
		}
		p.expectLedger("ann")
	})

	scene("no start follows one that has left its position empty", func(t *testing.T, p *program) {
		w := payout(p)
		worker := p.deploy(w)
		first := delivery(p)
		if _, err := payout(p).Start(first, worker, "", "ann"); !errors.Is(err, assent.ErrUsage) {
			t.Fatal(err)
		}
		if _, err := w.Start(first, worker, "", "bob"); !errors.Is(err, assent.ErrUsage) {
			t.Fatal(err)
		}
		p.await(must(w.Start(delivery(p), worker, "", "bob")), "succeed")
		p.expectLedger("bob")
	})

	scene("a skipped barrier does not pass its gid to the next", func(t *testing.T, p *program) {
		w := payout(p)
		worker := p.deploy(w)
		inBarrier := func(ctx context.Context, number int) string {
			defer must(core.ScopeFrom(ctx).StartBarrier(number, nil))(true)
			beside := make(chan error)
			go func() { _, err := w.Start(ctx, worker, "", "bob"); beside <- err }()
			if err := <-beside; !errors.Is(err, assent.ErrUsage) {
				t.Fatal(err)
			}
			return must(w.Start(ctx, worker, "", "ann")).GID()
		}
		first := delivery(p)
		one, two := inBarrier(first, 1), inBarrier(first, 2)
		if again := inBarrier(delivery(p), 2); again != two || again == one {
			t.Fatal(one, two, again)
		}
	})

	scene("later work is independent, unless it would get an id by position after a failed call", func(t *testing.T, p *program) {
		w := payout(p)
		worker := p.deploy(w)
		after := func(end error) (*durable.Handle[void], error) {
			ctx := delivery(p)
			_ = core.ScopeFrom(ctx).Settle(end)
			return w.Start(ctx, worker, "", "ann")
		}
		if _, err := after(errors.New("lost")); !errors.Is(err, assent.ErrUsage) {
			t.Fatal(err)
		}
		p.await(must(after(nil)), "succeed")
		p.await(must(after(nil)), "succeed")
		p.client = p.node.NewClient(assent.Options{RequireIDs: true})
		worker = p.deploy(w)
		p.await(must(after(errors.New("lost"))), "succeed")
		p.expectLedger("ann", "ann", "ann")
	})

	scene("a repeated call's signals arrive once", func(t *testing.T, p *program) {
		add := durable.NewRepeatableSignal[string]("add")
		w := define(func(f flow) error {
			for count := 0; ; count++ {
				item, err := add.Wait(f)
				if err != nil {
					return err
				} else if item == "end" {
					return f.Step("note", func(context.Context) error { return p.note("%d", count) }, durable.ReadOnly{})
				}
			}
		})
		worker := p.deploy(w)
		for range 2 {
			ctx := delivery(p)
			check(add.Send(ctx, must(w.SignalWithStart(ctx, worker, p.gid, void{}, add.With("lamp"))), "lamp"))
		}
		h := w.Handle(worker, p.gid)
		check(add.Send(t.Context(), h, "end"))
		p.await(h, "succeed")
		p.expectLedger("2")
	})
}

// Package durable has every gid remembered, so this needs a plain workflow.
func TestAGIDThatAHandlerStartsIsRemembered(t *testing.T) {
	scenes(t, "--retention.finishedMs", "86400000", "--retention.purgeIntervalMs", "100")("for 90 days", func(t *testing.T, p *program) {
		w := workflow.Define("plain", func(*workflow.Flow, void) (void, error) { return void{}, nil })
		worker := p.deploy(w)
		ctx := assent.WithBranch(t.Context(), &assent.Branch{GID: p.gid, TransType: "saga", BranchID: "01", Op: "action"})
		derived := must(w.Start(ctx, worker, "", void{}))
		must(derived.Result(t.Context()))
		p.client = p.node.NewClient(assent.Options{RequireIDs: true})
		worker = p.deploy(w)
		handles := []*workflow.Handle[void]{
			derived,
			must(w.Start(ctx, worker, "own", void{})),
			must(w.SignalWithStart(ctx, worker, "signalled", void{}, workflow.NewSignal[int]("go").With(1))),
		}
		for _, h := range handles {
			must(h.Result(t.Context()))
		}
		p.node.Skip(89 * 24 * time.Hour)
		for _, h := range handles {
			// The record is deleted in the background.
			for deadline := time.Now().Add(30 * time.Second); ; time.Sleep(5 * time.Millisecond) {
				if _, err := w.Handle(worker, h.GID()).Result(t.Context()); errors.Is(err, assent.ErrAlreadyEnded) {
					break
				} else if err != nil || time.Now().After(deadline) {
					t.Fatalf("%s got %v, want ErrAlreadyEnded", h.GID(), err)
				}
			}
		}
	})
}

func TestNewClientRequiresIDs(t *testing.T) {
	client := must(durable.NewClient(assent.Options{Endpoints: []string{"http://127.0.0.1:1"}}))
	inHandler := assent.WithBranch(t.Context(), &assent.Branch{GID: "g", TransType: "saga", BranchID: "01", Op: "action"})
	w := define(func(flow) error { return nil })
	if _, err := w.Start(inHandler, durable.Remote(client), "", void{}); !errors.Is(err, assent.ErrUsage) || !strings.Contains(err.Error(), "can be repeated") {
		t.Fatal(err)
	}
}

func TestInAHandlerAFailedCallbackCheckIsAnUnknownOutcome(t *testing.T) {
	client := must(durable.NewClient(assent.Options{Endpoints: []string{"http://127.0.0.1:1"}, TotalTimeout: time.Millisecond}))
	w := define(func(flow) error { return nil })
	options := durable.WorkerOptions{Callback: "http://127.0.0.1:1", Verifier: durable.Unsigned{}, Workflows: []durable.Definition{w}}
	worker := must(durable.NewWorker(client, options))
	inHandler := assent.WithBranch(t.Context(), &assent.Branch{GID: "g", TransType: "saga", BranchID: "01", Op: "action"})
	if _, err := w.Start(inHandler, worker, "payout", void{}); !errors.Is(err, assent.ErrOutcomeUnknown) {
		t.Fatal(err)
	}
}

func TestDeriveGID(t *testing.T) {
	derive := func(gid string) string {
		return must(assent.DeriveGID(assent.WithBranch(t.Context(), &assent.Branch{GID: gid, BranchID: "01", Op: "action"}), "fee"))
	}
	if got := derive("order-1"); got != "order-1-24900af8c08195ef0fabcf8aedccb58e" {
		t.Error(got)
	}
	if got := derive(strings.Repeat("订", 40)); !strings.HasPrefix(got, strings.Repeat("订", 21)+"-") {
		t.Error(got)
	}
	refund := assent.WithBranch(t.Context(), &assent.Branch{GID: "order-1", BranchID: "01", Op: "compensate"})
	if must(assent.DeriveGID(refund, "fee")) == derive("order-1") {
		t.Error("a compensation has the gid of its action")
	}
	if _, err := assent.DeriveGID(t.Context(), "fee"); !errors.Is(err, assent.ErrUsage) {
		t.Error(err)
	}
}
