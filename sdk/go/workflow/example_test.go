package workflow_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"time"

	"assent.example/assent"
	"assent.example/assent/workflow"
)

type Order struct {
	Item  string `json:"item"`
	Cents int    `json:"cents"`
}

type Payment struct {
	ID string `json:"id"`
}

func Example() {
	approval := workflow.NewSignal[bool]("approval")
	order := workflow.Define("order", func(flow *workflow.Flow, o Order) (Payment, error) {
		if err := flow.Call("reserve", "http://stock/reserve", o, workflow.Compensation{URL: "http://stock/release"}); err != nil {
			return Payment{}, err
		}
		if approved, err := approval.Wait(flow, workflow.Timeout(72*time.Hour)); err != nil || !approved {
			return Payment{}, assent.Fail("not approved")
		}
		return workflow.Call[Payment](flow, "charge", "http://bank/charge", o)
	})

	client, err := assent.NewClient(assent.Options{Endpoints: []string{"http://127.0.0.1:36789"}})
	if err != nil {
		log.Fatal(err)
	}
	worker, err := workflow.NewWorker(client, workflow.WorkerOptions{
		Callback:  "http://127.0.0.1:3000/",
		Workflows: []workflow.Definition{order},
	})
	if err != nil {
		log.Fatal(err)
	}
	go func() { log.Fatal(http.ListenAndServe("127.0.0.1:3000", worker)) }()

	ctx := context.Background()
	handle, err := order.Start(ctx, worker, "order-17", Order{Item: "book", Cents: 1200})
	if err != nil {
		log.Fatal(err)
	}
	if err := approval.Send(ctx, handle, true); err != nil {
		log.Fatal(err)
	}
	payment, err := handle.Result(ctx)
	if failed := (*workflow.FailedError)(nil); errors.As(err, &failed) {
		log.Fatal("rolled back: ", failed.Reason)
	}
	fmt.Println(payment.ID, err)
}

// A payment provider has idempotency keys instead of a barrier. The refund gets the charge's id from its response.
func ExampleIdempotency() {
	workflow.Define("charge", func(flow *workflow.Flow, o Order) (Payment, error) {
		return workflow.Call[Payment](flow, "charge", "https://provider.example/v1/charges", map[string]int{"amount": o.Cents},
			workflow.Idempotency{}, workflow.Form(), workflow.RefusedBy(402),
			workflow.Compensation{URL: "https://provider.example/v1/refunds", Inputs: map[string]string{"charge": "/id"}})
	})
}

// A subscription charges once in each run, and takes changes of its price until the renewal.
func ExampleSelect() {
	price := workflow.NewRepeatableSignal[int]("price")
	workflow.Define("subscription", func(flow *workflow.Flow, cents int) (none workflow.Void, err error) {
		if err := flow.Call("charge", "http://bank/charge", Order{Cents: cents}); err != nil {
			return none, err
		}
		renewal := flow.Timer("renewal", 30*24*time.Hour)
		for change := price.WaitAsync(flow); workflow.Select(flow, change, renewal) == 0; change = price.WaitAsync(flow) {
			cents, _ = change.Get()
		}
		return none, flow.ContinueAsNew(cents)
	})
}

func ExampleStepName() {
	fmt.Println(workflow.StepName("pay", "seller-7"))
	fmt.Println(workflow.StepName("pay", "ada@example.com"))
	// Output:
	// pay:seller-7
	// pay:ada_example.com:d37acc293de5889d61d70746d6a12c27
}
