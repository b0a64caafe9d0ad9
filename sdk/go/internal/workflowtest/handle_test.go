package workflowtest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/durable"
)

func TestALongPollIsRetriedWithoutWaiting(t *testing.T) {
	waits := make(chan string, 10)
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		waits <- r.URL.Query().Get("wait")
		switch len(waits) {
		case 1:
			w.WriteHeader(http.StatusBadGateway)
		case 2:
			fmt.Fprint(w, `{"workflow":"w","status":"prepared"}`)
		default:
			fmt.Fprint(w, `{"workflow":"w","status":"succeed","result":"7"}`)
		}
	}))
	defer node.Close()
	client, err := durable.NewClient(assent.Options{Endpoints: []string{node.URL}})
	must(t, err)
	result, err := durable.Declare[int, int]("w").Handle(durable.Remote(client), "g").Result(context.Background())
	must(t, err)
	if got := fmt.Sprintf("%d %q %q %q", result, <-waits, <-waits, <-waits); got != `7 "true" "" "true"` {
		t.Fatalf("the result and the polls were %s", got)
	}
}

// A slow machine can only make fewer polls.
func TestPollsThatAreNotHeldBackOff(t *testing.T) {
	var polls atomic.Int32
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		polls.Add(1)
		fmt.Fprint(w, `{"workflow":"w","status":"prepared"}`)
	}))
	defer node.Close()
	client, err := durable.NewClient(assent.Options{Endpoints: []string{node.URL}})
	must(t, err)
	ctx, cancel := context.WithTimeout(context.Background(), 500*time.Millisecond)
	defer cancel()
	_, err = durable.Declare[int, int]("w").Handle(durable.Remote(client), "g").Result(ctx)
	if !errors.Is(err, assent.ErrOutcomeUnknown) || polls.Load() > 10 {
		t.Fatalf("%d polls ended with %v", polls.Load(), err)
	}
}
