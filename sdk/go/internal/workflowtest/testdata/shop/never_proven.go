package main

// A keyed call needs an outcome. This one matches no response, so a step on record finishes only under its recorded rule.

import (
	"assent.example/assent"
	"assent.example/assent/durable"
)

var (
	neverSeen = assent.OutcomeField{Path: "/state", Success: []any{"never seen"}}
	outcome   = durable.Outcome(neverSeen)
)

func proven(refund durable.Compensation) durable.Compensation {
	refund.Outcome = &neverSeen
	return refund
}
