package assent

import (
	"encoding/json"
	"regexp"
	"slices"

	"assent.example/assent/internal/pointer"
)

// WebhookRules say how a provider signs its webhooks, and what their events say of a payment. Each preset of package
// providers has a method Webhooks that returns its own. Places are JSON Pointers, in which * stands for every item.
type WebhookRules struct {
	// Name is the [Follow.Webhooks] of the calls that the events are for.
	Name string
	// Items is where a body has several events, such as /items/*. Default: the body is one event.
	Items     string
	Signature WebhookSignature
	// Type is where an event has its type, which operators see.
	Type string
	// Events has rules of which every one that matches applies. Other events are ignored.
	Events []WebhookEvent
}

// A WebhookSignature is an HMAC with SHA-256, or with a Certificate an RSA signature with SHA-256.
type WebhookSignature struct {
	// Header has the signature, or else each event has one at Path.
	Header, Path string
	// Prefix, such as v1=, begins each of the signatures that the header lists. Any of them may match.
	Prefix string
	// Signed is what is signed. {body}, {url}, {secret} and {crc32} of the body stand for those, {header:name} for a
	// header, {t} for the item t= of the signature's header, and {/pointer} for a field of the event.
	Signed string
	// Encoding is "hex" or "base64".
	Encoding string
	// KeyEncoding is "hex" or "base64". Default: the secret's text is the key.
	KeyEncoding string
	Certificate *WebhookCertificate
}

// A WebhookCertificate is fetched from the URL in a Header, which must be Path and a name at one of the Origins.
type WebhookCertificate struct {
	Header  string
	Origins []string
	Path    string
}

// A WebhookEvent says what some events mean.
type WebhookEvent struct {
	Types []string
	// When has further places in the event, and the texts that they must have.
	When map[string][]string
	// ID is where the event has the id that [Follow.ID] finds. A URL stands for its last segment.
	ID string
	// Result is "success", "failure", "reversal" for a dispute or the like, or "refund_failure" for the failure of a
	// refund of the payment. The last two decide no step, and are listed if they contradict its result.
	Result string
}

type paymentEvent struct {
	ID     string `json:"id"`
	Result string `json:"result"`
	Type   string `json:"type"`
}

var (
	// The cluster's rule. No step has named a payment whose id does not match.
	paymentID     = regexp.MustCompile(`^\w[\w.:=+@-]{0,127}$`)
	beforeSegment = regexp.MustCompile(`^https?:.*/`)
)

func (r WebhookRules) eventsOf(item json.RawMessage) (events []paymentEvent) {
	kind := pointer.Text(item, r.Type)
	for _, rule := range r.Events {
		if !slices.Contains(rule.Types, kind) || !rule.holdsFor(item) {
			continue
		}
		for _, id := range pointer.Texts(item, rule.ID) {
			if id = beforeSegment.ReplaceAllString(id, ""); paymentID.MatchString(id) {
				events = append(events, paymentEvent{id, rule.Result, kind})
			}
		}
	}
	return events
}

func (e WebhookEvent) holdsFor(item json.RawMessage) bool {
	for path, values := range e.When {
		if !slices.ContainsFunc(pointer.Texts(item, path), func(text string) bool { return slices.Contains(values, text) }) {
			return false
		}
	}
	return true
}
