package workflowtest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/durable"
)

type paidCharge struct{ ID, Status string }

func (c paidCharge) Validate() error {
	if c.Status != "paid" {
		return errors.New("the charge is not paid")
	}
	return nil
}

var hasExpired atomic.Bool

// An offer is valid only for a while.
type offer struct{ Cents int }

func (offer) Validate() error {
	if hasExpired.Load() {
		return errors.New("it has expired")
	}
	return nil
}

type opaque struct{ cents int64 }

// serve notes the body of each call.
func (p *program) serve() string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Assent-Barrier", "none")
		body, _ := io.ReadAll(r.Body)
		_ = p.note(string(body))(r.Context())
	}))
	p.t.Cleanup(server.Close)
	return server.URL
}

func (p *program) awaitSuspension(h *durable.Handle[void]) {
	p.t.Helper()
	eventually(p.t, func() bool {
		status, err := h.Status(p.t.Context())
		must(p.t, err)
		return strings.Contains(status.WaitingFor, "signal")
	})
}

var proceed = durable.NewSignal[void]("proceed")

func chargeAndWait[T any](p *program, charge T) *durable.Workflow[void, void] {
	return define(func(f flow) error {
		_, err := durable.Step(f, "charge", func(context.Context) (T, error) { return charge, nil },
			durable.Compensate(func(ctx context.Context, c *T) error { return p.note(fmt.Sprint("refund ", *c))(ctx) }))
		if err == nil {
			_, err = proceed.Wait(f)
		}
		return err
	})
}

func TestValidate(t *testing.T) {
	scene := scenes(t)
	scene("an invalid result of a listed step stops, and can be refunded", func(t *testing.T, p *program) {
		h := p.start(func(f flow) error {
			_, err := durable.Step(f, "charge", func(context.Context) (paidCharge, error) { return paidCharge{"ch_1", "open"}, nil },
				durable.Compensate(func(ctx context.Context, c *paidCharge) error { return p.note("void " + c.ID)(ctx) }))
			return errors.Join(err, p.pay(f, "ship"))
		}, durable.ChangedSteps("charge"))
		p.expectStop(h, "the charge is not paid")
		p.node.Skip(time.Minute)
		must(t, h.Cancel(t.Context(), "stuck"))
		_ = awaitFailure(t, h)
		p.expectLedger("void ch_1")
	})

	for name, end := range map[string]func(*program, *durable.Handle[void]) error{
		"a refusal":      func(p *program, h *durable.Handle[void]) error { return proceed.Send(p.t.Context(), h, void{}) },
		"a cancellation": func(p *program, h *durable.Handle[void]) error { return h.Cancel(p.t.Context(), "") },
	} {
		scene("values that have expired since do not block "+name, func(t *testing.T, p *program) {
			defer hasExpired.Store(false)
			counter := durable.NewSignal[offer]("counter")
			w := durable.Define("w", func(f flow, in offer) (void, error) {
				signalled, _ := counter.Wait(f)
				quoted, _ := durable.Step(f, "quote", func(context.Context) (offer, error) { return offer{3}, nil }, durable.NoCompensation{})
				_ = p.pay(f, fmt.Sprint("charge", in.Cents+signalled.Cents+quoted.Cents))
				_, _ = proceed.Wait(f)
				return void{}, assent.Fail("not confirmed")
			})
			h, err := w.Start(t.Context(), p.deploy(w), p.gid(), offer{100})
			must(t, errors.Join(err, counter.Send(t.Context(), h, offer{20})))
			p.node.Skip(time.Second)
			p.deploy(w)
			hasExpired.Store(true)
			must(t, end(p, h))
			_ = awaitFailure(t, h)
			p.expectLedger("charge123", "undo charge123")
		})
	}

	scene("it still keeps a renamed field from being refunded as zero", func(t *testing.T, p *program) {
		before := chargeAndWait(p, struct{ ID, State string }{"ch_1", "paid"})
		h, err := before.Start(t.Context(), p.deploy(before), p.gid(), void{})
		must(t, err)
		p.awaitSuspension(h)
		p.deploy(chargeAndWait(p, paidCharge{}))
		must(t, h.Cancel(t.Context(), ""))
		eventually(t, func() bool {
			status, err := h.Status(t.Context())
			return err == nil && strings.Contains(status.Error, `on record with the field "State"`)
		})
		p.deploy(before)
		p.node.Skip(time.Minute)
		p.expectLedger("refund {ch_1 paid}")
	})
}

