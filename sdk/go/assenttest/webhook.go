package assenttest

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/internal/pointer"
	"assent.example/assent/internal/webhook"
)

// A WebhookSigner signs webhooks as a provider does, by the rules with which [assent.Client.ForwardWebhook] verifies them.
type WebhookSigner struct {
	// Rules are a preset's Webhooks(), or your own.
	Rules  assent.WebhookRules
	Secret string
	// URL is where the application takes its webhooks. Default: https://application.test/webhooks.
	URL string
	// ProviderURL is for rules with a certificate, such as PayPal's. It is the base URL of your mock of the provider,
	// which serves [ServeCertificate] under the rules' path.
	ProviderURL string
}

var signingKey = sync.OnceValue(func() *rsa.PrivateKey {
	key, _ := rsa.GenerateKey(rand.Reader, 2048) // It fails only for a key that is too short.
	return key
})

// ServeCertificate responds with the key that verifies what a [WebhookSigner] has signed by rules with a certificate.
func ServeCertificate(w http.ResponseWriter, _ *http.Request) {
	der, _ := x509.MarshalPKIXPublicKey(&signingKey().PublicKey) // It takes any RSA key.
	_ = pem.Encode(w, &pem.Block{Type: "PUBLIC KEY", Bytes: der})
}

// Request returns a webhook whose body is the content as JSON. Give it to your application's handler.
func (s WebhookSigner) Request(t testing.TB, content any) *http.Request {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("assenttest: the webhook cannot be signed: %v", err)
		}
	}
	rules := s.Rules.Signature
	body, err := json.Marshal(content)
	must(err)
	delivery := webhook.Delivery{Header: http.Header{"Content-Type": {"application/json"}}, Body: body, URL: cmp.Or(s.URL, "https://application.test/webhooks"), Event: body}
	for _, match := range webhook.Placeholder.FindAllStringSubmatch(rules.Signed, -1) {
		if name, ok := strings.CutPrefix(match[1], "header:"); ok {
			delivery.Header.Set(name, rand.Text())
		}
	}
	if rules.Header != "" {
		signature, err := s.sign(delivery)
		must(err)
		delivery.Header.Set(rules.Header, signature)
	} else {
		body, err = replaced(body, pointer.Tokens(s.Rules.Items), func(event json.RawMessage) (json.RawMessage, error) {
			delivery.Event = event
			signature, err := s.sign(delivery)
			must(err)
			return replaced(event, pointer.Tokens(rules.Path), func(json.RawMessage) (json.RawMessage, error) { return json.Marshal(signature) })
		})
		must(err)
	}
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, delivery.URL, bytes.NewReader(body))
	must(err)
	request.Header = delivery.Header
	return request
}

func (s WebhookSigner) sign(delivery webhook.Delivery) (string, error) {
	rules, stamp := s.Rules.Signature, ""
	encoding, ok := webhook.Encodings[rules.Encoding]
	if !ok || rules.Certificate != nil && s.ProviderURL == "" {
		return "", fmt.Errorf("the rules of %q need an Encoding, and with a certificate the signer needs a ProviderURL", s.Rules.Name)
	}
	if strings.Contains(rules.Signed, "{t}") {
		stamp = fmt.Sprintf("t=%d,", time.Now().Unix())
	}
	signed, err := delivery.Signed(rules.Signed, s.Secret, stamp)
	if err != nil {
		return "", err
	}
	var signature []byte
	if certificate := rules.Certificate; certificate != nil {
		delivery.Header.Set(certificate.Header, s.ProviderURL+certificate.Path+"test-kit")
		digest := sha256.Sum256(signed)
		signature, err = rsa.SignPKCS1v15(nil, signingKey(), crypto.SHA256, digest[:])
	} else {
		signature, err = webhook.MAC(s.Secret, rules.KeyEncoding, signed)
	}
	return stamp + rules.Prefix + encoding.Encode(signature), err
}

// replaced changes the values at a place, in which * stands for every item, and adds the objects that are missing.
func replaced(raw json.RawMessage, tokens []string, change func(json.RawMessage) (json.RawMessage, error)) (_ json.RawMessage, err error) {
	if len(tokens) == 0 {
		return change(raw)
	}
	if tokens[0] == "*" {
		var items []json.RawMessage
		if json.Unmarshal(raw, &items) != nil {
			return nil, fmt.Errorf("it needs a list of events, got %q", raw)
		}
		for at := range items {
			if items[at], err = replaced(items[at], tokens[1:], change); err != nil {
				return nil, err
			}
		}
		return json.Marshal(items)
	}
	var object map[string]json.RawMessage
	if raw != nil && json.Unmarshal(raw, &object) != nil {
		return nil, fmt.Errorf("it needs an object with %s, got %q", tokens[0], raw)
	}
	if object == nil {
		object = map[string]json.RawMessage{}
	}
	if object[tokens[0]], err = replaced(object[tokens[0]], tokens[1:], change); err != nil {
		return nil, err
	}
	return json.Marshal(object)
}
