package providers

import (
	_ "embed"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"assent.example/assent"
	"assent.example/assent/durable"
)

// A copy of src/client/providers/data.ts, whose test rewrites it. rules.ts explains the fields.
//
//go:embed presets.json
var presetsJSON []byte

type fields = map[string]json.RawMessage

type providerRules struct {
	URL, KeyHeader, Encoding string
	KeyLifetimeMs            int64
	Headers                  map[string]string
	UnlistedErrors           assent.UnlistedErrors
	Operations               map[string]operationRules
	Webhooks                 assent.WebhookRules
}

type operationRules struct {
	Path            string
	Required        []string
	Defaults, Fixed fields
	Variants        []variant
	Fingerprinted   *variant
	RefusedBy       []refusal
	Outcome         outcome
	Follow          *followRules
	Compensation    *compensationRules
}

type variant struct {
	When            []string
	Defaults, Fixed fields
	Headers         map[string]string
}

type undoRules struct {
	Path          string
	Implied       assent.ImpliedFields
	Inputs        map[string]string
	Outcome       outcome
	Follow        *followRules
	AlreadyUndone []refusal
}

type compensationRules struct {
	undoRules
	Fixed    fields
	Copied   []string
	UndoneIf *assent.UndoneIf
	Fallback *struct {
		undoRules
		When []refusal
	}
}

type followRules struct {
	ID, URL, CancelURL string
	OverdueMs          int64
}

type outcome struct {
	Path                      string
	Success, Failure, Pending []any
}

// A refusal is a status, or an object with a path.
type refusal struct{ assent.Refusal }

func (r *refusal) UnmarshalJSON(text []byte) error {
	if text[0] == '{' {
		return json.Unmarshal(text, &r.Refusal)
	}
	return json.Unmarshal(text, &r.Status)
}

func refusalsOf(listed []refusal) (all []assent.Refusal) {
	for _, one := range listed {
		all = append(all, one.Refusal)
	}
	return all
}

// A Preset is what all providers have.
type Preset struct {
	name  string
	rules providerRules
}

func presetOf(name string) Preset {
	var all map[string]providerRules
	if err := json.Unmarshal(presetsJSON, &all); err != nil {
		panic("providers: presets.json is invalid: " + err.Error())
	}
	return Preset{name, all[name]}
}

func (p Preset) at(url string) Preset {
	p.rules.URL = strings.TrimSuffix(url, "/")
	return p
}

// URL is the base URL, as [durable.Service] takes it.
func (p Preset) URL() string { return p.rules.URL }

// Webhooks returns the rules for [assent.Client.ForwardWebhook]. Their lists are shared, so do not change them.
func (p Preset) Webhooks() assent.WebhookRules {
	rules := p.rules.Webhooks
	if rules.Signature.Certificate != nil {
		certificate := *rules.Signature.Certificate
		certificate.Origins = append(slices.Clip(certificate.Origins), p.URL())
		rules.Signature.Certificate = &certificate
	}
	return rules
}

// Idempotency is the option for a [durable.Step] whose code calls the provider with its own SDK.
func (p Preset) Idempotency() durable.Idempotency {
	return durable.Idempotency{Lifetime: time.Duration(p.rules.KeyLifetimeMs) * time.Millisecond}
}