func TestNoValueChangesSilently(t *testing.T) {
	scene := scenes(t)
	scene("an id in a map keeps its digits, and other numbers stay float64", func(t *testing.T, p *program) {
		url := p.serve()
		w := durable.Define("w", func(f flow, in map[string]any) (float64, error) {
			return in["cents"].(float64), f.Call("credit", url, in, durable.NoCompensation{})
		})
		h, err := w.Start(t.Context(), p.deploy(w), p.gid(), map[string]any{"account": int64(1873456789012345671), "cents": 5})
		must(t, err)
		if cents, err := resultOf(t, h); cents != 5 {
			t.Fatal(cents, err)
		}
		p.expectLedger(`{"account":1873456789012345671,"cents":5}`)
	})

	for name, take := range map[string]func(*program, flow) error{
		"a result": func(p *program, f flow) error {
			_, err := durable.Step(f, "price", func(ctx context.Context) (opaque, error) { return opaque{4900}, nil }, durable.NoCompensation{})
			return err
		},
		"a payload": func(p *program, f flow) error {
			return f.Call("charge", p.url, &opaque{4900}, durable.NoCompensation{})
		},
	} {
		scene(name+" without exported fields stops the workflow", func(t *testing.T, p *program) {
			p.expectStop(p.start(func(f flow) error { return errors.Join(p.pay(f, "first"), take(p, f)) }), "opaque has no exported fields")
			p.expectLedger("first")
		})
	}

	scene("a part without exported fields is left out", func(t *testing.T, p *program) {
		url := p.serve()
		expectSuccess(t, p.start(func(f flow) error { return f.Call("charge", url, struct{ Unused opaque }{}, durable.NoCompensation{}) }))
		p.expectLedger(`{"Unused":{}}`)
	})

	scene("Replay reports a renamed field, and a worker stops at it", func(t *testing.T, p *program) {
		before, after := chargeAndWait(p, struct{ Amount int }{4900}), chargeAndWait(p, struct{ Cents int }{4900})
		h, err := before.Start(t.Context(), p.deploy(before), p.gid(), void{})
		must(t, err)
		p.awaitSuspension(h)
		for w, want := range map[durable.Definition]int{before: 0, after: 1} {
			report, err := durable.Replay(t.Context(), p.client, durable.ReplayOptions{Workflows: []durable.Definition{w}, GIDs: []string{p.gid()}})
			if err != nil || len(report.Findings) != want || (want > 0 && !strings.Contains(report.Findings[0].Err.Error(), `field "Amount"`)) {
				t.Fatalf("got %+v, %v", report, err)
			}
		}
		p.deploy(after)
		must(t, proceed.Send(t.Context(), h, void{}))
		p.expectStop(h, `field "Amount"`)
	})

	for name, data := range map[string]string{"a number": `10.50`, "numbered keys": `{"9":1,"10":2}`} {
		scene("a signal with "+name+" is the same live and in a replay", func(t *testing.T, p *program) {
			paid, charge := durable.NewSignal[json.RawMessage]("paid"), newGate()
			var seen atomic.Value
			h := p.start(func(f flow) error {
				webhook := paid.WaitAsync(f)
				_ = f.Step("charge", charge.pass, durable.NoCompensation{})
				amount, err := webhook.Get()
				if first := seen.Swap(string(amount)); first != nil && first != string(amount) {
					return assent.Fail("%s has become %s", first, amount)
				}
				f.Sleep("pause", time.Hour)
				return err
			})
			<-charge.entered
			must(t, paid.Send(t.Context(), h, json.RawMessage(data)))
			close(charge.opened)
			eventually(t, func() bool { return seen.Load() != nil })
			p.node.Skip(2 * time.Hour)
			expectSuccess(t, h)
		})
	}
}

func TestASignalThatWasTakenAndNeverReadIsReported(t *testing.T) {
	scene := scenes(t)
	for name, reads := range map[string]bool{"unread": false, "read": true} {
		scene(name, func(t *testing.T, p *program) {
			late := durable.NewSignal[int]("late")
			h := p.start(func(f flow) error {
				wait := late.WaitAsync(f, durable.Timeout(day))
				durable.Select(f, wait, f.Timer("soon", time.Minute))
				f.Sleep("pause", time.Hour)
				if reads {
					_, _ = wait.Get()
				}
				return nil
			})
			p.node.Skip(2 * time.Minute)
			must(t, late.Send(t.Context(), h, 1))
			p.node.Skip(2 * time.Hour)
			expectSuccess(t, h)
			status, err := h.Status(t.Context())
			if want := map[bool]string{false: "[{late 1 0}]", true: "[]"}[reads]; err != nil || fmt.Sprint(status.UntakenSignals) != want {
				t.Fatalf("got %+v, %v", status, err)
			}
		})
	}
}
