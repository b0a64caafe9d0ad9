package main

// released.go, ported to package durable.

import (
	"context"
	"os"
	"time"

	"assent.example/assent"
	"assent.example/assent/durable"
)

// isHandling is false for a port that has missed a fallback.
var isHandling = os.Getenv("FORGETS_HANDLED") == ""

type host = durable.Host

var workflows = []durable.Definition{order, parcel}

func newWorker() *durable.Worker {
	client := must(durable.NewClient(assent.Options{Endpoints: []string{nodeURL}}))
	return must(durable.NewWorker(client, durable.WorkerOptions{Callback: bankURL + "/callback", Workflows: workflows, Verifier: durable.Unsigned{}, SkipProbe: true}))
}

var parcel = durable.Define("parcel", func(flow *durable.Flow, o Order) (int, error) {
	return o.Cents, flow.Call("pack", o.url("pack"), o, durable.Compensation{URL: o.url("unpack")})
})

var order = durable.Define("order", func(flow *durable.Flow, o Order) (int, error) {
	must(durable.Step(flow, "hold", o.hold, durable.Compensate(o.release)))
	// A replay stops at a changed payload, so this also compares the time, the random number and the patch.
	payload := []any{o, flow.Now(), flow.Random(), flow.Patched("fee")}
	check(flow.Call(durable.StepName("charge", "Zoë"), o.url("charge"), payload, proven(durable.Compensation{URL: o.url("refund")}), durable.Idempotency{}, outcome))
	cents := must(durable.Child(flow, "first", parcel, o)) + must(durable.FanOut(flow, "rest", parcel, []Order{o}, 1))[0]
	if err := flow.Step("voucher", func(context.Context) error { return assent.Fail("it has expired") }, durable.ReadOnly{}); err == nil {
		return 0, nil
	} else if isHandling {
		flow.Handled(err)
	}
	flow.Sleep("review", time.Hour)
	if !must(durable.NewSignal[bool]("approval").Wait(flow)) {
		return 0, assent.Fail("not approved")
	}
	return cents, flow.Call("ship", o.url("ship"), o, durable.NoCompensation{})
})
