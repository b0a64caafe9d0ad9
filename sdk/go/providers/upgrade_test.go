package providers

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/assenttest"
	"assent.example/assent/durable"
)

func TestAStepInFlightKeepsItsRequestThroughAnUpgrade(t *testing.T) {
	client := assenttest.Start(t).NewClient(assent.Options{Logger: slog.New(slog.DiscardHandler)})
	mux := http.NewServeMux()
	server := httptest.NewServer(mux)
	defer server.Close()
	var first atomic.Value
	var isUpgraded atomic.Bool
	mux.HandleFunc("/v1/payment_intents", func(w http.ResponseWriter, r *http.Request) {
		got := fmt.Sprint(string(must(io.ReadAll(r.Body))), r.Header["Idempotency-Key"], r.Header["Stripe-Version"])
		if !first.CompareAndSwap(nil, got) && first.Load() != got {
			t.Errorf("%s was repeated as %s", first.Load(), got)
		}
		if !isUpgraded.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		io.WriteString(w, `{"id":"pi_1","status":"succeeded"}`)
	})
	order := durable.Define("order", func(flow *durable.Flow, _ durable.Void) (Resource, error) {
		if first.Load() != nil {
			isUpgraded.Store(true)
			return Stripe.At(server.URL).PaymentIntent(map[string]any{"amount": 900, "currency": "eur"}).Pivot().Call(flow, "pay")
		}
		// The request of 1.0.0-rc.2.
		return durable.Call[Resource](flow, "pay", server.URL+"/v1/payment_intents", map[string]any{
			"amount": 900, "currency": "eur", "confirm": true, "error_on_requires_action": true, "capture_method": "automatic",
			"automatic_payment_methods": map[string]any{"enabled": true, "allow_redirects": "never"},
		}, durable.Pivot{}, durable.CallIdempotency{}, durable.SuccessAny2xx(), durable.Form())
	}, durable.RetryInterval(time.Second))
	worker := must(durable.NewWorker(client, durable.WorkerOptions{
		Callback: server.URL + "/resume", Workflows: []durable.Definition{order}, Verifier: durable.Unsigned{}, SkipProbe: true,
	}))
	defer worker.Close()
	mux.Handle("/resume", worker)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if intent, err := must(order.Start(ctx, worker, "order", durable.Void{})).Result(ctx); intent.ID != "pi_1" {
		t.Fatalf("got %v, %v", intent, err)
	}
}
