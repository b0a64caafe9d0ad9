package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"assent.example/assent"
	"assent.example/assent/durable"
)

type movement struct {
	Account int     `json:"account"`
	Amount  int     `json:"amount"`
	Padding *string `json:"padding,omitempty"`
}

func retry(maxAttempts int) durable.Retry {
	return durable.Retry{MaxAttempts: maxAttempts, InitialInterval: 200 * time.Millisecond, MaxInterval: 2 * time.Second}
}

var callTimeout = durable.Timeout(3 * time.Second)

// move is a step's code. The bank behind the URL has the barrier.
func move(m movement) func(context.Context) error {
	return func(ctx context.Context) error {
		b, _ := assent.BranchFrom(ctx)
		query := url.Values{"gid": {b.GID}, "trans_type": {b.TransType}, "branch_id": {b.BranchID}, "op": {b.Op}}
		body, _ := json.Marshal(m)
		request, err := http.NewRequestWithContext(ctx, http.MethodPost, origin+"/move?"+query.Encode(), bytes.NewReader(body))
		if err != nil {
			return err
		}
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		switch response.StatusCode {
		case http.StatusOK:
			return nil
		case http.StatusConflict:
			return assent.Fail("refused")
		}
		return errors.New(response.Status)
	}
}

type part struct {
	Kind                 string
	From, To, Amount, Ms int
}

func (p part) duration() time.Duration { return time.Duration(p.Ms) * time.Millisecond }

// timeoutOf returns no option for 0.
func timeoutOf(ms int) durable.WaitOption {
	if ms == 0 {
		return nil
	}
	return durable.Timeout(time.Duration(ms) * time.Millisecond)
}

var approval = durable.NewSignal[bool]("approval")

// As in test/support/planned-workflow.ts.
var planned = durable.Define("planned", func(flow *durable.Flow, plan []part) ([]int, error) {
	signalled := []int{}
	for at, p := range plan {
		if p.Kind != "wait" {
			if err := perform(flow, p, at); err != nil {
				return nil, err
			}
		} else if approved, err := approval.Key(strconv.Itoa(at)).Wait(flow, timeoutOf(p.Ms)); approved {
			signalled = append(signalled, at)
		} else if err == nil {
			return nil, assent.Fail("not approved")
		}
		if p.Amount%3 == 0 {
			if err := flow.Commit(); err != nil {
				return nil, err
			}
		}
	}
	return signalled, nil
}, durable.RetryInterval(time.Second))

func perform(flow *durable.Flow, p part, at int) (err error) {
	out, into := movement{Account: p.From, Amount: -p.Amount}, movement{Account: p.To, Amount: p.Amount}
	named := func(name string) string { return fmt.Sprint(name, "-", at) }
	send := func(name string, m movement, maxAttempts int) *durable.Future[durable.Void] {
		return durable.CallAsync[durable.Void](flow, named(name), origin+"/move", m,
			durable.Compensation{URL: origin + "/move"}, retry(maxAttempts), callTimeout)
	}
	wait := func(futures ...*durable.Future[durable.Void]) error {
		_, err := durable.All(flow, futures...)
		return err
	}
	inAttempts := 0
	switch p.Kind {
	case "sleep":
		flow.Sleep(named("sleep"), p.duration())
		return nil
	case "parallel":
		return wait(send("out", out, 0), send("in", into, 0))
	case "race":
		sent := send("out", out, 0)
		winner := []string{"fast", "slow"}[durable.Select(flow, sent, flow.Timer(named("sleep"), p.duration()))]
		if winner == "fast" {
			err = wait(sent)
		}
		if err == nil {
			err = wait(send(winner, into, 0))
		}
		if err != nil {
			return err
		}
		return wait(sent)
	case "fallback":
		if err = wait(send("card", out, 0)); err != nil {
			flow.Handled(err)
			err = wait(send("wallet", out, 0))
		}
	case "code":
		err = flow.Step(named("out"), move(out), durable.CompensateVoid(move(out)), retry(0))
	case "limited":
		inAttempts = 2
		fallthrough
	default:
		err = wait(send("out", out, 0))
	}
	if err != nil {
		return err
	}
	return wait(send("in", into, inAttempts))
}
