package assent_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"time"

	"assent.example/assent"
	"assent.example/assent/durable"
)

type Transfer struct {
	Account string `json:"account"`
	Cents   int    `json:"cents"`
}

var client *assent.Client

func ExampleClient() {
	client, err := durable.NewClient(assent.Options{
		Endpoints: []string{"https://assent-1:36789", "https://assent-2:36789", "https://assent-3:36789"},
		Token:     assent.SecretFile("/run/secrets/assent-token"),
		// For the calls that this program makes itself.
		SigningKeys: assent.SecretFile("/run/secrets/shop-keys.json"),
		Targets: []assent.Target{{
			Origin:  "https://api.stripe.com",
			Headers: map[string]assent.TargetHeader{"Authorization": {Prefix: "Bearer", Secret: assent.SecretEnv("STRIPE_KEY")}},
		}},
	})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
}

func ExampleClient_RunSaga() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	err := client.RunSaga(ctx, "transfer-17", assent.Saga{Steps: []assent.SagaStep{
		{Action: "http://bank-a/debit", Compensate: "http://bank-a/refund", Payload: Transfer{"a-1", 500}},
		{Action: "http://bank-b/credit", Pivot: true, UsesBarrier: true, Payload: Transfer{"b-2", 500}},
	}})
	switch {
	case err == nil:
		fmt.Println("done")
	case errors.Is(err, assent.ErrOutcomeUnknown):
		fmt.Println("pending: run it again with the same gid")
	case errors.Is(err, assent.ErrRolledBack):
		fmt.Println("declined:", err)
	default:
		fmt.Println("this call did nothing:", err)
	}
}

func ExampleClient_RunTCC() {
	var seat struct{ Number string }
	err := client.RunTCC(context.Background(), "booking-17", assent.TxOptions{}, func(ctx context.Context, tcc *assent.TCC) error {
		err := tcc.Try(ctx, assent.TCCBranch{Try: "http://seats/hold", Confirm: "http://seats/sell", Cancel: "http://seats/release"}, &seat)
		if err != nil {
			return err
		}
		return tcc.Try(ctx, assent.TCCBranch{
			Try: "http://bank/hold", Confirm: "http://bank/capture", Cancel: "http://bank/release", Payload: Transfer{"a-1", 500},
		}, nil)
	})
	fmt.Println(seat.Number, err)
}

func ExampleIdempotency() {
	succeeded := &assent.Outcome{Field: &assent.OutcomeField{Path: "/status", Success: []any{"succeeded"}}}
	err := client.SubmitSaga(context.Background(), "order-17", assent.Saga{Steps: []assent.SagaStep{
		{
			Action:            "https://pay.example/charges",
			Payload:           map[string]any{"amount": 500, "currency": "eur"},
			Compensate:        "https://pay.example/charges/{id}/refund",
			CompensateInputs:  map[string]assent.Input{"id": {Path: "/id"}},
			Outcome:           succeeded,
			CompensateOutcome: succeeded,
			Idempotency:       &assent.Idempotency{Encoding: "form", RefusedBy: []assent.Refusal{{Status: 402}}},
		},
		{Action: "http://warehouse/ship", Compensate: assent.NoCall},
	}})
	fmt.Println(err)
}

func ExampleRespondContext() {
	ship := func(w http.ResponseWriter, r *http.Request) {
		branch, err := assent.BranchFromRequest(r)
		if err == nil {
			err = fmt.Errorf("the parcel of %s is being packed: %w", branch.GID, assent.ErrOngoing)
		}
		assent.RespondContext(assent.WithBranch(r.Context(), branch), w, err)
	}

	w := httptest.NewRecorder()
	ship(w, httptest.NewRequest("POST", "/ship?gid=g&trans_type=saga&branch_id=01&op=action", nil))
	fmt.Println(w.Code)
	// Output: 425
}
