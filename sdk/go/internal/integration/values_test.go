package integration

// Generates values with encoding/json's usual types and tags, and passes each through every place that stores one.

import (
	"bytes"
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"math/big"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"reflect"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/assenttest"
	"assent.example/assent/barrier"
	"assent.example/assent/durable"
)

type stamps struct {
	Created time.Time  `json:"created_at"`
	Due     *time.Time `json:"due_at,omitempty"`
}

type line struct {
	SKU   string `json:"sku,omitempty"`
	Cents int32  `json:"cents,omitzero"`
}

type invoice struct {
	stamps
	ID       int64 `json:"id,string"`
	Untagged string
	//lint:ignore SA5008 The field is named "-" on purpose.
	Dash     bool            `json:"-,"`
	Rate     float64         `json:"rate,omitempty"`
	Small    float32         `json:"small"`
	Note     *string         `json:"note"`
	Paid     time.Time       `json:"paid_at,omitzero"`
	Lines    []line          `json:"lines"`
	ByCode   map[string]line `json:"by_code,omitempty"`
	ByNumber map[int32]bool  `json:"by_number"`
	Pair     [2]int32        `json:"pair"`
	Scan     []byte          `json:"scan"`
	Address  netip.Addr      `json:"address"`
	Extra    any             `json:"extra"`
	Raw      json.RawMessage `json:"raw,omitempty"`
	Null     sql.NullString  `json:"null"`
}

// wide has numbers that a float64 would round, which a signal does not take.
type wide struct {
	ID     int64
	Units  *big.Int
	Number json.Number
}

var isLaterDay atomic.Bool

// A dated value is valid only on the first day.
type dated[T any] struct {
	Value T `json:"value"`
}

func (dated[T]) Validate() error {
	if isLaterDay.Load() {
		return errors.New("its date has passed")
	}
	return nil
}

var texts = []string{"", "a", "A", "0", "10", "ada@example.com", "FAILURE", "ONGOING", "null", "<&>", "müller 😀", "\u2028\x00\n\"\\", "!unrecorded: ", " 007 "}

func oneOf[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

func fill(random *rand.Rand, v reflect.Value) {
	switch target := v.Addr().Interface().(type) {
	case *time.Time:
		*target = oneOf(random, time.Time{}, time.Unix(random.Int64N(4e9), random.Int64N(1e9)).In(time.FixedZone("", 19800)))
	case *netip.Addr:
		*target = oneOf(random, netip.Addr{}, netip.IPv6Loopback())
	case *big.Int:
		target.Lsh(big.NewInt(random.Int64()), 40)
	case *json.Number:
		*target = oneOf[json.Number](random, "10.50", "0.12345678901234567890123", "1e2")
	case *json.RawMessage:
		*target = oneOf(random, nil, json.RawMessage(`{"b": 1, "a": [null]}`))
	case *any:
		*target = oneOf[any](random, nil, 7, 0.1, oneOf(random, texts...), []any{true, nil}, map[string]any{"a": line{"x", 0}, "A": line{"", 1}})
	case *invoice:
		fillKind(random, reflect.ValueOf(&target.stamps).Elem())
		fillKind(random, v)
	default:
		fillKind(random, v)
	}
}

func fillKind(random *rand.Rand, v reflect.Value) {
	made := func(t reflect.Type) reflect.Value {
		value := reflect.New(t).Elem()
		fill(random, value)
		return value
	}
	if v.Kind() != reflect.Struct && random.IntN(4) == 0 {
		return
	}
	switch v.Kind() {
	case reflect.Bool:
		v.SetBool(true)
	case reflect.String:
		v.SetString(oneOf(random, texts...))
	case reflect.Int32, reflect.Int64:
		v.SetInt(oneOf(random, -1, 300, math.MaxInt64, random.Int64()))
	case reflect.Uint8:
		v.SetUint(random.Uint64())
	case reflect.Float32, reflect.Float64:
		v.SetFloat(oneOf(random, 0.1, 1e21, -1e-7, random.Float64()))
	case reflect.Pointer:
		v.Set(made(v.Type().Elem()).Addr())
	case reflect.Slice, reflect.Array:
		if v.Kind() == reflect.Slice {
			length := random.IntN(4)
			v.Set(reflect.MakeSlice(v.Type(), length, length))
		}
		for at := range v.Len() {
			fill(random, v.Index(at))
		}
	case reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		for range random.IntN(5) {
			v.SetMapIndex(made(v.Type().Key()), made(v.Type().Elem()))
		}
	case reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() {
				fill(random, value)
			}
		}
	}
}

