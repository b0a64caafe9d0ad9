package main

import (
	"errors"
	"time"

	"assent.example/assent"
	"assent.example/assent/workflow"
)

// As in test/cluster/chaos/payments.test.ts.
var order = workflow.Define("order", func(flow *workflow.Flow, none workflow.Void) (workflow.Void, error) {
	for _, card := range []string{"first", "second"} {
		err := flow.Call(card, origin+"/pay/charges", map[string]string{"customer": flow.GID()},
			workflow.Idempotency{}, workflow.RefusedBy(402), workflow.Timeout(time.Second),
			workflow.Compensation{URL: origin + "/pay/refunds", Inputs: map[string]string{"charge": "/id"}})
		if !errors.Is(err, assent.ErrFailure) {
			return none, flow.Call("ship", origin+"/ship", nil)
		}
	}
	return none, assent.Fail("no card works")
}, workflow.RetryInterval(time.Second))
