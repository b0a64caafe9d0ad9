package assent

// Forwards a provider's webhook. The secret and the body stay in the application. A replay changes nothing in the
// cluster, so a webhook's age is not checked, and an application may queue its webhooks.

import (
	"cmp"
	"context"
	"crypto"
	"crypto/hmac"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"

	"assent.example/assent/internal/core"
	"assent.example/assent/internal/exchange"
	"assent.example/assent/internal/pointer"
	"assent.example/assent/internal/secret"
	"assent.example/assent/internal/webhook"
)

const (
	webhookBytesMax     = 1 << 20
	certificateBytesMax = 64 << 10
	certificatesMax     = 8
	// The cluster's limit.
	eventsPerRequest = 32
)

var certificateName = regexp.MustCompile(`^[\w-]{1,128}$`)

// WebhookOptions need Secrets.
type WebhookOptions struct {
	// Secrets has the endpoint's signing secret, or several during a rotation. For PayPal it is the webhook's id.
	Secrets []Secret
	// URL is the one that you have registered with the provider. Square signs it.
	URL string
}

// ForwardWebhook verifies a provider's webhook, and passes it on to the steps whose payments it is about. It reads the
// request's body, which must be as it has arrived.
//
// Respond with 200 after nil, and with 401 after [ErrSignature]. After any other error, the provider must retry.
func (c *Client) ForwardWebhook(ctx context.Context, rules WebhookRules, r *http.Request, options WebhookOptions) error {
	signature := rules.Signature
	if _, ok := webhook.Encodings[signature.Encoding]; !ok || !webhook.Placeholder.MatchString(signature.Signed) {
		return usagef("the rules need a Signature with an Encoding, and with placeholders in Signed. Take a preset's Webhooks(), or write your own")
	}
	secrets, err := c.readSecrets(options.Secrets)
	if err != nil {
		return err
	}
	body, items, err := readWebhook(r, rules.Items)
	if err != nil {
		return err
	}
	var key *rsa.PublicKey
	if signature.Certificate != nil {
		if key, err = c.signerKey(ctx, *signature.Certificate, r.Header); err != nil {
			return err
		}
	}
	var events []paymentEvent
	for _, item := range items {
		if err := signature.check(webhook.Delivery{Header: r.Header, Body: body, URL: options.URL, Event: item}, secrets, key); err != nil {
			return err
		}
		events = append(events, rules.eventsOf(item)...)
	}
	for some := range slices.Chunk(events, eventsPerRequest) {
		report := map[string]any{"provider": rules.Name, "events": some}
		if err := (conn{c}).Send(ctx, core.Request{Route: "reportPayments", Body: report}, nil); err != nil {
			return err
		}
	}
	return nil
}

// readSecrets rejects an empty one, with which anybody could sign.
func (c *Client) readSecrets(sources []Secret) (secrets []string, err error) {
	if len(sources) == 0 {
		return nil, usagef("Secrets needs the webhooks' signing secret")
	}
	for at, source := range sources {
		value, err := secret.Load(source, fmt.Sprintf("Secrets[%d]", at), c.options.Logger, func(text string) (string, error) { return text, nil })
		if err != nil {
			return nil, usagef("%v", err)
		}
		secrets = append(secrets, value.Get())
	}
	return secrets, nil
}

func unverified(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrSignature, fmt.Sprintf(format, args...))
}

// readWebhook rejects a body without events, which proves nothing, because the events may hold the signatures.
func readWebhook(r *http.Request, itemsPath string) (body []byte, items []json.RawMessage, err error) {
	if r.Body != nil {
		if body, err = io.ReadAll(io.LimitReader(r.Body, webhookBytesMax+1)); err != nil {
			return nil, nil, fmt.Errorf("assent: the webhook cannot be read: %w", err)
		}
	}
	if len(body) <= webhookBytesMax && json.Valid(body) {
		items = pointer.Each(body, itemsPath)
	}
	if len(items) == 0 || slices.ContainsFunc(items, func(item json.RawMessage) bool { return item == nil }) {
		return nil, nil, unverified("the body is not the JSON of this provider's webhooks, of up to 1 MiB")
	}
	return body, items, nil
}

