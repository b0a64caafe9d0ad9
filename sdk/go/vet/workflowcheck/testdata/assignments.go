package shop

import (
	"context"

	"assent.example/assent/durable"
)

type order struct{ ID int }

var attempts int

func assigns(flow *durable.Flow, in *order) (err error) {
	id, seen := 0, map[int]bool{}
	return flow.Step("charge", func(ctx context.Context) error { // want "neither a barrier nor"
		id, err = quote(ctx)         // want "assigns to id" "assigns to err"
		in.ID++                      // want "assigns to in"
		*in = order{}                // want "assigns to in"
		func() { seen[id] = true }() // want "assigns to seen"
		return nil
	}, durable.CompensateVoid(func(context.Context) error {
		id = 0 // want "assigns to id"
		return nil
	}))
}

func (s *store) assignsItsOwn(flow *durable.Flow, id int) (int, error) {
	func() { id++ }()
	return durable.Step(flow, "quote", func(ctx context.Context) (cents int, err error) {
		id := id
		id++
		attempts++
		s.table = "cached"
		_, err = quote(ctx)
		cents = id
		return cents, err
	}, durable.ReadOnly{})
}

func assignsInANamedClosure(flow *durable.Flow) (int, error) {
	var cents int
	code := func(ctx context.Context) (err error) {
		cents, err = quote(ctx) // want "assigns to cents"
		return err
	}
	return cents, flow.Step("quote", code, durable.ReadOnly{})
}
