package durable_test

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/durable"
)

func TestTheCallsOfAProvider(t *testing.T) {
	scene := scenes(t)
	respond := func(p *program, path, body string) {
		p.mux.HandleFunc(path, func(w http.ResponseWriter, _ *http.Request) {
			_ = p.note("%s", path)
			_, _ = io.WriteString(w, body)
		})
	}

	scene("are not sent without an outcome", func(t *testing.T, p *program) {
		respond(p, "/pay", "{}")
		for want, run := range map[string]func(flow) error{
			"SuccessAny2xx()": func(f flow) error { return f.Call("pay", p.url+"/pay", nil, durable.Pivot{}, durable.Idempotency{}) },
			"Compensation.Outcome": func(f flow) error {
				return f.Call("pay", p.url+"/pay", nil, durable.Compensation{URL: p.url + "/refund"}, durable.Idempotency{}, durable.SuccessAny2xx())
			},
		} {
			w := define(run)
			if _, err := w.Start(t.Context(), p.deploy(w), p.gid, void{}); !errors.Is(err, assent.ErrUsage) || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %q", err, want)
			}
		}
		p.expectLedger()
	})

	// Any 2xx is left off the wire, so its record is that of the releases which needed no outcome.
	scene("replay without one, but a deploy cannot add a refund that lacks it", func(t *testing.T, p *program) {
		respond(p, "/pay", "{}")
		respond(p, "/refund", "{}")
		pay := func(effect durable.CallEffect, outcome durable.CallOption) func(flow) error {
			return func(f flow) error {
				if err := f.Call("pay", p.url+"/pay", nil, effect, durable.Idempotency{}, outcome); err != nil {
					return err
				}
				f.Sleep("wait", 24*time.Hour)
				return assent.Fail("sold out")
			}
		}
		h := p.start(pay(durable.NoCompensation{}, durable.SuccessAny2xx()))
		p.node.Skip(time.Hour)
		p.deploy(define(pay(durable.Compensation{URL: p.url + "/refund"}, nil)))
		p.node.Skip(24 * time.Hour)
		p.await(h, "Compensation.Outcome")
		p.deploy(define(pay(durable.Compensation{URL: p.url + "/refund", SuccessAny2xx: true}, nil)))
		p.node.Skip(2 * time.Hour)
		p.await(h, "failed")
		p.expectLedger("/pay", "/refund")
	})

	scene("have the step's timeout, also in a compensation", func(t *testing.T, p *program) {
		respond(p, "/pay", "{}")
		waited := make(chan time.Duration, 1)
		p.mux.HandleFunc("/refund", func(w http.ResponseWriter, r *http.Request) {
			started := time.Now()
			_, _ = io.Copy(io.Discard, r.Body)
			if len(p.entries()) == 1 {
				_ = p.note("held")
				<-r.Context().Done()
				waited <- time.Since(started)
			}
		})
		p.start(func(f flow) error {
			refund := durable.Compensation{URL: p.url + "/refund", SuccessAny2xx: true}
			err := f.Call("pay", p.url+"/pay", nil, refund, durable.Idempotency{}, durable.SuccessAny2xx(), durable.Timeout(4*time.Second))
			return errors.Join(err, assent.Fail("sold out"))
		})
		// The cluster's own timeout is 3 seconds, and the client's is 10.
		if took := <-waited; took < 3500*time.Millisecond || took > 9*time.Second {
			t.Fatalf("the cluster waited %v", took)
		}
	})
}
