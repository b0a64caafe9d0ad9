package providers

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/assenttest"
	"assent.example/assent/durable"
)

// A scene is described in test/cluster/integration/access/presets.test.ts, which plays the same.
type scene struct {
	What, Provider, End string
	IsRolledBack        bool
	Steps               []struct {
		Operation, ID, IDOfFirst   string
		Payload, CompensatePayload any
		RefusedBy                  []assent.Refusal
		Pivot, AcceptPending       bool
	}
	Calls []call
}

type call struct {
	Path     string
	Body     map[string]any
	Status   int
	Response json.RawMessage
}

type anyResult = map[string]any

// steps yields the steps through the public methods. idOf gives an id from the first step's response.
func (s scene) steps(base string, idOf func(path string) string, take func(string, Step[anyResult]) error) error {
	for _, given := range s.Steps {
		id, p := given.ID, given.Payload
		if given.IDOfFirst != "" {
			id = idOf(given.IDOfFirst)
		}
		stripe, adyen, paypal, square := Stripe.At(base), Adyen.At(base), PayPal.At(base), Square.At(base)
		step := map[string]Step[anyResult]{
			"stripe.paymentIntent": As[anyResult](stripe.PaymentIntent(p)), "stripe.authorize": As[anyResult](stripe.Authorize(p)),
			"stripe.capture": As[anyResult](stripe.Capture(id, p)), "stripe.refund": As[anyResult](stripe.Refund(p)),
			"stripe.transfer": As[anyResult](stripe.Transfer(p)), "adyen.payment": As[anyResult](adyen.Payment(p)),
			"adyen.capture": As[anyResult](adyen.Capture(id, p)), "adyen.refund": As[anyResult](adyen.Refund(id, p)),
			"paypal.captureOrder": As[anyResult](paypal.CaptureOrder(id, p)), "paypal.refund": As[anyResult](paypal.Refund(id, p)),
			"square.payment": As[anyResult](square.Payment(p)), "square.refund": As[anyResult](square.Refund(p)),
		}[s.Provider+"."+given.Operation].CompensatePayload(given.CompensatePayload).Refusals(given.RefusedBy...)
		if given.Pivot {
			step = step.Pivot()
		}
		if given.AcceptPending {
			step = step.AcceptPending()
		}
		if given.IDOfFirst != "" && id == "" {
			step = step.Input("id", assent.Input{Step: s.Steps[0].Operation, Path: given.IDOfFirst})
		}
		if err := take(given.Operation, step); err != nil {
			return err
		}
	}
	return nil
}

func (s scene) run(base string, take func(string, Step[anyResult]) (anyResult, error)) error {
	var results []anyResult
	idOf := func(path string) string { return results[0][path[1:]].(string) }
	err := s.steps(base, idOf, func(name string, step Step[anyResult]) error {
		result, err := take(name, step)
		results = append(results, result)
		return err
	})
	if err == nil && s.IsRolledBack {
		return assent.Fail("sold out")
	}
	return err
}

// provider returns its URL, and a function that lists the calls which it got.
func (s scene) provider(t *testing.T) (string, func() []call) {
	var mu sync.Mutex
	var got []call
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/sold-out" {
			w.WriteHeader(http.StatusConflict)
			return
		}
		text, _ := io.ReadAll(r.Body)
		key, body := r.Header.Get("Idempotency-Key"), map[string]any{}
		if s.Provider == "paypal" && r.Header.Get("Prefer") == "return=representation" {
			key = r.Header.Get("PayPal-Request-Id")
		}
		isRead := r.Method == http.MethodGet
		if len(key) != 36 && !isRead {
			t.Errorf("%s: %s has the key %q", s.What, r.URL.Path, key)
		}
		if s.Provider == "stripe" || isRead {
			form, _ := url.ParseQuery(string(text))
			for name := range form {
				body[name] = form.Get(name)
			}
		} else if err := json.Unmarshal([]byte(strings.Replace(string(text), key, "KEY", 1)), &body); err != nil {
			t.Errorf("%s: %v", s.What, err)
		}
		mu.Lock()
		defer mu.Unlock()
		got = append(got, call{Path: r.URL.Path, Body: body})
		due := s.Calls[min(len(got), len(s.Calls))-1]
		w.WriteHeader(due.Status)
		w.Write(due.Response)
	}))
	t.Cleanup(server.Close)
	return server.URL, func() []call {
		mu.Lock()
		defer mu.Unlock()
		return got
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// refusalsCheck fails the test for a 5xx in refused_by, which belongs into refused_by_5xx. In that field's text the quotes
// are escaped.
type refusalsCheck struct{ t *testing.T }

func (o refusalsCheck) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.GetBody != nil && strings.Contains(string(must(io.ReadAll(must(r.GetBody())))), `"status":500,"values"`) {
		o.t.Errorf("%s has a 5xx in refused_by", r.URL.Path)
	}
	return http.DefaultTransport.RoundTrip(r)
}

