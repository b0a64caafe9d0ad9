package workflowtest

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/durable"
)

func TestABarrierSkipsNoStepAfterContinueAsNew(t *testing.T) {
	scenes(t)("three runs", func(t *testing.T, p *program) {
		var barrier sync.Map
		once := func(ctx context.Context, branchID, entry string) error {
			if _, isRepeat := barrier.LoadOrStore(branchID, true); isRepeat {
				return nil
			}
			return p.note(entry)(ctx)
		}
		bank := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_ = once(r.Context(), r.URL.Query().Get("branch_id"), "charge")
			w.Header().Set("Assent-Barrier", "none")
			io.WriteString(w, "{}")
		}))
		defer bank.Close()
		w := durable.Define("w", func(f flow, month int) (void, error) {
			if err := f.Call("charge", bank.URL, month, durable.NoCompensation{}); err != nil {
				return void{}, err
			}
			err := f.Step("book", func(ctx context.Context) error {
				branch, _ := assent.BranchFrom(ctx)
				return once(ctx, branch.BranchID, "book")
			}, durable.NoCompensation{})
			if err != nil || month == 3 {
				return void{}, err
			}
			return void{}, f.ContinueAsNew(month + 1)
		})
		h, err := w.Start(t.Context(), p.deploy(w), p.gid(), 1)
		must(t, err)
		expectSuccess(t, h)
		p.expectLedger("charge", "book", "charge", "book", "charge", "book")
	})
}

func TestAChargeWhoseResponseIsLostIsRefunded(t *testing.T) {
	scene := scenes(t)
	for name, beforeHangUp := range map[string]func(http.ResponseWriter){
		"no response": func(http.ResponseWriter) {},
		"half a response": func(w http.ResponseWriter) {
			io.WriteString(w, "{")
			w.(http.Flusher).Flush()
		},
	} {
		scene(name, func(t *testing.T, p *program) {
			var isCharged, isRefunded atomic.Bool
			provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path == "/refund" {
					isRefunded.Store(true)
				} else if !isCharged.Swap(true) {
					beforeHangUp(w)
					panic(http.ErrAbortHandler)
				}
				io.WriteString(w, "{}")
			}))
			defer provider.Close()
			h := p.start(func(f flow) error {
				refund := durable.Compensation{URL: provider.URL + "/refund", SuccessAny2xx: true}
				return f.Call("charge", provider.URL+"/charge", 100, refund, durable.Idempotency{}, durable.SuccessAny2xx(), durable.Retry{MaxAttempts: 1})
			})
			p.node.Skip(time.Hour)
			expectFailure(t, h, durable.KindExhausted)
			if !isCharged.Load() || !isRefunded.Load() {
				t.Fatalf("charged: %t, refunded: %t, want both", isCharged.Load(), isRefunded.Load())
			}
		})
	}
}
