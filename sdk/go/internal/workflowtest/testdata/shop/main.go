// A worker that upgrade_test.go builds with several releases of the SDK.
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
)

var nodeURL, bankURL = os.Args[1], os.Args[2]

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

func main() {
	worker := newWorker()
	http.Handle("/callback", worker)
	http.HandleFunc("/start/{workflow}/{gid}", func(_ http.ResponseWriter, r *http.Request) {
		starters[r.PathValue("workflow")](r.Context(), worker, Order{r.PathValue("gid"), 50})
	})
	fmt.Println(httptest.NewServer(http.DefaultServeMux).URL)
	must(io.Copy(io.Discard, os.Stdin))
	check(worker.Shutdown(context.Background()))
}

var starters = map[string]func(context.Context, host, Order){
	"order": func(ctx context.Context, host host, o Order) { must(order.Start(ctx, host, o.ID, o)) },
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
