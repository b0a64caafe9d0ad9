package providers

import (
	_ "embed"
	"encoding/json"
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
}

type operationRules struct {
	Path            string
	Required        []string
	Defaults, Fixed fields
	Variants        []variant
	Fingerprinted   *variant
	RefusedBy       []refusal
	Outcome         outcome
	Compensation    *compensationRules
}

type variant struct {
	When            []string
	Defaults, Fixed fields
	Headers         map[string]string
}

type compensationRules struct {
	Path          string
	Fixed         fields
	Copied        []string
	Implied       map[string]fields
	Inputs        map[string]string
	Outcome       outcome
	AlreadyUndone []refusal
	UndoneIf      *assent.UndoneIf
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

// Idempotency is the option for a [durable.Step] whose code calls the provider with its own SDK.
func (p Preset) Idempotency() durable.Idempotency {
	return durable.Idempotency{Lifetime: time.Duration(p.rules.KeyLifetimeMs) * time.Millisecond}
}
