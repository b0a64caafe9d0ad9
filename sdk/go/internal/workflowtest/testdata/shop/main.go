// A worker that upgrade_test.go builds with several releases of the SDK. This file has only the API of 0.20.4.
//
// Its arguments are the URLs of the node and of the test's server. It prints its own, and ends with its input.
package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"time"

	"assent.example/assent"
	"assent.example/assent/workflow"
)

var (
	nodeURL, bankURL = os.Args[1], os.Args[2]
	workflows        = []workflow.Definition{order, parcel}
)

type Order struct {
	ID    string `json:"id"`
	Cents int    `json:"cents"`
}

func (o Order) url(effect string) string { return bankURL + "/" + o.ID + "/" + effect }

func (o Order) book(effect string) error {
	response, err := http.Post(o.url(effect), "", nil)
	if err != nil {
		return err
	}
	return response.Body.Close()
}

func (o Order) hold(context.Context) (string, error) { return "h1", o.book("hold") }

func (o Order) release(_ context.Context, id *string) error { return o.book("release-" + *id) }

var parcel = workflow.Define("parcel", func(flow *workflow.Flow, o Order) (int, error) {
	return o.Cents, flow.Call("pack", o.url("pack"), o, workflow.Compensation{URL: o.url("unpack")})
})

var order = workflow.Define("order", func(flow *workflow.Flow, o Order) (int, error) {
	must(workflow.Step(flow, "hold", o.hold, workflow.CompensateResult(o.release)))
	// A replay stops at a changed payload, so this also compares the time, the random number and the patch.
	payload := []any{o, flow.Now(), flow.Random(), flow.Patched("fee")}
	check(flow.Call(workflow.StepName("charge", "Zoë"), o.url("charge"), payload, workflow.Compensation{URL: o.url("refund")}, workflow.Idempotency{}))
	cents := must(workflow.Child(flow, "first", parcel, o)) + must(workflow.FanOut(flow, "rest", parcel, []Order{o}, 1))[0]
	flow.Sleep("review", time.Hour)
	if !must(workflow.NewSignal[bool]("approval").Wait(flow)) {
		return 0, assent.Fail("not approved")
	}
	return cents, flow.Call("ship", o.url("ship"), o)
})

func main() {
	client := must(assent.NewClient(assent.Options{Endpoints: []string{nodeURL}}))
	worker := must(workflow.NewWorker(client, workflow.WorkerOptions{Callback: bankURL + "/callback", Workflows: workflows, SkipVerify: true}))
	http.Handle("/callback", worker)
	http.HandleFunc("/start/{workflow}/{gid}", func(_ http.ResponseWriter, r *http.Request) {
		starters[r.PathValue("workflow")](r.Context(), worker, Order{r.PathValue("gid"), 50})
	})
	fmt.Println(httptest.NewServer(http.DefaultServeMux).URL)
	must(io.Copy(io.Discard, os.Stdin))
	check(worker.Shutdown(context.Background()))
}

var starters = map[string]func(context.Context, workflow.Host, Order){
	"order": func(ctx context.Context, host workflow.Host, o Order) { must(order.Start(ctx, host, o.ID, o)) },
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
