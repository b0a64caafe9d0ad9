package shop

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"sort"
	"time"

	"assent.example/assent/durable"
)

func stamp(context.Context) (time.Time, error) { return time.Now(), nil }

func right(flow *durable.Flow, shares map[string]int) (total int, err error) {
	var sellers []string
	doubled := map[string][]int{}
	for seller, cents := range shares {
		total += cents
		doubled[seller] = append(doubled[seller], cents, cents)
		sellers = append(sellers, seller)
		flow.Logger().Info("share", "at", time.Now())
	}
	sort.Strings(sellers)
	collected := slices.Collect(maps.Keys(shares))
	slices.Sort(collected)
	for _, seller := range collected {
		err = paySeller(flow, seller)
	}
	for _, seller := range slices.Sorted(maps.Keys(shares)) {
		err = paySeller(flow, seller)
	}
	defer func() { flow.Logger().Info("done", "gid", flow.GID()) }()
	_ = rand.New(rand.NewPCG(1, uint64(flow.Now().Unix()))).IntN(6)
	_ = time.Now() //assent:ignore It is only for a metric.

	code := func(ctx context.Context) (time.Time, error) {
		go time.Sleep(time.Second)
		var names []string
		for seller := range shares {
			names = append(names, seller)
		}
		return stamp(ctx)
	}
	_, err = durable.Step(flow, "named", stamp, durable.ReadOnly{})
	_, err = durable.Step(flow, "closure", code, durable.Compensate(func(_ context.Context, at *time.Time) error {
		time.Sleep(time.Since(*at) * time.Duration(len(sellers)))
		return nil
	}))
	return total, err
}

func notAWorkflow() {
	go time.Sleep(time.Until(time.Now()))
}
