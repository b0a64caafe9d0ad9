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
)

// byPosition has what 1.0.0-rc.5 gave the starts without a gid of the action 01 of the transaction order-1.
var byPosition = struct{ first, second, inBarrier, inHandler string }{
	"VTDYD7E2TNPBLBUA5TBC74NW6J", "T6DS7FYLZKXBBOYT6D2FIR6LV5", "KL4HNR3CZ6CV4EC3F4C4GZWKCK", "N7HEDETLSTCBGGW7J6XXDEFFU3",
}

func TestAGIDByPosition(t *testing.T) {
	scene := scenes(t)
	branch := assent.Branch{GID: "order-1", TransType: "saga", BranchID: "01", Op: "action"}
	delivery := func() context.Context { return assent.WithBranch(t.Context(), &branch) }

	scene("is derived as it was", func(t *testing.T, _ *program) {
		expect := func(ctx context.Context, want string) {
			t.Helper()
			if got := core.OriginOf(ctx, "own").AddTo(nil)["Assent-Options"]; got != `{"positional_gid":"`+want+`"}` {
				t.Errorf("got %s, want %s", got, want)
			}
		}
		ctx := delivery()
		expect(ctx, byPosition.first)
		core.OriginOf(ctx, byPosition.first)
		end := must(core.ScopeFrom(ctx).StartBarrier(2))
		expect(ctx, byPosition.inBarrier)
		end(true)
		expect(ctx, byPosition.second)
		expect(assent.WithBranch(t.Context(), core.Incoming(branch)), byPosition.inHandler)
	})

	scene("keeps a retry with a gid of its own from paying again", func(t *testing.T, p *program) {
		w := define(func(f flow) error { return f.Step("pay", p.does(f.GID()), durable.ReadOnly{}) })
		worker := p.deploy(w)
		for _, gid := range []string{byPosition.first, byPosition.second} {
			must(must(w.Start(t.Context(), worker, gid, void{})).Result(t.Context()))
		}
		ctx := delivery()
		for _, gid := range []string{byPosition.first, byPosition.second} {
			_, ofStart := w.Start(ctx, worker, "own", void{})
			_, ofSignal := w.SignalWithStart(ctx, worker, "own", void{}, proceed.With(void{}))
			ofSaga := p.client.SubmitSaga(ctx, "own", assent.Saga{Steps: []assent.SagaStep{{Action: assent.NoCall, Compensate: assent.NoCall}}})
			for _, err := range []error{ofStart, ofSignal, ofSaga} {
				if !errors.Is(err, assent.ErrOutcomeUnknown) || errors.Is(err, assent.ErrRefused) || !strings.Contains(err.Error(), gid) {
					t.Fatalf("got %v", err)
				}
			}
			must(w.Start(ctx, worker, gid, void{}))
		}
		must(must(w.Start(ctx, worker, "own", void{})).Result(t.Context()))
		p.expectLedger(byPosition.first, byPosition.second, "own")
	})

	scene("is not needed by work that outlives its call", func(t *testing.T, p *program) {
		w, ctx := define(func(flow) error { return nil }), delivery()
		_ = core.ScopeFrom(ctx).Settle(nil)
		p.await(must(w.Start(ctx, p.deploy(w), "", void{})), "succeed")
	})
}

func TestAHandlerMustGiveIDs(t *testing.T) {
	client := must(durable.NewClient(assent.Options{Endpoints: []string{"http://127.0.0.1:1"}}))
	inHandler := assent.WithBranch(t.Context(), &assent.Branch{GID: "g", TransType: "saga", BranchID: "01", Op: "action"})
	w := define(func(flow) error { return nil })
	host, add := durable.Remote(client), durable.NewRepeatableSignal[int]("add")
	_, ofStart := w.Start(inHandler, host, "", void{})
	_, ofSignal := w.SignalWithStart(inHandler, host, "cart", void{}, add.With(1), durable.Queue("shop"))
	for _, err := range []error{ofStart, ofSignal, add.Send(inHandler, w.Handle(host, "cart"), 1)} {
		if !errors.Is(err, assent.ErrUsage) || !errors.Is(err, assent.ErrOutcomeUnknown) || !strings.Contains(err.Error(), "let its open calls finish") {
			t.Error(err)
		}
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
