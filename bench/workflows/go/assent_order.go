package main

import (
	"time"

	"assent.example/assent"
	"assent.example/assent/workflow"
)

var approval = workflow.NewSignal[Approval]("approval")

var assentOrder = workflow.Define("order", func(flow *workflow.Flow, order Order) (Payment, error) {
	if err := flow.Call("reserve", services+"/reserve", order, workflow.Compensation{URL: services + "/release"}); err != nil {
		return Payment{}, err
	}
	if decision, err := approval.Wait(flow, workflow.Timeout(72*time.Hour)); err != nil || !decision.Approved {
		return Payment{}, assent.Fail("not approved")
	}
	return workflow.Call[Payment](flow, "charge", services+"/charge", order)
})