// contentOf is the value's JSON with sorted keys and exact numbers.
func contentOf(value any) string {
	decoder := json.NewDecoder(bytes.NewReader(must(json.Marshal(value))))
	decoder.UseNumber()
	var tree any
	must(0, decoder.Decode(&tree))
	return string(must(json.Marshal(tree)))
}

// A journey is one workflow, which notes what each reader of its value gets.
type journey struct {
	gid, content, key string
	mu                sync.Mutex
	reads             map[string]bool
}

type journeys struct {
	t       *testing.T
	random  *rand.Rand
	barrier *barrier.Barrier[*sql.Tx]
	mux     *http.ServeMux
	url     string
	// byGID is complete before the first workflow starts.
	byGID     map[string]*journey
	workflows []durable.Definition
	// The stages of all journeys, in their order.
	start, repeat, end, check []func(*durable.Worker)
}

func (all *journeys) read(gid, reader string, value any) {
	j := all.byGID[gid]
	if got := contentOf(value); got != j.content {
		all.t.Errorf("%s: %s is %s, want %s", gid, reader, got, j.content)
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.reads[reader] = true
}

func gidOf(ctx context.Context) string {
	branch, _ := assent.BranchFrom(ctx)
	return branch.GID
}

var goOn = durable.NewSignal[bool]("go")

func defineJourney[T any](all *journeys, name string, hasSignal bool) *durable.Workflow[T, T] {
	all.mux.Handle("/debit/"+name, repeated(durable.Handler(durable.Unsigned{}, func(ctx context.Context, in dated[T]) (T, error) {
		stored, err := barrier.Remember(ctx, all.barrier, func(*sql.Tx) (dated[T], error) { return in, nil })
		all.read(gidOf(ctx), "a stored result", stored.Value)
		return stored.Value, err
	})))
	all.mux.Handle("/refund/"+name, durable.VoidHandler(durable.Unsigned{}, func(ctx context.Context, in dated[T]) error {
		all.read(gidOf(ctx), "a compensation's payload", in.Value)
		return barrier.Undo(ctx, all.barrier, func(_ *sql.Tx, stored dated[T]) error {
			all.read(gidOf(ctx), "a compensation's stored result", stored.Value)
			return nil
		})
	}))
	child := durable.Define(name+"-child", func(_ *durable.Flow, in T) (T, error) { return in, nil })
	parent := durable.Define(name, func(flow *durable.Flow, in T) (T, error) {
		gid := flow.GID()
		all.read(gid, "the input", in)
		response, callErr := durable.Call[T](flow, "call", all.url+"/debit/"+name, dated[T]{in}, durable.Compensation{URL: all.url + "/refund/" + name})
		all.read(gid, "a response", response)
		result, codeErr := durable.Step(flow, durable.StepName("code", all.byGID[gid].key), func(context.Context) (T, error) { return in, nil },
			durable.Compensate(func(_ context.Context, result *T) error {
				all.read(gid, "a compensation's result", *result)
				return nil
			}))
		all.read(gid, "a step's result", result)
		result, childErr := durable.Child(flow, "child", child, in)
		all.read(gid, "a child's result", result)
		if hasSignal {
			data, _ := durable.NewSignal[T]("data").Key(all.byGID[gid].key).Wait(flow)
			all.read(gid, "a signal", data)
		}
		succeeds, _ := goOn.Wait(flow)
		if !succeeds {
			return in, assent.Fail("withdrawn")
		}
		return in, errors.Join(callErr, codeErr, childErr)
	})
	all.workflows = append(all.workflows, parent, child)
	return parent
}

// repeated loses the first response of each call.
func repeated(next http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		body := must(io.ReadAll(r.Body))
		for _, response := range []http.ResponseWriter{httptest.NewRecorder(), w} {
			r.Body = io.NopCloser(bytes.NewReader(body))
			next.ServeHTTP(response, r)
		}
	}
}