func TestScenes(t *testing.T) {
	var scenes []scene
	must(0, json.Unmarshal(must(os.ReadFile("testdata/scenes.json")), &scenes))
	client := assenttest.Start(t).NewClient(assent.Options{Logger: slog.New(slog.DiscardHandler), HTTPClient: &http.Client{Transport: refusalsCheck{t}}})
	type input struct {
		Scene int
		Base  string
	}
	current := durable.Define("current", func(flow *durable.Flow, in input) (durable.Void, error) {
		return durable.Void{}, scenes[in.Scene].run(in.Base, func(name string, step Step[anyResult]) (anyResult, error) {
			return step.Call(flow, name)
		})
	}, durable.RetryInterval(time.Second))
	mux := http.NewServeMux()
	program := httptest.NewServer(mux)
	defer program.Close()
	currentWorker := must(durable.NewWorker(client, durable.WorkerOptions{
		Callback: program.URL + "/current", Workflows: []durable.Definition{current}, Verifier: durable.Unsigned{}, SkipProbe: true,
	}))
	defer currentWorker.Close()
	mux.Handle("/current", currentWorker)

	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	var checks []func()
	for at, s := range scenes {
		for _, pattern := range []string{"current", "saga"} {
			base, calls := s.provider(t)
			gid := fmt.Sprint(pattern, at)
			switch pattern {
			case "current":
				must(current.Start(ctx, currentWorker, gid, input{at, base}))
			default:
				must(0, client.SubmitSaga(ctx, gid, s.saga(base)))
			}
			checks = append(checks, func() { s.check(ctx, t, client, gid, calls) })
		}
	}
	for _, check := range checks {
		check()
	}
}

func (s scene) saga(base string) assent.Saga {
	saga := assent.Saga{Options: assent.TxOptions{RetryInterval: time.Second}}
	must(0, s.steps(base, func(string) string { return "" }, func(name string, step Step[anyResult]) error {
		saga.Steps = append(saga.Steps, step.Saga(name))
		return nil
	}))
	if s.IsRolledBack {
		saga.Steps = append(saga.Steps, assent.SagaStep{Action: base + "/sold-out", RequireReceipt: new(bool), Compensate: assent.NoCall, Payload: struct{}{}})
	}
	return saga
}

func (s scene) check(ctx context.Context, t *testing.T, client *assent.Client, gid string, calls func() []call) {
	end := ""
	for poll := time.Tick(20 * time.Millisecond); end == ""; <-poll {
		isRepeated := len(calls()) > len(s.Calls)
		if status := must(client.Query(ctx, gid)).Status; status == assent.StatusSucceeded || status == assent.StatusFailed {
			end = string(status)
		} else if isRepeated {
			end = "open"
		}
	}
	got := calls()
	isRight := end == s.End && (end == "open" || len(got) == len(s.Calls))
	for at, one := range got {
		due := s.Calls[min(at, len(s.Calls)-1)]
		isRight = isRight && one.Path == due.Path && (due.Body == nil || reflect.DeepEqual(one.Body, due.Body))
	}
	if !isRight {
		t.Errorf("%s (%s: %s) is %s after %v", gid, s.Provider, s.What, end, got)
	}
}

func TestAMistakeIsReportedBeforeAnythingIsSent(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { t.Errorf("got %s", r.URL) }))
	defer server.Close()
	client := must(durable.NewClient(assent.Options{Endpoints: []string{server.URL}}))
	for want, step := range map[string]Step[Resource]{
		"needs currency":               Stripe.PaymentIntent(map[string]any{"amount": 1}),
		"cannot change capture_method": Stripe.PaymentIntent(map[string]any{"amount": 1, "currency": "eur", "capture_method": "manual"}),
		"a struct or a map":            Stripe.Refund("pi_1"),
		"the id must be":               Stripe.Capture("", nil),
		"the id is given twice":        Stripe.Capture("pi_1", nil).Input("id", assent.Input{Step: "a"}),
		"cannot have payment_intent":   Stripe.Capture("pi_1", nil).CompensatePayload(map[string]any{"payment_intent": "x"}),
		"takes no CompensatePayload":   Stripe.Capture("pi_1", nil).Pivot().CompensatePayload(map[string]any{}),
		"the base URL":                 Stripe.At("").Capture("pi_1", nil),
	} {
		err := client.SubmitSaga(t.Context(), "g", assent.Saga{Steps: []assent.SagaStep{step.Saga("pay")}})
		if !errors.Is(err, assent.ErrUsage) || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q, got %v", want, err)
		}
	}
}