// check takes a key for an RSA signature, and nil for an HMAC.
func (s WebhookSignature) check(delivery webhook.Delivery, secrets []string, key *rsa.PublicKey) error {
	given := delivery.Header.Get(s.Header)
	if s.Header == "" {
		given = pointer.Text(delivery.Event, s.Path)
	}
	candidates := webhook.Items(given, s.Prefix)
	if len(candidates) == 0 {
		return unverified("the webhook has none in %s", cmp.Or(s.Header, s.Path))
	}
	for _, secret := range secrets {
		signed, err := delivery.Signed(s.Signed, secret, given)
		mac, keyErr := webhook.MAC(secret, s.KeyEncoding, signed)
		if err = cmp.Or(err, keyErr); err != nil {
			return usagef("%v", err)
		}
		digest := sha256.Sum256(signed)
		if slices.ContainsFunc(candidates, func(text string) bool {
			candidate, err := webhook.Encodings[s.Encoding].Decode(text)
			if key != nil {
				return err == nil && rsa.VerifyPKCS1v15(key, crypto.SHA256, digest[:], candidate) == nil
			}
			return err == nil && hmac.Equal(candidate, mac)
		}) {
			return nil
		}
	}
	return unverified("it does not match. Check the secret, and pass the body exactly as it has arrived")
}

// signerKeys are by the URL of their certificate.
type signerKeys struct {
	mu    sync.Mutex
	byURL map[string]*rsa.PublicKey
}

func (k *signerKeys) get(url string) *rsa.PublicKey {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.byURL[url]
}

func (k *signerKeys) put(url string, key *rsa.PublicKey) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.byURL == nil || len(k.byURL) >= certificatesMax {
		k.byURL = map[string]*rsa.PublicKey{}
	}
	k.byURL[url] = key
}

// signerKey trusts a certificate for where it is, so it follows no redirect.
func (c *Client) signerKey(ctx context.Context, rules WebhookCertificate, header http.Header) (*rsa.PublicKey, error) {
	address := header.Get(rules.Header)
	parsed, isURL := exchange.ParseURL(nil, address)
	if !isURL || !slices.ContainsFunc(rules.Origins, func(origin string) bool {
		name, ok := strings.CutPrefix(address, origin+rules.Path)
		return ok && certificateName.MatchString(name)
	}) {
		return nil, unverified("the header %s names no certificate of the provider", rules.Header)
	}
	if key := c.signerKeys.get(address); key != nil {
		return key, nil
	}
	ctx, cancel := context.WithTimeout(ctx, c.options.CallTimeout)
	defer cancel()
	response, lost := exchange.Do(ctx, c.services, exchange.Request{Method: http.MethodGet, URL: parsed, BytesMax: certificateBytesMax})
	if lost != nil {
		return nil, &Error{Message: "the provider's certificate cannot be fetched: " + lost.Reason, kind: ErrUnavailable}
	}
	key := rsaKeyIn(response.Body)
	if response.Status != http.StatusOK || key == nil {
		return nil, &Error{Message: fmt.Sprintf("the provider's certificate cannot be fetched: status %d, without an RSA key", response.Status), kind: ErrUnavailable}
	}
	c.signerKeys.put(address, key)
	return key, nil
}

// rsaKeyIn reads a certificate or a public key in PEM, and returns nil for anything else.
func rsaKeyIn(text []byte) *rsa.PublicKey {
	block, _ := pem.Decode(text)
	if block == nil {
		return nil
	}
	key, _ := x509.ParsePKIXPublicKey(block.Bytes)
	if certificate, err := x509.ParseCertificate(block.Bytes); err == nil {
		key = certificate.PublicKey
	}
	public, _ := key.(*rsa.PublicKey)
	return public
}
