package providers

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"assent.example/assent"
	"assent.example/assent/durable"
	"assent.example/assent/internal/core"
)

const idPlaceholder = "{id}"

var baseURL = regexp.MustCompile(`^https?://[^/?#@{}\s]+(?:/[^?#{}\s]*)?$`)

// A request is what the steps of workflows and sagas are made of.
type request struct {
	url, encoding string
	payload       any
	header        map[string]string
	idempotency   durable.CallIdempotency
	refusedBy     []assent.Refusal
	outcome       assent.OutcomeField
	// compensation is nil for a pivot.
	compensation *durable.Compensation
}

// A mistake stands in for the payload of an invalid step. Every use of a step encodes its payload first, and so
// reports the mistake before anything is sent.
type mistake struct{ err error }

func (m mistake) MarshalJSON() ([]byte, error) { return nil, m.err }

func (s spec) request(isForSaga bool) request {
	provider := s.preset.rules
	rules := provider.Operations[s.operation]
	variant := s.variantOf(rules)
	rules.Defaults, rules.Fixed = variant.Defaults, variant.Fixed
	r := request{
		encoding:    provider.Encoding,
		header:      map[string]string{},
		idempotency: durable.CallIdempotency{Header: provider.KeyHeader, Lifetime: s.preset.Idempotency().Lifetime, UnlistedErrors: &provider.UnlistedErrors},
		refusedBy:   append(refusalsOf(rules.RefusedBy), s.refusals...),
		outcome:     rules.Outcome.field(s.acceptsPending),
	}
	for _, header := range []map[string]string{provider.Headers, variant.Headers, s.header} {
		for name, value := range header {
			r.header[http.CanonicalHeaderKey(name)] = value
		}
	}
	if err := s.complete(&r, rules, isForSaga); err != nil {
		r.url, r.payload = "https://provider.invalid", mistake{fmt.Errorf("%s.%s: %w", s.preset.name, s.operation, err)}
	}
	return r
}

func (s spec) variantOf(rules operationRules) variant {
	given, _ := merged("the payload", nil, s.payload, nil) // complete reports the error.
	isMissing := func(field string) bool {
		_, isLater := s.inputs[field]
		return !isLater && slices.Contains([]string{"", `""`}, string(given[field]))
	}
	for _, one := range rules.Variants {
		if !slices.ContainsFunc(one.When, isMissing) {
			return one
		}
	}
	return variant{Defaults: rules.Defaults, Fixed: rules.Fixed}
}

// complete adds what depends on the caller's values.
func (s spec) complete(r *request, rules operationRules, isForSaga bool) error {
	if len(s.inputs) > 0 && !isForSaga {
		return errors.New("only a saga's step takes an Input")
	}
	var err error
	if r.url, err = s.urlOf(rules.Path); err != nil {
		return err
	}
	payload, err := merged("the payload", rules.Defaults, s.payload, rules.Fixed)
	if err != nil {
		return err
	}
	for _, field := range rules.Required {
		if _, isLater := s.inputs[field]; payload[field] == nil && !isLater {
			return fmt.Errorf("the payload needs %s", field)
		}
	}
	r.payload, r.idempotency.Follow = payload, s.followOf(rules.Follow)
	if added := rules.Fingerprinted; added != nil && !isForSaga {
		fingerprinted, _ := merged("the payload", added.Defaults, s.payload, nil) // It was valid above.
		maps.Copy(fingerprinted, added.Fixed)
		r.payload = core.FingerprintedPayload{Sent: payload, Fingerprinted: fingerprinted}
	}
	if rules.Compensation != nil && !s.isPivot {
		r.compensation, err = s.compensationOf(*rules.Compensation, payload)
	} else if s.compensatePayload != nil {
		err = errors.New("a pivot has no compensation, so it takes no CompensatePayload")
	}
	return err
}

func (s spec) urlOf(path string) (string, error) {
	base := s.preset.URL()
	_, isLater := s.inputs["id"]
	switch {
	case !baseURL.MatchString(base):
		return "", errors.New("the base URL must be like https://host, without credentials or a query")
	case !strings.Contains(path, idPlaceholder), isLater && s.id == "":
		return base + path, nil
	case isLater:
		return "", errors.New("the id is given twice")
	// URL parsers resolve dot segments even when they are escaped.
	case s.id == "" || s.id == "." || s.id == "..":
		return "", fmt.Errorf("the id must be one of the provider's, got %q", s.id)
	}
	return base + strings.Replace(path, idPlaceholder, url.PathEscape(s.id), 1), nil
}