func addJourneys[T any](all *journeys, name string, count int, hasSignal bool) {
	t, w := all.t, defineJourney[T](all, name, hasSignal)
	for n := range count {
		var value T
		fill(all.random, reflect.ValueOf(&value).Elem())
		if err := assenttest.CheckValue(value); err != nil {
			t.Errorf("the kit reports %s: %v", contentOf(value), err)
		}
		j := &journey{gid: fmt.Sprint("values-", name, "-", n), content: contentOf(value), key: oneOf(all.random, texts...), reads: map[string]bool{}}
		all.byGID[j.gid] = j
		report := func(what string, err error) {
			if err != nil {
				t.Errorf("%s: %s with %s: %v", j.gid, what, j.content, err)
			}
		}
		succeeds := n%2 == 0
		all.start = append(all.start, func(worker *durable.Worker) {
			_, err := w.Start(t.Context(), worker, j.gid, value)
			if report("the start", err); hasSignal {
				report("the signal", durable.NewSignal[T]("data").Key(j.key).Send(t.Context(), w.Handle(worker, j.gid), value))
			}
		})
		all.repeat = append(all.repeat, func(worker *durable.Worker) {
			_, err := w.Start(t.Context(), worker, j.gid, value)
			report("the repeat of the start", err)
		})
		all.end = append(all.end, func(worker *durable.Worker) {
			report("the end", goOn.Send(t.Context(), w.Handle(worker, j.gid), succeeds))
		})
		all.check = append(all.check, func(worker *durable.Worker) {
			h, readers := w.Handle(worker, j.gid), 8
			if status := must(h.Status(t.Context())); status.State != durable.Succeeded && status.State != durable.Failed {
				report("the workflow", fmt.Errorf("it is stuck: %s", status.Error))
				return
			}
			if result, err := h.Result(t.Context()); succeeds {
				report("the result", err)
				all.read(j.gid, "the result", result)
				readers = 6
			}
			if hasSignal {
				readers++
			}
			if len(j.reads) != readers {
				t.Errorf("%s was read only as %q", j.gid, slices.Sorted(maps.Keys(j.reads)))
			}
		})
	}
}

func TestWhatWasAcceptedCanBeReadLater(t *testing.T) {
	defer isLaterDay.Store(false)
	seed, _ := strconv.ParseUint(os.Getenv("PROPERTY_SEED"), 10, 64)
	node, mux := assenttest.Start(t), http.NewServeMux()
	server := httptest.NewServer(mux)
	defer server.Close()
	all := &journeys{t: t, random: rand.New(rand.NewPCG(seed, 0)), barrier: sqlBank(t, "pgx", "postgresql").Barrier, mux: mux, url: server.URL, byGID: map[string]*journey{}}
	addJourneys[dated[invoice]](all, "invoice", 20, true)
	addJourneys[dated[map[string]line]](all, "map", 6, true)
	addJourneys[dated[wide]](all, "wide", 4, false)
	addJourneys[*invoice](all, "pointer", 4, true)
	addJourneys[[]line](all, "slice", 4, true)
	addJourneys[string](all, "string", 8, true)
	addJourneys[any](all, "any", 6, true)
	addJourneys[int64](all, "int64", 2, false)
	addJourneys[time.Time](all, "time", 2, true)
	addJourneys[[]byte](all, "bytes", 2, true)

	var current atomic.Pointer[durable.Worker]
	mux.HandleFunc("/callback", func(w http.ResponseWriter, r *http.Request) { current.Load().ServeHTTP(w, r) })
	day := func(stages ...[]func(*durable.Worker)) {
		worker := must(durable.NewWorker(node.NewClient(assent.Options{}), durable.WorkerOptions{Callback: server.URL + "/callback", Verifier: durable.Unsigned{}, Workflows: all.workflows, SkipProbe: true}))
		current.Store(worker)
		for _, stage := range stages {
			for _, run := range stage {
				run(worker)
			}
			node.Skip(time.Second)
		}
		is(t, worker.Shutdown(t.Context()), nil)
	}
	day(all.start)
	isLaterDay.Store(true)
	day(all.repeat, all.end, all.check, all.repeat)
}
