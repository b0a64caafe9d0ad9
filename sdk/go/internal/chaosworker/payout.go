package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"time"

	"assent.example/assent"
	"assent.example/assent/durable"
)

// As in test/cluster/chaos/lib/payouts.ts.
type payout struct {
	Cents  int    `json:"cents"`
	GID    string `json:"gid"`
	Kind   string `json:"kind"`
	Seller int    `json:"seller"`
}

func payouts() []durable.Definition {
	interval := durable.RetryInterval(time.Second)
	transfer := durable.Define("bank-transfer", pay, interval)
	run := func(flow *durable.Flow, p payout) (none durable.Void, err error) {
		if err := flow.Call("debit", origin+"/wallet/debit", p, durable.Compensation{URL: origin + "/wallet/credit"}); err != nil {
			return none, err
		}
		if p.Kind == "child" {
			return durable.Child(flow, "transfer", transfer, p)
		}
		return pay(flow, p)
	}
	return []durable.Definition{
		transfer,
		durable.Define("payout", run, interval),
		durable.Define("payout-with-timeout", run, interval, durable.Timeout(4*time.Second), durable.CancelOnTimeout()),
	}
}

func pay(flow *durable.Flow, p payout) (none durable.Void, err error) {
	url, payload := origin+"/bank/"+p.GID, map[string]string{"customer": p.GID}
	key, timeout := durable.Idempotency{}, durable.Timeout(time.Second)
	if p.Kind != "code" {
		return none, flow.Call("pay", url, payload, durable.Pivot{}, key, durable.SuccessAny2xx(), timeout, durable.RefusedBy(402))
	}
	return none, flow.Step("pay", func(ctx context.Context) error {
		body, _ := json.Marshal(payload)
		request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
		if err != nil {
			return err
		}
		request.Header.Set("Idempotency-Key", durable.IdempotencyKey(ctx))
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
	}, durable.Pivot{}, key, timeout)
}
