package durable_test

import (
	"context"
	"net/http"
	"slices"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/durable"
)

// behindEnvelope serves a handler whose first call is answered by an error handler, with this status.
func (p *program) behindEnvelope(name string, status int) string {
	handler := durable.VoidHandler(durable.Unsigned{}, func(context.Context, void) error { return p.note("%s", name) })
	p.mux.HandleFunc("/"+name, func(w http.ResponseWriter, r *http.Request) {
		if slices.Contains(p.entries(), "no "+name) {
			handler.ServeHTTP(w, r)
			return
		}
		_ = p.note("no %s", name)
		w.WriteHeader(status)
	})
	return p.url + "/" + name
}

func TestRequireReceipt(t *testing.T) {
	scene := scenes(t)
	for _, status := range []int{http.StatusOK, http.StatusConflict} {
		scene("a call and its compensation are repeated after "+http.StatusText(status), func(t *testing.T, p *program) {
			debit, refund := p.behindEnvelope("debit", status), p.behindEnvelope("refund", http.StatusOK)
			h := p.start(func(f flow) error {
				if err := f.Call("debit", debit, nil, durable.Compensation{URL: refund}, durable.RequireReceipt()); err != nil {
					return err
				}
				return assent.Fail("withdrawn")
			})
			p.node.Skip(time.Minute)
			p.await(h, string(durable.Failed))
			p.expectLedger("no debit", "debit", "no refund", "refund")
		})
	}
}
