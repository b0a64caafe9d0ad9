package assenttest

// Fails a test whose program has forgotten to declare a service without receipts. In production, the transaction
// would wait for an operator after that service's first success.

import (
	"context"
	"fmt"
	"sync"
	"time"

	"assent.example/assent"
	"assent.example/assent/internal/core"
)

const receiptPollInterval = 250 * time.Millisecond

// watchReceipts stops the client once a call is parked, so that a test does not wait for it for ever. Until then, the
// test may be faking a false 200, so a call that would be retried counts only at the test's end.
func (n *Node) watchReceipts(client *assent.Client) {
	ctx, cancel := context.WithCancel(context.Background())
	var watching sync.WaitGroup
	watching.Add(1)
	go func() {
		defer watching.Done()
		ticker := time.NewTicker(receiptPollInterval)
		defer ticker.Stop()
		for ctx.Err() == nil {
			select {
			case <-ticker.C:
				if problem := n.reportMissingReceipt(ctx, true); problem != "" {
					core.Stop(client, problem)
					return
				}
			case <-ctx.Done():
			}
		}
	}()
	n.t.Cleanup(func() {
		cancel()
		watching.Wait()
		n.reportMissingReceipt(context.Background(), false)
	})
}

func (n *Node) reportMissingReceipt(ctx context.Context, mustBeParked bool) (problem string) {
	var stuck struct {
		Groups []struct {
			Target, Route, ErrorKind string
			NextTryMs                *int64
		}
	}
	// A node that does not respond fails the test's own requests.
	_ = core.Of(n.observer).Send(ctx, core.Request{Route: "/v1/stuck"}, &stuck)
	for _, group := range stuck.Groups {
		if group.ErrorKind == "no_receipt" && (group.NextTryMs == nil || !mustBeParked) {
			problem = fmt.Sprintf("%s%s succeeds without a receipt. %s", group.Target, group.Route, core.NoReceiptFixes)
			n.reportOnce.Do(func() { n.t.Errorf("assenttest: %s", problem) })
		}
	}
	return problem
}
