package assenttest_test

import (
	"context"
	"fmt"
	"math/big"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/assenttest"
	"assent.example/assent/durable"
)

type (
	fee struct {
		ID    string
		cents int
	}
	buyer  struct{ ID string }
	seller struct{ ID string }
	masked string
	// A defined type does not have the methods of big.Int.
	units big.Int
)

func (masked) MarshalText() ([]byte, error) { return []byte("***"), nil }

func TestCheckValue(t *testing.T) {
	for at, c := range []struct {
		value any
		want  string
	}{
		{nil, ""},
		{fee{ID: "a"}, ""},
		{map[string]any{"at": time.Now(), "n": 1 << 60, "buyer": &buyer{"a"}, "big": big.NewInt(7)}, ""},
		{struct {
			Cache int   `json:"-"`
			Items []int `json:",omitempty"`
		}{1, []int{}}, ""},
		{[]*fee{{"a", 30}}, "[0].cents is unexported"},
		{map[string]any{"fee": fee{"a", 30}}, "[fee].cents is unexported"},
		{struct{ Amount units }{units(*big.NewInt(7))}, "is unexported"},
		{struct {
			buyer
			seller
		}{buyer{"a"}, seller{"b"}}, "buyer.ID is read back from JSON with another value"},
		{struct{ Token masked }{"secret"}, "Token is read back"},
		{"caf\xe9", "another value"},
		{map[string]int{"\xe9": 1}, "other keys"},
		{struct{ Err error }{context.Canceled}, "cannot be read back"},
	} {
		if err := assenttest.CheckValue(c.value); (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("value %d gives %v, want %q", at, err, c.want)
		}
	}
}

// A recorder keeps where each reported value was.
type recorder struct {
	testing.TB
	mu     sync.Mutex
	places []string
}

func (r *recorder) Errorf(_ string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.places = append(r.places, fmt.Sprint(args[len(args)-1]))
}

func TestWatchValues(t *testing.T) {
	node, server := assenttest.Start(t), httptest.NewUnstartedServer(nil)
	lossy, signal := fee{"a", 30}, durable.NewSignal[fee]("fee")
	w := durable.Define("order", func(flow *durable.Flow, _ fee) (fee, error) {
		if _, err := signal.Wait(flow); err != nil {
			return lossy, err
		}
		_, err := durable.Step(flow, "quote", func(context.Context) (fee, error) { return lossy, nil }, durable.ReadOnly{})
		return lossy, err
	})
	worker, err := durable.NewWorker(node.NewClient(assent.Options{}), durable.WorkerOptions{
		Callback: "http://" + server.Listener.Addr().String(), Verifier: durable.Unsigned{}, Workflows: []durable.Definition{w}, SkipProbe: true,
	})
	if err != nil {
		t.Fatal(err)
	}
	server.Config.Handler = worker
	server.Start()
	defer server.Close()
	reports := &recorder{TB: t}
	assenttest.WatchValues(reports, worker)

	h, err := w.Start(t.Context(), worker, "order-1", lossy)
	if err == nil {
		err = signal.Send(t.Context(), h, lossy)
	}
	if err == nil {
		_, err = h.Result(t.Context())
	}
	reports.mu.Lock()
	defer reports.mu.Unlock()
	want := []string{"the input of workflow order", "the signal fee", "the result of step quote", "the result of workflow order"}
	if err != nil || !slices.Equal(reports.places, want) {
		t.Fatalf("got %q and %v, want %q", reports.places, err, want)
	}
}
