package shop

import (
	"errors"

	"assent.example/assent"
	"assent.example/assent/durable"
)

func outcomes(flow *durable.Flow, option durable.CallOption, refund durable.Compensation) error {
	paid := assent.OutcomeField{Path: "/state", Success: []any{"paid"}}
	_, err := durable.Call[string](flow, "a", "", nil, durable.Pivot{}, durable.CallIdempotency{}, durable.Form()) // want "the call has an idempotency key"
	return errors.Join(err,
		flow.Call("b", "", nil, durable.Compensation{URL: ""}, durable.Idempotency{}, durable.Outcome(paid)), // want "the compensation has an idempotency key"
		flow.Call("c", "", nil, durable.CompensateAt("", 1), durable.Idempotency{}, durable.SuccessAny2xx()), // want "the compensation has an idempotency key"
		flow.Call("d", "", nil, durable.Compensation{Outcome: &paid}, durable.Idempotency{}, durable.Outcome(paid)),
		flow.Call("e", "", nil, refund, durable.Idempotency{}, option),
		flow.Call("f", "", nil, durable.Compensation{URL: ""}),
	)
}
