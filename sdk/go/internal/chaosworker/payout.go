package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"time"

	"assent.example/assent"
	"assent.example/assent/workflow"
)

// As in test/cluster/chaos/lib/payouts.ts.
type payout struct {
	Cents  int    `json:"cents"`
	GID    string `json:"gid"`
	Kind   string `json:"kind"`
	Seller int    `json:"seller"`
}

func payouts() []workflow.Definition {
	interval := workflow.RetryInterval(time.Second)
	transfer := workflow.Define("bank-transfer", pay, interval)
	run := func(flow *workflow.Flow, p payout) (none workflow.Void, err error) {
		if err := flow.Call("debit", origin+"/wallet/debit", p, workflow.Compensation{URL: origin + "/wallet/credit"}); err != nil {
			return none, err
		}
		if p.Kind == "child" {
			return workflow.Child(flow, "transfer", transfer, p)
		}
		return pay(flow, p)
	}
	return []workflow.Definition{
		transfer,
		workflow.Define("payout", run, interval),
		workflow.Define("payout-with-timeout", run, interval, workflow.Timeout(4*time.Second)),
	}
}

func pay(flow *workflow.Flow, p payout) (none workflow.Void, err error) {
	url, payload := origin+"/bank/"+p.GID, map[string]string{"customer": p.GID}
	pivot := []workflow.Option{workflow.Pivot(), workflow.Idempotency{}, workflow.Timeout(time.Second)}
	if p.Kind != "code" {
		return none, flow.Call("pay", url, payload, append(pivot, workflow.RefusedBy(402))...)
	}
	return none, flow.Step("pay", func(ctx context.Context) error {
		body, _ := json.Marshal(payload)
		request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
		if err != nil {
			return err
		}
		request.Header.Set("Idempotency-Key", workflow.IdempotencyKey(ctx))
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		switch response.StatusCode {
		case http.StatusCreated:
			return nil
		case http.StatusPaymentRequired:
			return assent.Fail("declined")
		}
		return errors.New(response.Status)
	}, pivot...)
}
