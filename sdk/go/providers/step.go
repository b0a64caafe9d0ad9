package providers

import (
	"maps"
	"net/http"
	"slices"

	"assent.example/assent"
	"assent.example/assent/durable"
)

// A Step is an operation with a result of type T. Its methods return changed copies.
type Step[T any] struct{ spec }

type spec struct {
	preset                     Preset
	operation, id              string
	payload, compensatePayload any
	header                     map[string]string
	inputs                     map[string]assent.Input
	refusals                   []assent.Refusal
	isPivot, acceptsPending    bool
}

func stepOf[T any](preset Preset, operation, id string, payload any) Step[T] {
	return Step[T]{spec{preset: preset, operation: operation, id: id, payload: payload}}
}

// As gives a step another type of result, for more fields of the response.
func As[T, From any](step Step[From]) Step[T] { return Step[T](step) }

// Pivot makes the step a pivot, without its compensation.
func (s Step[T]) Pivot() Step[T] {
	s.isPivot = true
	return s
}

// AcceptPending counts a pending payment, such as a bank debit, as a success, instead of waiting for its result.
// If it then fails, its forwarded webhook puts it on the list of problems.
func (s Step[T]) AcceptPending() Step[T] {
	s.acceptsPending = true
	return s
}

// Refusals adds responses that refuse the step, besides the preset's.
func (s Step[T]) Refusals(refusals ...assent.Refusal) Step[T] {
	s.refusals = slices.Concat(s.refusals, refusals)
	return s
}

// CompensatePayload adds fields to the compensation's request.
func (s Step[T]) CompensatePayload(payload any) Step[T] {
	s.compensatePayload = payload
	return s
}

// Header adds a header, which is stored, and also sent with the compensation.
func (s Step[T]) Header(name, value string) Step[T] {
	s.header = with(s.header, http.CanonicalHeaderKey(name), value)
	return s
}

// Input is for a saga. It adds a field to the payload, from the response of an earlier step. The field "id" stands
// for the operation's id, which is then given as "".
func (s Step[T]) Input(field string, from assent.Input) Step[T] {
	s.inputs = with(s.inputs, field, from)
	return s
}

func with[V any](given map[string]V, name string, value V) map[string]V {
	all := map[string]V{}
	maps.Copy(all, given)
	all[name] = value
	return all
}

// Call takes the step in a workflow. A decline is a [*durable.RefusedError].
func (s Step[T]) Call(flow *durable.Flow, name string, options ...durable.CallOption) (T, error) {
	return s.CallAsync(flow, name, options...).Get()
}

// CallAsync starts a [Step.Call], and does not wait for it.
func (s Step[T]) CallAsync(flow *durable.Flow, name string, options ...durable.CallOption) *durable.Future[T] {
	r := s.request(false)
	all := []durable.CallOption{r.idempotency, durable.Refusals(r.refusedBy...), durable.Outcome(r.outcome)}
	if r.encoding == "form" {
		all = append(all, durable.Form())
	}
	for header, value := range r.header {
		all = append(all, durable.Header(header, value))
	}
	var effect durable.CallEffect = durable.Pivot{}
	if r.compensation != nil {
		effect = *r.compensation
	}
	return durable.CallAsync[T](flow, name, r.url, r.payload, effect, append(all, options...)...)
}

// Saga returns the step for an [assent.Saga].
func (s Step[T]) Saga(name string) assent.SagaStep {
	r := s.request(true)
	key := &assent.Idempotency{Header: r.idempotency.Header, Lifetime: r.idempotency.Lifetime, Encoding: r.encoding, RefusedBy: r.refusedBy}
	key.UnlistedErrors, key.Follow = r.idempotency.UnlistedErrors, r.idempotency.Follow
	step := assent.SagaStep{
		Name: name, Action: r.url, Payload: r.payload, Headers: r.header, Inputs: maps.Clone(s.inputs),
		Outcome: &assent.Outcome{Field: &r.outcome}, Idempotency: key, Pivot: r.compensation == nil,
	}
	if undo := r.compensation; undo != nil {
		step.Compensate, step.CompensateOutcome = undo.URL, &assent.Outcome{Field: undo.Outcome}
		key.CompensatePayload, key.AlreadyUndone, key.UndoneIf = undo.Payload, undo.AlreadyUndone, undo.UndoneIf
		key.CompensateRules = assent.CompensationRules{Follow: undo.Follow, Implied: undo.Implied, Fallback: undo.Fallback}
		for field, path := range undo.Inputs {
			step.CompensateInputs = with(step.CompensateInputs, field, assent.Input{Path: path})
		}
	}
	return step
}