func (s spec) compensationOf(rules compensationRules, action fields) (*durable.Compensation, error) {
	derived := fields{}
	for _, field := range rules.Copied {
		if _, isLater := s.inputs[field]; isLater {
			return nil, fmt.Errorf("the payload needs %s, for the compensation", field)
		}
		derived[field] = action[field]
	}
	payload, err := merged("the CompensatePayload", derived, s.compensatePayload, rules.Fixed)
	if err != nil {
		return nil, err
	}
	for field := range rules.Inputs {
		if payload[field] != nil {
			return nil, fmt.Errorf("the CompensatePayload cannot have %s, which the preset sets", field)
		}
	}
	var undoneIf *assent.UndoneIf
	if rules.UndoneIf != nil && s.acceptsPending {
		undoneIf = &assent.UndoneIf{URL: s.preset.URL() + rules.UndoneIf.URL, Field: rules.UndoneIf.Field}
	}
	undo := s.undoOf(rules.undoRules)
	compensation := &durable.Compensation{
		URL: undo.URL, Payload: payload, Inputs: undo.Inputs, Outcome: undo.Outcome.Field,
		AlreadyUndone: undo.AlreadyUndone, UndoneIf: undoneIf, Follow: undo.Follow, Implied: undo.Implied,
	}
	if rules.Fallback != nil {
		compensation.Fallback = s.undoOf(rules.Fallback.undoRules)
		compensation.Fallback.When = refusalsOf(rules.Fallback.When)
	}
	return compensation, nil
}

// undoOf returns what a compensation and its fallback both have.
func (s spec) undoOf(rules undoRules) *assent.Fallback {
	outcome, implied := rules.Outcome.field(false), maps.Clone(rules.Implied)
	for cause, fields := range implied {
		implied[cause] = maps.Clone(fields)
	}
	return &assent.Fallback{
		URL: s.preset.URL() + rules.Path, Inputs: maps.Clone(rules.Inputs), Outcome: assent.Outcome{Field: &outcome},
		AlreadyUndone: refusalsOf(rules.AlreadyUndone), Follow: s.followOf(rules.Follow), Implied: implied,
	}
}

func (s spec) followOf(rules *followRules) *assent.Follow {
	if rules == nil {
		return nil
	}
	urlOf := func(path string) string {
		if path == "" {
			return ""
		}
		address, _ := s.urlOf(path) // The action's URL has the same error.
		return address
	}
	return &assent.Follow{
		ID: rules.ID, URL: urlOf(rules.URL), CancelURL: urlOf(rules.CancelURL),
		Webhooks: s.preset.rules.Webhooks.Name, OverdueAfter: time.Duration(rules.OverdueMs) * time.Millisecond,
	}
}

// merged keeps values as JSON text, so that no number is rounded. A nil field counts as absent.
func merged(what string, defaults fields, value any, fixed fields) (fields, error) {
	text, err := core.Marshal(value)
	if err != nil {
		return nil, fmt.Errorf("%s is invalid: %w", what, err)
	}
	var given fields
	if json.Unmarshal(text, &given) != nil {
		return nil, fmt.Errorf("%s must be a struct or a map", what)
	}
	maps.DeleteFunc(given, func(_ string, one json.RawMessage) bool { return string(one) == "null" })
	all := fields{}
	maps.Copy(all, defaults)
	maps.Copy(all, given)
	for _, field := range slices.Sorted(maps.Keys(fixed)) {
		if given[field] != nil && string(given[field]) != string(fixed[field]) {
			return nil, fmt.Errorf("%s cannot change %s: the preset relies on %s", what, field, fixed[field])
		}
	}
	maps.Copy(all, fixed)
	return all, nil
}

func (o outcome) field(acceptsPending bool) assent.OutcomeField {
	field := assent.OutcomeField{Path: o.Path, Success: slices.Clone(o.Success), Failure: slices.Clone(o.Failure)}
	if acceptsPending {
		field.Success = append(field.Success, o.Pending...)
	} else {
		field.Ongoing = slices.Clone(o.Pending)
	}
	return field
}
