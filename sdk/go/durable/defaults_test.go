package durable_test

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/durable"
)

func (p *program) addDefaults() {
	p.client = p.node.NewClient(assent.Options{Defaults: assent.Defaults1_0})
}

// cents reads euros, and writes cents.
type cents int

func (c *cents) UnmarshalJSON(text []byte) error {
	err := json.Unmarshal(text, (*int)(c))
	*c *= 100
	return err
}

// atLeastTen only normalizes.
type atLeastTen int

func (n *atLeastTen) UnmarshalJSON(text []byte) error {
	err := json.Unmarshal(text, (*int)(n))
	*n = max(*n, 10)
	return err
}

type payout struct{ ID string }

func (p payout) Validate() error {
	if p.ID == "" {
		return errors.New("it has no id")
	}
	return nil
}

func TestAProvidersResponseThatDoesNotFitItsType(t *testing.T) {
	scene := scenes(t)
	const gateways = `{"message":"upstream timed out"}`
	for name, c := range map[string]struct {
		hasDefaults bool
		body        string
		option      durable.CallOption
		ledger      []string
	}{
		"is retried if it is invalid":       {true, gateways, nil, []string{"pay", "pay", "book po_1"}},
		"is retried if it does not decode":  {true, "upstream timed out", nil, []string{"pay", "pay", "book po_1"}},
		"is retried if it is empty":         {true, "", nil, []string{"pay", "pay", "book po_1"}},
		"is a success without the defaults": {false, gateways, nil, []string{"pay"}},
		"is a success by its Outcome": {
			true, `{"state":"paid"}`, durable.Outcome(assent.OutcomeField{Path: "/state", Success: []any{"paid"}}), []string{"pay"},
		},
	} {
		scene(name, func(t *testing.T, p *program) {
			var keys sync.Map
			p.mux.HandleFunc("/payouts", func(w http.ResponseWriter, r *http.Request) {
				_ = p.note("pay")
				body := c.body
				if _, isRepeat := keys.LoadOrStore(r.Header.Get("Idempotency-Key"), true); isRepeat {
					body = `{"id":"po_1"}`
				}
				_, _ = io.WriteString(w, body)
			})
			if c.hasDefaults {
				p.addDefaults()
			}
			p.start(func(f flow) error {
				paid, err := durable.Call[payout](f, "pay", p.url+"/payouts", nil, durable.Pivot{}, durable.Idempotency{}, c.option)
				if err != nil {
					return err
				}
				return f.Step("book", p.does("book "+paid.ID), durable.NoCompensation{})
			})
			p.node.Skip(time.Minute)
			p.expectLedger(c.ledger...)
		})
	}
}

