package shop

import "assent.example/assent/durable"

func droppedInATest(flow *durable.Flow) { _ = paySeller(flow, "a") }
