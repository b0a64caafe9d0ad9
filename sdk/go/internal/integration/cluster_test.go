package integration

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/durable"
)

// Each transfer debits PostgreSQL and credits MySQL, and every fifth is refused there. The clients begin at
// different nodes, so some lose theirs.
func TestTransfersSurviveTheLeadersDeath(t *testing.T) {
	const clients, each = 6, 25
	from, to := pgxBank(t), sqlBank(t, "mysql", "mysql")
	gidOf := func(ctx context.Context) string { branch, _ := assent.BranchFrom(ctx); return branch.GID }
	var credits atomic.Int32
	mux := http.NewServeMux()
	mux.Handle("/debit", durable.VoidHandler(durable.Unsigned{}, func(ctx context.Context, _ int) error { return from.Call(ctx, from.book(gidOf(ctx), -1)) }))
	mux.Handle("/refund", durable.VoidHandler(durable.Unsigned{}, func(ctx context.Context, _ int) error { return from.Call(ctx, from.book(gidOf(ctx), 1)) }))
	mux.Handle("/credit", durable.VoidHandler(durable.Unsigned{}, func(ctx context.Context, n int) error {
		if n%5 == 0 {
			// Only a barrier's refusal also stops an earlier leader's attempt.
			return to.Call(ctx, func(*sql.Tx) error { return assent.Fail("the account is closed") })
		}
		err := to.Call(ctx, to.book(gidOf(ctx), 1))
		// After the effect, so that the next leader repeats this call.
		if credits.Add(1) == 40 {
			response := must(http.Post(fixtures.Service+"/kill-leader", "", nil))
			response.Body.Close()
		}
		return err
	}))
	service := httptest.NewServer(mux)
	defer service.Close()

	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	var wg sync.WaitGroup
	for c := range clients {
		endpoints := fixtures.Endpoints
		client := must(durable.NewClient(assent.Options{Endpoints: []string{endpoints[c%3], endpoints[(c+1)%3], endpoints[(c+2)%3]}}))
		wg.Go(func() {
			for n := range each {
				err := client.RunSaga(ctx, fmt.Sprintf("transfer-%d-%d", c, n), assent.Saga{
					Steps: []assent.SagaStep{
						{Action: service.URL + "/debit", Compensate: service.URL + "/refund", Payload: n},
						{Action: service.URL + "/credit", Pivot: true, UsesBarrier: true, Payload: n},
					},
					Options: assent.TxOptions{RetryInterval: time.Second},
				})
				if want := map[bool]error{true: assent.ErrRolledBack}[n%5 == 0]; !errors.Is(err, want) {
					t.Errorf("transfer %d of client %d: got %v, want %v", n, c, err, want)
				}
			}
		})
	}
	wg.Wait()
	const succeeded = clients * each * 4 / 5
	equal(t, [2]int{from.balance("transfer-%"), to.balance("transfer-%")}, [2]int{-succeeded, succeeded})
	if credits.Load() <= succeeded {
		t.Errorf("no call was repeated, so the leader did not die in one")
	}
}
