package durable_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/http/httptest"
	"strings"
	"time"

	"assent.example/assent"
	"assent.example/assent/durable"
)

type Order struct {
	Item  string `json:"item"`
	Cents int    `json:"cents"`
}

type Payment struct {
	ID string `json:"id"`
}

func Example() {
	approval := durable.NewSignal[bool]("approval")
	order := durable.Define("order", func(flow *durable.Flow, o Order) (Payment, error) {
		if err := flow.Call("reserve", "http://stock/reserve", o, durable.Compensation{URL: "http://stock/release"}); err != nil {
			return Payment{}, err
		}
		if approved, err := approval.Wait(flow, durable.Timeout(72*time.Hour)); err != nil || !approved {
			return Payment{}, assent.Fail("not approved")
		}
		return durable.Call[Payment](flow, "charge", "http://bank/charge", o, durable.Pivot{UsesBarrier: true})
	})

	client, err := durable.NewClient(assent.Options{Endpoints: []string{"http://127.0.0.1:36789"}})
	if err != nil {
		log.Fatal(err)
	}
	worker, err := durable.NewWorker(client, durable.WorkerOptions{Queue: "orders", Workflows: []durable.Definition{order}})
	if err != nil {
		log.Fatal(err)
	}
	defer worker.Shutdown(context.Background())

	ctx := context.Background()
	handle, err := order.Start(ctx, worker, "order-17", Order{Item: "book", Cents: 1200})
	if err != nil {
		log.Fatal(err)
	}
	if err := approval.Send(ctx, handle, true); err != nil {
		log.Fatal(err)
	}
	payment, err := handle.Result(ctx)
	if failed := (*durable.FailedError)(nil); errors.As(err, &failed) {
		log.Fatal("rolled back: ", failed.Reason)
	}
	fmt.Println(payment.ID, err)
}

// A payment provider has idempotency keys instead of a barrier. The refund gets the charge's id from its response.
func ExampleIdempotency() {
	durable.Define("charge", func(flow *durable.Flow, o Order) (Payment, error) {
		succeeded := assent.OutcomeField{Path: "/status", Success: []any{"succeeded"}}
		return durable.Call[Payment](flow, "charge", "https://provider.example/v1/charges", map[string]int{"amount": o.Cents},
			durable.Compensation{URL: "https://provider.example/v1/refunds", Inputs: map[string]string{"charge": "/id"}, Outcome: &succeeded},
			durable.Idempotency{}, durable.Outcome(succeeded), durable.Form(), durable.RefusedBy(402))
	})
}

// A subscription charges once in each run, and takes changes of its price until the renewal.
func ExampleSelect() {
	price := durable.NewRepeatableSignal[int]("price")
	durable.Define("subscription", func(flow *durable.Flow, cents int) (none durable.Void, err error) {
		if err := flow.Call("charge", "http://bank/charge", Order{Cents: cents}, durable.Compensation{URL: "http://bank/refund"}); err != nil {
			return none, err
		}
		renewal := flow.Timer("renewal", 30*24*time.Hour)
		for change := price.WaitAsync(flow); durable.Select(flow, change, renewal) == 0; change = price.WaitAsync(flow) {
			cents, _ = change.Get()
		}
		return none, flow.ContinueAsNew(cents)
	})
}

func ExampleStepName() {
	fmt.Println(durable.StepName("pay", "seller-7"))
	fmt.Println(durable.StepName("pay", "ada@example.com"))
	// Output:
	// pay:seller-7
	// pay:ada_example.com:d37acc293de5889d61d70746d6a12c27
}

func ExampleHandler() {
	debit := durable.Handler(durable.Unsigned{}, func(ctx context.Context, in Order) (int, error) {
		// A real service has a signature.Verifier, and does this under a barrier, because a call can be repeated.
		const balance = 300
		if in.Cents > balance {
			return 0, assent.Fail("the account has only %d cents", balance)
		}
		return balance - in.Cents, nil
	})

	for _, payload := range []string{`{"cents":100}`, `{"cents":500}`} {
		w := httptest.NewRecorder()
		debit.ServeHTTP(w, httptest.NewRequest("POST", "/debit?gid=g&trans_type=saga&branch_id=01&op=action", strings.NewReader(payload)))
		fmt.Println(w.Code, w.Body)
	}
	// Output:
	// 200 200
	// 409 {"dtm_result":"FAILURE","message":"the account has only 300 cents"}
}