func TestDefaults(t *testing.T) {
	scene := scenes(t)
	dropping := func(p *program, options ...durable.DefineOption) *durable.Workflow[void, void] {
		return define(func(f flow) error {
			f.Sleep("hour", time.Hour)
			_ = f.Step("debit", refuse, durable.ReadOnly{})
			return f.Step("pay", p.does(f.GID()), durable.NoCompensation{})
		}, options...)
	}

	scene("a workflow keeps the rules with which it began", func(t *testing.T, p *program) {
		w, before := dropping(p), p.client
		must(w.Start(t.Context(), p.deploy(w), p.gid, void{}))
		p.addDefaults()
		worker := p.deploy(w)
		must(w.Start(t.Context(), worker, p.gid, void{}))
		must(w.Start(t.Context(), worker, p.gid+"-strict", void{}))
		p.node.Skip(2 * time.Hour)
		p.expectLedger(p.gid)
		must(w.Start(t.Context(), worker, p.gid+"-reverted", void{}))
		p.client = before
		p.deploy(w)
		p.node.Skip(2 * time.Hour)
		p.expectLedger(p.gid)
	})

	scene("a single option turns a default off", func(t *testing.T, p *program) {
		p.addDefaults()
		w := dropping(p, durable.LenientErrors())
		must(w.Start(t.Context(), p.deploy(w), p.gid, void{}))
		p.node.Skip(2 * time.Hour)
		p.expectLedger(p.gid)
	})

	for name, c := range map[string]struct {
		hasDefaults bool
		option      durable.ReceiptOption
		calls       int
	}{
		"the defaults": {true, nil, 2}, "RequireReceipt": {false, durable.RequireReceipt(), 2},
		"WithoutReceipt": {true, durable.WithoutReceipt(), 1}, "nothing": {false, nil, 1},
	} {
		scene("the compensation of code and a cleanup, with "+name, func(t *testing.T, p *program) {
			p.mux.HandleFunc("/undo/{name}", func(w http.ResponseWriter, r *http.Request) {
				if slices.Contains(p.entries(), r.PathValue("name")) {
					w.Header().Set("Assent-Barrier", "none")
				}
				_ = p.note("%s", r.PathValue("name"))
			})
			if c.hasDefaults {
				p.addDefaults()
			}
			p.start(func(f flow) error {
				f.CallOnRollback("notify", p.url+"/undo/cleanup", 1, c.option)
				return f.Step("debit", refuse, durable.CompensateAt(p.url+"/undo/refund", 1), c.option)
			})
			p.node.Skip(time.Hour)
			p.expectLedger(slices.Concat(slices.Repeat([]string{"refund"}, c.calls), slices.Repeat([]string{"cleanup"}, c.calls))...)
		})
	}

	scene("an item of a fan-out ends all or nothing", func(t *testing.T, p *program) {
		p.addDefaults()
		var attempts atomic.Int32
		item := durable.Define("item", func(f flow, _ int) (void, error) {
			check(f.Step("pay", p.does("pay"), durable.Pivot{UsesBarrier: true}))
			return void{}, f.Step("book", func(context.Context) error {
				if attempts.Add(1) == 1 {
					return io.EOF
				}
				return p.note("book")
			}, durable.NoCompensation{}, durable.Retry{MaxAttempts: 1})
		})
		w := define(func(f flow) error {
			_, err := durable.FanOut(f, "all", item, []int{1}, 1)
			return err
		})
		must(must(w.Start(t.Context(), p.deploy(w, item), p.gid, void{})).Result(t.Context()))
		p.expectLedger("pay", "book")
	})

	scene("ContinueAsNew stops an input that would be converted again", func(t *testing.T, p *program) {
		p.addDefaults()
		converted := durable.Define("converted", func(f flow, price cents) (void, error) {
			if err := f.Step("charge", func(context.Context) error { return p.note("%d", price) }, durable.NoCompensation{}); err != nil || price > 900 {
				return void{}, err
			}
			return void{}, f.ContinueAsNew(price)
		})
		normalized := durable.Define("normalized", func(f flow, n atLeastTen) (void, error) {
			if n > 10 {
				return void{}, f.ContinueAsNew(atLeastTen(3))
			}
			return void{}, nil
		})
		worker := p.deploy(converted, normalized)
		must(must(normalized.Start(t.Context(), worker, p.gid+"-normalized", 20)).Result(t.Context()))
		h := must(converted.Start(t.Context(), worker, p.gid, 9))
		p.await(h, "changes whenever it is read")
		p.expectLedger("900")
		check(h.Cancel(t.Context(), ""))
	})

	scene("Replay lists a workflow that is on the old path of a removed patch", func(t *testing.T, p *program) {
		p.addDefaults()
		wait := func(f flow) error {
			_, err := proceed.Wait(f)
			return err
		}
		p.await(p.start(wait), "proceed")
		removed := []durable.Definition{define(wait, durable.ChangedSteps("patch:discount"))}
		report := must(durable.Replay(t.Context(), p.client, durable.ReplayOptions{Workflows: removed, GIDs: []string{p.gid}}))
		if want := []durable.UnreachedPatch{{GID: p.gid, Workflow: "w", ID: "discount", IsUntaken: true}}; !slices.Equal(report.UnreachedPatches, want) {
			t.Fatalf("got %+v", report)
		}
	})
}
