package main

// What durable.go needs with the releases in which a keyed call had no outcome.

import "assent.example/assent/durable"

var outcome durable.CallOption

func proven(refund durable.Compensation) durable.Compensation { return refund }
