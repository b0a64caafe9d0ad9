package providers

import (
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/assenttest"
	"assent.example/assent/durable"
)

// A shop runs one workflow against a provider that has a response for each path.
type shop struct {
	t         *testing.T
	node      *assenttest.Node
	client    *assent.Client
	handle    *durable.Handle[durable.Void]
	callbacks atomic.Int32
	mu        sync.Mutex
	posts     []string
}

func startShop(t *testing.T, responses map[string]string, run func(flow *durable.Flow, url string) error) *shop {
	s, mux := &shop{t: t, node: assenttest.Start(t)}, http.NewServeMux()
	s.client = s.node.NewClient(assent.Options{Logger: slog.New(slog.DiscardHandler)})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		s.mu.Lock()
		defer s.mu.Unlock()
		if r.Method == http.MethodPost {
			s.posts = append(s.posts, r.URL.Path)
		}
		io.WriteString(w, responses[r.URL.Path])
	})
	order := durable.Define("order", func(flow *durable.Flow, none durable.Void) (durable.Void, error) { return none, run(flow, server.URL) })
	worker := must(durable.NewWorker(s.client, durable.WorkerOptions{
		Callback: server.URL + "/resume", Workflows: []durable.Definition{order}, Verifier: durable.Unsigned{}, SkipProbe: true,
	}))
	t.Cleanup(func() { worker.Close() })
	mux.HandleFunc("/resume", func(w http.ResponseWriter, r *http.Request) {
		s.callbacks.Add(1)
		worker.ServeHTTP(w, r)
	})
	s.handle = must(order.Start(t.Context(), worker, "order", durable.Void{}))
	return s
}

func (s *shop) expect(after time.Duration, state durable.State, posts ...string) durable.Status {
	s.t.Helper()
	s.node.Skip(after)
	status := must(s.handle.Status(s.t.Context()))
	s.mu.Lock()
	defer s.mu.Unlock()
	if status.State != state || !slices.Equal(s.posts, posts) {
		s.t.Fatalf("it is %+v after %q, want %s after %q", status, s.posts, state, posts)
	}
	return status
}

func (s *shop) forward(rules assent.WebhookRules, content any) {
	r := assenttest.WebhookSigner{Rules: rules, Secret: hexSecret}.Request(s.t, content)
	must(0, s.client.ForwardWebhook(s.t.Context(), rules, r, optionsOf(hexSecret)))
}

var debit = anyResult{"amount": 900, "currency": "eur"}

func TestAPendingPaymentIsNeitherASuccessNorSentAgain(t *testing.T) {
	const processing = `{"id":"pi_1","status":"processing"}`
	s := startShop(t, map[string]string{"/v1/payment_intents": processing, "/v1/payment_intents/pi_1": processing}, func(flow *durable.Flow, url string) error {
		intent, err := Stripe.At(url).PaymentIntent(debit).Call(flow, "pay", durable.Retry{MaxAttempts: 1})
		if err == nil && intent != (Resource{"pi_1", "succeeded"}) {
			return assent.Fail("got %v", intent)
		}
		return err
	})
	// That is past the key's lifetime.
	status := s.expect(26*time.Hour, durable.Running, "/v1/payment_intents")
	if len(status.Pending) != 1 || status.Pending[0].Kind != "provider" || status.Error != "" || s.callbacks.Load() > 1 {
		t.Fatalf("it is %+v after %d callbacks", status, s.callbacks.Load())
	}
	s.forward(Stripe.Webhooks(), anyResult{"type": "payment_intent.succeeded", "data": anyResult{"object": anyResult{"id": "pi_1"}}})
	s.expect(0, durable.Succeeded, "/v1/payment_intents")
}

func TestARejectedRefundKeepsTheRollbackOpen(t *testing.T) {
	s := startShop(t, map[string]string{
		"/v1/payment_intents": `{"id":"pi_1","status":"succeeded"}`, "/v1/refunds": `{"id":"re_1","status":"failed"}`,
	}, func(flow *durable.Flow, url string) error {
		_, err := Stripe.At(url).PaymentIntent(debit).Call(flow, "pay")
		return errors.Join(err, assent.Fail("sold out"))
	})
	s.expect(48*time.Hour, durable.RollingBack, "/v1/payment_intents", "/v1/refunds")
}

func TestARollbackWaitsForAdyensWebhook(t *testing.T) {
	s := startShop(t, map[string]string{
		"/v72/payments": `{"pspReference":"P1","resultCode":"Authorised"}`, "/v72/payments/P1/reversals": `{"pspReference":"P2","status":"received"}`,
	}, func(flow *durable.Flow, url string) error {
		payment := anyResult{"amount": 1, "merchantAccount": "Shop", "paymentMethod": "card", "reference": "1", "returnUrl": url}
		_, err := Adyen.At(url).Payment(payment).Call(flow, "pay")
		return errors.Join(err, assent.Fail("sold out"))
	})
	s.expect(time.Hour, durable.RollingBack, "/v72/payments", "/v72/payments/P1/reversals")
	s.forward(Adyen.Webhooks(), adyenEvents("CANCEL_OR_REFUND", true, "P2"))
	s.expect(0, durable.Failed, "/v72/payments", "/v72/payments/P1/reversals")
}
