package assent

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"assent.example/assent/internal/core"
)

// stepBody has its options as objects, which dtm rejects instead of ignoring them.
type stepBody struct {
	Action             string            `json:"action"`
	Compensate         *string           `json:"compensate,omitempty"`
	Name               string            `json:"name,omitempty"`
	Headers            map[string]string `json:"headers,omitempty"`
	Outcome            *Outcome          `json:"outcome,omitempty"`
	CompensateOutcome  *Outcome          `json:"compensate_outcome,omitempty"`
	Pivot              bool              `json:"pivot,omitempty"`
	Barrier            bool              `json:"barrier,omitempty"`
	ReadOnly           bool              `json:"read_only,omitempty"`
	RequireReceipt     *bool             `json:"require_receipt,omitempty"`
	Inputs             map[string]string `json:"inputs,omitempty"`
	CompensateInputs   map[string]string `json:"compensate_inputs,omitempty"`
	Idempotency        *idempotencyBody  `json:"idempotency,omitempty"`
	RefusedBy          []Refusal         `json:"refused_by,omitempty"`
	Method             string            `json:"method,omitempty"`
	Encoding           string            `json:"encoding,omitempty"`
	CompensateMethod   string            `json:"compensate_method,omitempty"`
	CompensateEncoding string            `json:"compensate_encoding,omitempty"`
	CompensatePayload  string            `json:"compensate_payload,omitempty"`

	RefusedBy5xx   string                   `json:"refused_by_5xx,omitempty"`
	UnlistedErrors jsonText[UnlistedErrors] `json:"unlisted_errors,omitzero"`
	UndoneIf       jsonText[UndoneIf]       `json:"compensate_undone_if,omitzero"`
}

// jsonText sends an option of a step as a string of JSON, as the protocol has it.
type jsonText[T any] struct{ value *T }

func (j jsonText[T]) MarshalText() ([]byte, error) { return core.Marshal(j.value) }

type idempotencyBody struct {
	Header        string            `json:"header,omitempty"`
	LifetimeMs    int64             `json:"lifetime_ms,omitempty"`
	Lookup        lookupBody        `json:"lookup,omitzero"`
	AlreadyUndone []Refusal         `json:"already_undone,omitempty"`
	Follow        *Follow           `json:"follow,omitempty"`
	Compensation  CompensationRules `json:"compensation,omitzero"`
}

type lookupBody struct {
	URL      string `json:"url"`
	SettleMs int64  `json:"settle_ms,omitempty"`
	*LookupRule
}

// addStep adds what the steps of sagas and messages share, and returns the step for the rest.
func (t *txBody) addStep(step MsgStep) (*stepBody, error) {
	place := fmt.Sprintf("Steps[%d].", len(t.Steps))
	action, err := wireURL(place+"Action", step.Action)
	if err != nil {
		return nil, err
	}
	payload, err := payloadText(place+"Payload", step.Payload)
	if err != nil {
		return nil, err
	}
	body := stepBody{Action: action, Name: step.Name, Headers: step.Headers, Outcome: step.Outcome, RequireReceipt: step.RequireReceipt}
	if key := step.Idempotency; key != nil {
		if err := cmp.Or(checkDuration(place+"Idempotency.Lifetime", key.Lifetime), checkDuration(place+"Idempotency.LookupSettleTime", key.LookupSettleTime)); err != nil {
			return nil, err
		}
		if body.Outcome, err = step.Outcome.asProof(place + "Outcome"); err != nil {
			return nil, err
		}
		lookup := lookupBody{key.LookupURL, core.RoundUp(key.LookupSettleTime, time.Millisecond), key.LookupRule}
		body.Idempotency = &idempotencyBody{
			Header: key.Header, LifetimeMs: key.Lifetime.Milliseconds(), Lookup: lookup, AlreadyUndone: key.AlreadyUndone,
			Follow: key.Follow, Compensation: key.CompensateRules,
		}
		body.RefusedBy, body.RefusedBy5xx = core.SplitRefusals(key.RefusedBy)
		body.Method, body.Encoding = key.Method, key.Encoding
		body.UnlistedErrors.value, body.UndoneIf.value = key.UnlistedErrors, key.UndoneIf
		body.CompensateMethod, body.CompensateEncoding = key.CompensateMethod, key.CompensateEncoding
		if key.CompensatePayload != nil {
			if body.CompensatePayload, err = payloadText(place+"Idempotency.CompensatePayload", key.CompensatePayload); err != nil {
				return nil, err
			}
			if !wirePayload(body.CompensatePayload).isText() {
				return nil, usagef("%sIdempotency.CompensatePayload is not UTF-8", place)
			}
		}
	} else if body.Outcome == nil && isHTTP(action) {
		// A server that would ignore the transaction's rule rejects it here.
		body.Outcome = t.Outcome
	}
	t.Steps, t.Payloads = append(t.Steps, body), append(t.Payloads, wirePayload(payload))
	return &t.Steps[len(t.Steps)-1], nil
}

// An Input is a value in the JSON response of a step's action.
type Input struct {
	// Step is the name of a step that runs earlier. In CompensateInputs, it defaults to the step itself.
	Step string
	// Path is a JSON Pointer, such as /id. Default: the whole response.
	Path string
}

func references(inputs map[string]Input) (map[string]string, error) {
	all := map[string]string{}
	for field, input := range inputs {
		if strings.Contains(input.Step, "/") || input.Path != "" && input.Path[0] != '/' {
			return nil, usagef(`the input %q must be like {Step: "charge", Path: "/id"}`, field)
		}
		all[field] = input.Step + input.Path
	}
	return all, nil
}
