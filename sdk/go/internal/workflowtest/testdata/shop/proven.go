package main

// What durable.go needs to begin workflows with the releases in which a keyed call has an outcome.

import "assent.example/assent/durable"

var outcome = durable.SuccessAny2xx()

func proven(refund durable.Compensation) durable.Compensation {
	refund.SuccessAny2xx = true
	return refund
}
