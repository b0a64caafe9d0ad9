package main

import (
	"errors"
	"time"

	"assent.example/assent"
	"assent.example/assent/durable"
)

// As in test/cluster/chaos/payments.test.ts.
var order = durable.Define("order", func(flow *durable.Flow, none durable.Void) (durable.Void, error) {
	for _, card := range []string{"first", "second"} {
		err := flow.Call(card, origin+"/pay/charges", map[string]string{"customer": flow.GID()},
			durable.Compensation{URL: origin + "/pay/refunds", Inputs: map[string]string{"charge": "/id"}, SuccessAny2xx: true},
			durable.Idempotency{}, durable.SuccessAny2xx(), durable.RefusedBy(402), durable.Timeout(time.Second))
		if !errors.Is(err, assent.ErrFailure) {
			return none, flow.Call("ship", origin+"/ship", nil, durable.NoCompensation{})
		}
		flow.Handled(err)
	}
	return none, assent.Fail("no card works")
}, durable.RetryInterval(time.Second))
