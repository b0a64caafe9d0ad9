package main

import (
	"time"

	"assent.example/assent"
	"assent.example/assent/durable"
)

var approval = durable.NewSignal[Approval]("approval")

var assentOrder = durable.Define("order", func(flow *durable.Flow, order Order) (Payment, error) {
	if err := flow.Call("reserve", services+"/reserve", order, durable.Compensation{URL: services + "/release"}); err != nil {
		return Payment{}, err
	}
	if decision, err := approval.Wait(flow, durable.Timeout(72*time.Hour)); err != nil || !decision.Approved {
		return Payment{}, assent.Fail("not approved")
	}
	return durable.Call[Payment](flow, "charge", services+"/charge", order, durable.NoCompensation{})
})
