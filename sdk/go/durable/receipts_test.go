package durable_test

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"slices"
	"sync/atomic"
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

func TestReceipts(t *testing.T) {
	scene := scenes(t)
	scene("a refusal without one is repeated", func(t *testing.T, p *program) {
		debit := p.behindEnvelope("debit", http.StatusConflict)
		h := p.start(func(f flow) error { return f.Call("debit", debit, nil, durable.NoCompensation{}) })
		p.node.Skip(time.Minute)
		p.await(h, string(durable.Succeeded))
		p.expectLedger("no debit", "debit")
	})

	for name, start := range map[string]func(*program, func(flow) error) *durable.Handle[void]{
		"with": (*program).start, "without": (*program).startUnmarked,
	} {
		for kind, effect := range map[string]durable.CallEffect{"a call": durable.NoCompensation{}, "a pivot": durable.Pivot{UsesBarrier: true}} {
			scene(kind+" that succeeds without one is sent once, "+name+" the mark", func(t *testing.T, p *program) {
				debit := p.behindEnvelope("debit", http.StatusOK)
				h := start(p, func(f flow) error {
					return f.Call("debit", debit, nil, effect, durable.Retry{InitialInterval: time.Millisecond, MaxAttempts: 3})
				})
				p.node.Skip(time.Hour)
				p.await(h, "without the required receipt")
				p.expectLedger("no debit")
			})
		}
	}

	scene("a read-only call is retried", func(t *testing.T, p *program) {
		quote := p.behindEnvelope("quote", http.StatusOK)
		h := p.start(func(f flow) error { return f.Call("quote", quote, nil, durable.ReadOnly{}, durable.RequireReceipt()) })
		p.node.Skip(time.Minute)
		p.await(h, string(durable.Succeeded))
		p.expectLedger("no quote", "quote")
	})

	scene("so is a call whose route has sent the empty receipt", func(t *testing.T, p *program) {
		p.mux.HandleFunc("/mail", func(w http.ResponseWriter, r *http.Request) {
			if _ = p.note("%s", r.URL.Query().Get("branch_id")); len(p.entries()) != 2 {
				w.Header().Set("Assent-Barrier", "none")
			}
		})
		h := p.start(func(f flow) error {
			check(f.Call("first", p.url+"/mail", nil, durable.NoCompensation{}))
			return f.Call("second", p.url+"/mail", nil, durable.NoCompensation{})
		})
		p.node.Skip(time.Minute)
		p.await(h, string(durable.Succeeded))
		p.expectLedger("first", "second", "second")
	})

	for name, c := range map[string]struct {
		option durable.ReceiptOption
		ledger []string
	}{
		"are parked":                {nil, []string{"no refund"}},
		"count with WithoutReceipt": {durable.WithoutReceipt(), []string{"no refund", "no cleanup"}},
	} {
		scene("the compensation of code and a cleanup "+name, func(t *testing.T, p *program) {
			refund, cleanup := p.behindEnvelope("refund", http.StatusOK), p.behindEnvelope("cleanup", http.StatusOK)
			p.start(func(f flow) error {
				f.CallOnRollback("notify", cleanup, 1, c.option)
				return f.Step("debit", refuse, durable.CompensateAt(refund, 1), c.option)
			})
			p.node.Skip(time.Hour)
			p.expectLedger(c.ledger...)
		})
	}

	scene("a workflow without the mark waits until the upgrade is finalized", func(t *testing.T, p *program) {
		var isFinalized atomic.Bool
		proxy := httputil.NewSingleHostReverseProxy(must(url.Parse(p.node.URL)))
		proxy.ModifyResponse = func(r *http.Response) error {
			body := must(io.ReadAll(r.Body))
			if !isFinalized.Load() {
				body = regexp.MustCompile(`"cluster_version":\d\d`).ReplaceAll(body, []byte(`"cluster_version":19`))
			}
			r.Body = io.NopCloser(bytes.NewReader(body))
			return nil
		}
		server := httptest.NewServer(proxy)
		defer server.Close()
		p.client = must(durable.NewClient(assent.Options{Endpoints: []string{server.URL}, Logger: slog.New(slog.DiscardHandler)}))
		h := p.startUnmarked(func(f flow) error { return f.Step("pay", p.does("pay"), durable.NoCompensation{}) })
		p.await(h, "assent upgrade finalize")
		p.expectLedger()
		isFinalized.Store(true)
		p.node.Skip(time.Hour)
		p.await(h, string(durable.Succeeded))
		p.expectLedger("pay")
	})
}
