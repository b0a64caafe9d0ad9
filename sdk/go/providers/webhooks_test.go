package providers

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"assent.example/assent"
	"assent.example/assent/assenttest"
	"assent.example/assent/durable"
)

const hexSecret = "44782def547aaa06c910c43932b1eb0c71fc68d9d0c057550c48ec2acf6ba056"

func optionsOf(secrets ...string) assent.WebhookOptions {
	options := assent.WebhookOptions{URL: "https://application.test/webhooks"}
	for _, secret := range secrets {
		options.Secrets = append(options.Secrets, assent.SecretText(secret))
	}
	return options
}

func adyenEvents(code string, isSuccess bool, ids ...string) any {
	var items []any
	for _, id := range ids {
		items = append(items, anyResult{"NotificationRequestItem": anyResult{"pspReference": id, "eventCode": code, "success": fmt.Sprint(isSuccess)}})
	}
	return anyResult{"notificationItems": items}
}

func withBody(r *http.Request, change func(string) string) *http.Request {
	r.Body = io.NopCloser(strings.NewReader(change(string(must(io.ReadAll(r.Body))))))
	return r
}

// A recorder plays the cluster and PayPal's certificates, and keeps what it is asked.
type recorder struct {
	url    string
	client *assent.Client
	mu     sync.Mutex
	got    []string
}

func newRecorder(t *testing.T) *recorder {
	rec := &recorder{}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		rec.mu.Lock()
		defer rec.mu.Unlock()
		switch r.URL.Path {
		case "/v1/notifications/certs/test-kit":
			assenttest.ServeCertificate(w, r)
		case "/v1/notifications/certs/moved":
			http.Redirect(w, r, "test-kit", http.StatusFound)
		default:
			rec.got = append(rec.got, r.URL.Path+" "+string(must(io.ReadAll(r.Body))))
			io.WriteString(w, `{"dtm_result":"SUCCESS"}`)
		}
	}))
	t.Cleanup(server.Close)
	rec.url, rec.client = server.URL, must(durable.NewClient(assent.Options{Endpoints: []string{server.URL}}))
	return rec
}

func (rec *recorder) take() (got []string) {
	rec.mu.Lock()
	defer rec.mu.Unlock()
	got, rec.got = rec.got, nil
	return got
}

func (rec *recorder) expect(t *testing.T, what string, want error, rules assent.WebhookRules, r *http.Request, options assent.WebhookOptions) {
	t.Helper()
	err := rec.client.ForwardWebhook(t.Context(), rules, r, options)
	if got := rec.take(); !errors.Is(err, want) || (len(got) == 0) == (want == nil) {
		t.Errorf("%s, %s: got %v after %q, want %v", rules.Name, what, err, got, want)
	}
}

