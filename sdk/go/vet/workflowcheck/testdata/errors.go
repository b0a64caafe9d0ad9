package shop

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"assent.example/assent/durable"
)

var approval = durable.NewRepeatableSignal[bool]("approval")

func quote(context.Context) (int, error) { return 1, nil }

func dropped(flow *durable.Flow) int {
	_, _ = durable.Step(flow, "a", quote, durable.NoCompensation{})         // want "error of Step is dropped"
	a, _ := durable.Step(flow, "b", quote, durable.ReadOnly{})              // want "error of Step is dropped"
	var b, _ = durable.Call[int](flow, "c", "http://a", 1, durable.Pivot{}) // want "error of Call is dropped"
	flow.Step("d", pay, durable.Pivot{})                                    // want "error of Step is dropped"
	_, a = flow.Commit(), 1                                                 // want "error of Commit is dropped"
	paySeller(flow, "e")                                                    // want "error of paySeller is dropped"
	closure := func() error { return paySeller(flow, "f") }
	_ = closure() // want "error of closure is dropped"
	future := durable.StepAsync(flow, "g", quote, durable.ReadOnly{})
	future.Get()                                    // want "error of Get is dropped"
	durable.All(flow, future)                       // want "error of All is dropped"
	approval.Wait(flow, durable.Timeout(time.Hour)) // want "error of Wait is dropped"
	return a + b
}

func logGID(flow *durable.Flow) error { _, err := fmt.Println(flow.GID()); return err }

func checked(flow *durable.Flow) error {
	if _, err := durable.Step(flow, "a", quote, durable.ReadOnly{}); err != nil {
		return err
	}
	_ = flow.Step("mail", pay, durable.NoCompensation{}, durable.Optional())
	durable.StepAsync(flow, "b", quote, durable.ReadOnly{})
	flow.Timer("pause", time.Hour).Get()
	next := approval.WaitAsync(flow)
	_, _ = next.Get()
	_, _ = approval.Wait(flow)
	_, _ = strconv.Atoi(flow.GID())
	logGID(flow)
	fmt.Println(paySeller(flow, "c"))
	paySeller(flow, "d") //assent:ignore The tip may fail.
	return nil
}
