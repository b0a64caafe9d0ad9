package shop

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"time"

	"assent.example/assent"
	"assent.example/assent/durable"
)

func pay(context.Context) error { return nil }

func paySeller(flow *durable.Flow, name string) error {
	return flow.Step(name, pay, durable.Pivot{})
}

var _ = durable.Define("maps", func(flow *durable.Flow, shares map[string]int) (names []string, err error) {
	for seller := range shares { // want "order of a map"
		err = paySeller(flow, seller)
	}
	for seller := range maps.Keys(shares) { // want "order of a map"
		names = append(names, seller)
	}
	unsorted := slices.Collect(maps.Keys(shares))
	for i := range unsorted { // want "order of a map"
		flow.Sleep(fmt.Sprint("pause", i), time.Hour)
	}
	return names, flow.Call("memo", "http://mail", memoOf(shares), durable.NoCompensation{})
})

func memoOf(shares map[string]int) (memo string) {
	for seller := range shares { // want "order of a map"
		memo += seller
	}
	return memo
}

func isLate[T any](due time.Time) bool { return time.Since(due) > 0 } // want "time.Since differs"

func clocks(flow *durable.Flow, due time.Time) []any {
	time.Sleep(time.Second) // want "time.Sleep is not durable"
	return []any{
		isLate[int](due),
		func() time.Time { return time.Now() }(), // want "time.Now differs"
		rand.IntN(6),                             // want "rand.IntN differs"
		assent.NewGID(),                          // want "assent.NewGID differs"
	}
}

func goroutines(flow *durable.Flow) {
	go paySeller(flow, "a") // want "a goroutine"
	var group sync.WaitGroup
	group.Go(func() {}) // want "a goroutine"
}

func deferred(flow *durable.Flow, other *durable.Flow) (err error) {
	defer func() { // want "a deferred step"
		if err != nil {
			err = flow.Step("refund", pay, durable.NoCompensation{})
		}
	}()
	undo := func() { err = paySeller(other, "undo") }
	defer undo() // want "a deferred step"
	return nil
}

func captures(flow *durable.Flow, file *os.File) (cents int, err error) {
	defer file.Close()
	return 0, flow.Step("charge", pay, durable.CompensateVoid(func(context.Context) error {
		_, failed := fmt.Fprint(
			file,  // want "a deferred call has closed file"
			cents, // want "overwritten the named result cents"
			err)
		return failed
	}))
}
