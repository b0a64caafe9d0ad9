// The refund workflow's worker and client in Go. See ../refunds.test.ts.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"

	"assent.example/assent"
	"assent.example/assent/durable"
)

type Claim struct {
	Customer string `json:"customer"`
	Cents    int    `json:"cents"`
}

type Approval struct {
	Percent int `json:"percent"`
}

type Refund struct {
	Customer string `json:"customer"`
	Cents    int    `json:"cents"`
	Worker   string `json:"worker"`
}

var approval = durable.NewSignal[Approval]("approval")

var refund = durable.Define("refund", func(flow *durable.Flow, claim Claim) (Refund, error) {
	approved, err := approval.Wait(flow)
	if err != nil {
		return Refund{}, err
	}
	return durable.Step(flow, "assess", func(context.Context) (Refund, error) {
		if approved.Percent == 0 {
			return Refund{}, assent.Fail("nothing is approved")
		}
		return Refund{claim.Customer, claim.Cents * approved.Percent / 100, "go"}, nil
	}, durable.ReadOnly{})
})

func request(ctx context.Context, client *assent.Client, queue, gid, claim, approved string) any {
	declared := durable.Declare[Claim, Refund]("refund")
	handle := must(declared.Start(ctx, durable.Remote(client), gid, parse[Claim](claim), durable.Queue(queue)))
	check(approval.Send(ctx, handle, parse[Approval](approved)))
	result, err := handle.Result(ctx)
	var failed *durable.FailedError
	if errors.As(err, &failed) && !errors.Is(err, assent.ErrOutcomeUnknown) {
		return map[string]any{"kind": failed.Kind, "step": failed.Step, "reason": failed.Reason}
	}
	return must(result, err)
}

func main() {
	client := must(durable.NewClient(assent.Options{
		Endpoints: []string{os.Getenv("ASSENT_URL")},
	}))
	if args := os.Args[1:]; len(args) > 0 {
		check(json.NewEncoder(os.Stdout).Encode(request(context.Background(), client, args[0], args[1], args[2], args[3])))
		return
	}
	must(durable.NewWorker(client, durable.WorkerOptions{Queue: "go", Workflows: []durable.Definition{refund}}))
	fmt.Println("ready at the queue go")
	select {}
}

func parse[T any](text string) (value T) {
	check(json.Unmarshal([]byte(text), &value))
	return value
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
