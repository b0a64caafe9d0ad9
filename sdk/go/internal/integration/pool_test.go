package integration

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"assent.example/assent"
	"assent.example/assent/assenttest"
	"assent.example/assent/barrier"
	"assent.example/assent/durable"
)

func TestACallAfterADroppedRefusal(t *testing.T) {
	bank := pgxBank(t)
	refuse := func(pgx.Tx) error { return errNoFunds }
	// The second call is that of a goroutine which has begun late.
	both := func(ctx context.Context, b *barrier.Barrier[pgx.Tx]) (first, second error) {
		return b.Call(ctx, refuse), b.Call(barrier.Nth(ctx, 2), bank.book(t.Name(), 1))
	}

	first, second := both(deliveryOf(t, "defaults-strict", "action"), bank.Barrier)
	is(t, second, assent.ErrUsage)
	equal(t, assent.IsFailure(second), false)
	equal(t, assent.IsFailure(errors.Join(first, fmt.Errorf("fee: %w", second))), true)
	equal(t, assent.IsFailure(errors.Join(first, second, errors.New("lost"))), false)

	client := assenttest.Start(t).NewClient(assent.Options{})
	w := durable.Define("late", func(flow *durable.Flow, _ int) (int, error) {
		return 0, flow.Step("both", func(ctx context.Context) error { return errors.Join(both(ctx, bank.Barrier)) }, durable.NoCompensation{}, durable.Retry{MaxAttempts: 1})
	})
	worker := assenttest.NewWorker(t, client, durable.WorkerOptions{Queue: "late", Workflows: []durable.Definition{w}})
	_, err := must(w.Start(t.Context(), worker, "defaults-step", 0)).Result(t.Context())
	is(t, err, assent.ErrFailure)
	equal(t, assent.IsFailure(err), true)
	equal(t, bank.balance(t.Name()), 0)
}

func TestANestedCallTakesTheFreeConnection(t *testing.T) {
	pgxBank(t)
	const outerCalls = 3
	pool := must(pgxpool.New(t.Context(), fmt.Sprintf("%s?pool_max_conns=%d", fixtures.Databases["postgresql"], outerCalls+1)))
	defer pool.Close()
	b := barrier.PGX(pool)
	var entered sync.WaitGroup
	entered.Add(outerCalls)
	ends := make(chan error)
	for n := range outerCalls {
		ctx, cancel := context.WithTimeout(deliveryOf(t, fmt.Sprint("pool-nested-", n), "action"), 30*time.Second)
		defer cancel()
		go func() {
			ends <- b.Call(ctx, func(pgx.Tx) error {
				entered.Done()
				entered.Wait()
				return b.Call(barrier.Nth(ctx, 2), func(pgx.Tx) error { return nil })
			})
		}()
	}
	for range outerCalls {
		is(t, <-ends, nil)
	}
}

func TestACallThatFailsToBeginGivesItsTurnBack(t *testing.T) {
	pgxBank(t)
	pool := must(pgxpool.New(t.Context(), fixtures.Databases["postgresql"]+"?pool_max_conns=1"))
	defer pool.Close()
	b := barrier.PGX(pool)
	callWithin := func(timeout time.Duration) error {
		ctx, cancel := context.WithTimeout(deliveryOf(t, "pool-turn", "action"), timeout)
		defer cancel()
		return b.Call(ctx, func(pgx.Tx) error { return nil })
	}
	held := must(pool.Acquire(t.Context()))
	err := callWithin(50 * time.Millisecond)
	held.Release()
	is(t, err, context.DeadlineExceeded)
	is(t, callWithin(30*time.Second), nil)
}

func TestABacklogWaitsOutsideThePool(t *testing.T) {
	pgxBank(t)
	pool := must(pgxpool.New(t.Context(), fixtures.Databases["postgresql"]+"?pool_max_conns=1"))
	defer pool.Close()
	b := barrier.PGX(pool)
	is(t, b.Call(deliveryOf(t, "pool-first", "action"), func(pgx.Tx) error {
		waiting, cancel := context.WithTimeout(deliveryOf(t, "pool-second", "action"), 50*time.Millisecond)
		defer cancel()
		is(t, b.Call(waiting, func(pgx.Tx) error { return nil }), context.DeadlineExceeded)
		return nil
	}), nil)
	equal(t, pool.Stat().CanceledAcquireCount(), 0)
	is(t, b.Call(deliveryOf(t, "pool-second", "action"), func(pgx.Tx) error { return nil }), nil)
}
