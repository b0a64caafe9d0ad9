package main

// Workflows whose code is the same in all releases since 1.0.0-rc.2, but for the outcomes of keyed calls.

import (
	"context"
	"time"

	"assent.example/assent"
	"assent.example/assent/durable"
)

func init() {
	workflows = append(workflows, durableOrder, durableParcel)
	starters["durableOrder"] = func(ctx context.Context, host durable.Host, o Order) {
		must(durableOrder.Start(ctx, host, o.ID, o, durable.ConcurrencyKey(o.ID)))
	}
}

var durableParcel = durable.Define("durableParcel", func(flow *durable.Flow, o Order) (int, error) {
	return o.Cents, flow.Call("pack", o.url("pack"), o, durable.Compensation{URL: o.url("unpack")})
})

var durableOrder = durable.Define("durableOrder", func(flow *durable.Flow, o Order) (int, error) {
	must(durable.Step(flow, "hold", o.hold, durable.Compensate(o.release), durable.Idempotency{}, durable.SafeToRepeat()))
	check(flow.Call("charge", o.url("charge"), o, proven(durable.Compensation{URL: o.url("refund")}), durable.Idempotency{}, outcome))
	cents := must(durable.Child(flow, "first", durableParcel, o))
	cents += must(durable.FanOutIndependent(flow, "rest", durableParcel, []Order{o}, 1))[0].Value
	flow.Sleep("review", time.Hour)
	if !must(durable.NewSignal[bool]("approval").Wait(flow)) {
		return 0, assent.Fail("not approved")
	}
	return cents, flow.Call("ship", o.url("ship"), o, durable.Pivot{})
})