func TestAForgedWebhookIsNotForwarded(t *testing.T) {
	rec := newRecorder(t)
	own := assent.WebhookRules{
		Name: "bank", Items: "/events/*", Type: "/kind", Events: []assent.WebhookEvent{{Types: []string{"paid"}, ID: "/id", Result: "success"}},
		Signature: assent.WebhookSignature{Header: "Webhook-Signature", Prefix: "v1,", Signed: "{header:Webhook-Id}.{body}", Encoding: "base64", KeyEncoding: "base64"},
	}
	for _, c := range []struct {
		rules   assent.WebhookRules
		content any
	}{
		{Stripe.Webhooks(), json.RawMessage(`{"type":"payment_intent.succeeded","data":{"object":{"id":"ID1"}}}`)},
		{Adyen.Webhooks(), adyenEvents("REFUND", true, "ID0", "ID1")},
		{PayPal.At(rec.url).Webhooks(), json.RawMessage(`{"event_type":"PAYMENT.CAPTURE.DENIED","resource":{"id":"ID1"}}`)},
		{Square.Webhooks(), json.RawMessage(`{"type":"refund.updated","data":{"object":{"refund":{"id":"ID1","status":"COMPLETED"}}}}`)},
		{own, json.RawMessage(`{"events":[{"kind":"paid","id":"ID1"}]}`)},
	} {
		signed := func() *http.Request {
			return assenttest.WebhookSigner{Rules: c.rules, Secret: hexSecret, ProviderURL: rec.url}.Request(t, c.content)
		}
		right := optionsOf(hexSecret)
		rec.expect(t, "genuine", nil, c.rules, signed(), right)
		rec.expect(t, "in a rotation", nil, c.rules, signed(), optionsOf("abcd", hexSecret))
		rec.expect(t, "another secret", assent.ErrSignature, c.rules, signed(), optionsOf("abcd"))
		rec.expect(t, "an empty secret", assent.ErrUsage, c.rules, signed(), optionsOf(" "))
		rec.expect(t, "no secret", assent.ErrUsage, c.rules, signed(), optionsOf())
		for what, change := range map[string]func(string) string{
			"another payment": strings.NewReplacer("ID1", "ID2").Replace,
			"no JSON":         func(string) string { return "" },
			"no events":       func(string) string { return `{"notificationItems":[],"events":[]}` },
			"too long":        func(body string) string { return body + strings.Repeat(" ", 1<<20) },
		} {
			rec.expect(t, what, assent.ErrSignature, c.rules, withBody(signed(), change), right)
		}
		unsigned := withBody(signed(), func(string) string { return string(must(json.Marshal(c.content))) })
		unsigned.Header.Del(c.rules.Signature.Header)
		rec.expect(t, "unsigned", assent.ErrSignature, c.rules, unsigned, right)
	}

	adyen := assenttest.WebhookSigner{Rules: Adyen.Webhooks(), Secret: hexSecret}
	rec.expect(t, "a secret that is not hex", assent.ErrUsage, adyen.Rules, adyen.Request(t, adyenEvents("REFUND", true, "ID1")), optionsOf("secret"))
	rec.expect(t, "no rules", assent.ErrUsage, assent.WebhookRules{}, adyen.Request(t, adyenEvents("REFUND", true, "ID1")), optionsOf(hexSecret))

	paypal := assenttest.WebhookSigner{Rules: PayPal.At(rec.url).Webhooks(), Secret: "WH-1", ProviderURL: rec.url}
	for address, want := range map[string]error{
		rec.url + "/own/v1/notifications/certs/test-kit": assent.ErrSignature,
		rec.url + "/v1/notifications/certs/../own":       assent.ErrSignature,
		rec.url + "/v1/notifications/certs/moved":        assent.ErrUnavailable,
	} {
		r := paypal.Request(t, anyResult{})
		r.Header.Set("PayPal-Cert-Url", address)
		rec.expect(t, address, want, paypal.Rules, r, optionsOf("WH-1"))
	}
	rec.expect(t, "another preset's certificate", assent.ErrSignature, PayPal.Webhooks(), paypal.Request(t, anyResult{}), optionsOf("WH-1"))
}

// It is signed without the test kit, which shares code with the verification.
func TestStripesHeaderMayListSeveralSignatures(t *testing.T) {
	rec, body := newRecorder(t), `{"type":"refund.failed", "data":{"object":{"id":"re_1","status":"failed"}}}`
	mac := hmac.New(sha256.New, []byte("whsec_1"))
	io.WriteString(mac, "17."+body)
	for header, want := range map[string]error{"t=17,v1=00,v1=%x": nil, "t=18,v1=%x": assent.ErrSignature, "t=17,v0=%x": assent.ErrSignature} {
		r := httptest.NewRequest(http.MethodPost, "/", strings.NewReader(body))
		r.Header.Set("Stripe-Signature", fmt.Sprintf(header, mac.Sum(nil)))
		rec.expect(t, header, want, Stripe.Webhooks(), r, optionsOf("whsec_1"))
	}
}

func TestOnlyWhatEventsSayOfPaymentsIsReported(t *testing.T) {
	rec := newRecorder(t)
	forward := func(rules assent.WebhookRules, content any) []string {
		r := assenttest.WebhookSigner{Rules: rules, Secret: hexSecret, ProviderURL: rec.url}.Request(t, content)
		must(0, rec.client.ForwardWebhook(t.Context(), rules, r, optionsOf(hexSecret)))
		return rec.take()
	}
	reversed := json.RawMessage(`{"event_type":"PAYMENT.CAPTURE.REVERSED","resource":{"links":[{"href":"https://paypal.test/captures/C1"},{"href":"no id"}]}}`)
	want := `/api/dtmsvr/reportPayments {"events":[{"id":"C1","result":"reversal","type":"PAYMENT.CAPTURE.REVERSED"}],"provider":"paypal"}`
	if got := forward(PayPal.At(rec.url).Webhooks(), reversed); !slices.Equal(got, []string{want}) {
		t.Errorf("got %q", got)
	}
	if got := forward(Stripe.Webhooks(), json.RawMessage(`{"type":"refund.updated","data":{"object":{"id":"re_1","status":"pending"}}}`)); got != nil {
		t.Errorf("a pending refund was reported as %q", got)
	}
	if got := forward(Adyen.Webhooks(), adyenEvents("REFUND", false, slices.Repeat([]string{"ID1"}, 33)...)); len(got) != 2 || strings.Count(strings.Join(got, ""), `"failure"`) != 33 {
		t.Errorf("33 events were reported as %q", got)
	}
}
