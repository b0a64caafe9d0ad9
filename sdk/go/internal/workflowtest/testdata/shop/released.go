package main

// The workflows with the package workflow, which the SDK had up to 1.0.0-rc.5.

import (
	"context"
	"time"

	"assent.example/assent"
	"assent.example/assent/workflow"
)

type host = workflow.Host

var workflows = []workflow.Definition{order, parcel}

func newWorker() *workflow.Worker {
	client := must(assent.NewClient(assent.Options{Endpoints: []string{nodeURL}}))
	return must(workflow.NewWorker(client, workflow.WorkerOptions{Callback: bankURL + "/callback", Workflows: workflows, SkipVerify: true}))
}

var parcel = workflow.Define("parcel", func(flow *workflow.Flow, o Order) (int, error) {
	return o.Cents, flow.Call("pack", o.url("pack"), o, workflow.Compensation{URL: o.url("unpack")})
})

var order = workflow.Define("order", func(flow *workflow.Flow, o Order) (int, error) {
	must(workflow.Step(flow, "hold", o.hold, workflow.CompensateResult(o.release)))
	// A replay stops at a changed payload, so this also compares the time, the random number and the patch.
	payload := []any{o, flow.Now(), flow.Random(), flow.Patched("fee")}
	check(flow.Call(workflow.StepName("charge", "Zoë"), o.url("charge"), payload, workflow.Compensation{URL: o.url("refund")}, workflow.Idempotency{}))
	cents := must(workflow.Child(flow, "first", parcel, o)) + must(workflow.FanOut(flow, "rest", parcel, []Order{o}, 1))[0]
	if err := flow.Step("voucher", func(context.Context) error { return assent.Fail("it has expired") }); err == nil {
		return 0, nil
	}
	flow.Sleep("review", time.Hour)
	if !must(workflow.NewSignal[bool]("approval").Wait(flow)) {
		return 0, assent.Fail("not approved")
	}
	return cents, flow.Call("ship", o.url("ship"), o)
})
