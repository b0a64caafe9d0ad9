package durable_test

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/durable"
)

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
		body   string
		option durable.CallOption
		ledger []string
	}{
		"is retried if it is invalid":      {gateways, durable.SuccessAny2xx(), []string{"pay", "pay", "book po_1"}},
		"is retried if it does not decode": {"upstream timed out", durable.SuccessAny2xx(), []string{"pay", "pay", "book po_1"}},
		"is retried if it is empty":        {"", durable.SuccessAny2xx(), []string{"pay", "pay", "book po_1"}},
		"is a success by its Outcome": {
			`{"state":"paid"}`, durable.Outcome(assent.OutcomeField{Path: "/state", Success: []any{"paid"}}), []string{"pay"},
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

func TestEndingsAndInputs(t *testing.T) {
	scene := scenes(t)
	scene("an item of a fan-out ends all or nothing", func(t *testing.T, p *program) {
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
		h := must(durable.Declare[int, void]("converted").Start(t.Context(), durable.Remote(p.client), p.gid, 9, durable.Callback(p.url+"/callback")))
		p.await(h, "changes whenever it is read")
		p.expectLedger("900")
		check(h.Cancel(t.Context(), ""))
	})

	scene("ContinueAsNew makes a workflow that began without the mark all or nothing", func(t *testing.T, p *program) {
		var attempts atomic.Int32
		h := p.startUnmarked(func(f flow) error {
			check(f.Step("pay", p.does("pay"), durable.Pivot{UsesBarrier: true}))
			check(f.Step("book", func(ctx context.Context) error {
				if attempts.Add(1) == 2 {
					return io.EOF
				}
				return p.note("book")
			}, durable.NoCompensation{}, durable.Retry{MaxAttempts: 1}))
			if len(p.entries()) == 2 {
				return f.ContinueAsNew(void{})
			}
			return nil
		})
		p.node.Skip(time.Minute)
		must(h.Result(t.Context()))
		p.expectLedger("pay", "book", "pay", "book")
	})
}
