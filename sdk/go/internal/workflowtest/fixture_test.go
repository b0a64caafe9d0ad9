// Package workflowtest has the tests of package durable whose workflows make mistakes on purpose, which assent-vet would
// report.
package workflowtest

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/assenttest"
	"assent.example/assent/durable"
)

const day = 24 * time.Hour

type (
	flow = *durable.Flow
	void = durable.Void
)

// A program serves one callback URL through any number of deploys, and keeps a ledger of its steps' effects.
type program struct {
	t      *testing.T
	node   *assenttest.Node
	client *assent.Client
	url    string
	worker atomic.Pointer[durable.Worker]

	mu     sync.Mutex
	ledger []string
}

func newProgram(t *testing.T, node *assenttest.Node) *program {
	p := &program{t: t, node: node}
	p.client = node.NewClient(assent.Options{Logger: slog.New(slog.DiscardHandler)})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		p.worker.Load().ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	p.url = server.URL
	return p
}

func (p *program) deploy(workflows ...durable.Definition) *durable.Worker {
	p.t.Helper()
	worker, err := durable.NewWorker(p.client, durable.WorkerOptions{Verifier: durable.Unsigned{}, Callback: p.url, Workflows: workflows, SkipProbe: true})
	must(p.t, err)
	p.t.Cleanup(func() { _ = worker.Close() })
	if old := p.worker.Swap(worker); old != nil {
		must(p.t, old.Shutdown(p.t.Context()))
	}
	return worker
}

func (p *program) gid() string { return strings.ReplaceAll(p.t.Name(), "/", ".") }

// start deploys the function as the workflow "w", and starts it.
func (p *program) start(run func(flow) error, options ...durable.DefineOption) *durable.Handle[void] {
	p.t.Helper()
	w := define(run, options...)
	h, err := w.Start(p.t.Context(), p.deploy(w), p.gid(), void{})
	must(p.t, err)
	return h
}

func define(run func(flow) error, options ...durable.DefineOption) *durable.Workflow[void, void] {
	return durable.Define("w", func(f flow, _ void) (void, error) { return void{}, run(f) }, options...)
}

func (p *program) note(entry string) func(context.Context) error {
	return func(context.Context) error {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.ledger = append(p.ledger, entry)
		return nil
	}
}

// pay takes a step with a compensation.
func (p *program) pay(f flow, name string) error {
	return f.Step(name, p.note(name), durable.CompensateVoid(p.note("undo "+name)))
}

func (p *program) expectLedger(want ...string) {
	p.t.Helper()
	p.mu.Lock()
	defer p.mu.Unlock()
	if !slices.Equal(p.ledger, want) {
		p.t.Fatalf("the ledger has %q, want %q", p.ledger, want)
	}
}

// expectStop waits until the workflow shows this error, and checks that it is neither finished nor rolled back.
func (p *program) expectStop(h *durable.Handle[void], text string) {
	p.t.Helper()
	var status durable.Status
	eventually(p.t, func() bool {
		var err error
		status, err = h.Status(p.t.Context())
		must(p.t, err)
		return status.Error != "" || status.State != durable.Running
	})
	if status.State != durable.Running || !strings.Contains(status.Error, text) {
		p.t.Fatalf("the status is %+v, want a running workflow with the error %q", status, text)
	}
	// Otherwise later skips would go through all its retries.
	p.t.Cleanup(func() {
		response, err := http.Post(p.node.URL+"/api/dtmsvr/forceStop", "application/json", strings.NewReader(`{"gid":"`+h.GID()+`"}`))
		must(p.t, err)
		response.Body.Close()
	})
}

func eventually(t *testing.T, condition func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !condition(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the condition did not come true")
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func resultOf[T any](t *testing.T, h *durable.Handle[T]) (T, error) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	return h.Result(ctx)
}

func expectSuccess(t *testing.T, h *durable.Handle[void]) {
	t.Helper()
	_, err := resultOf(t, h)
	must(t, err)
}

// scenes runs each on the same node, with a program of its own.
func scenes(t *testing.T) func(name string, scene func(*testing.T, *program)) {
	node := assenttest.Start(t)
	return func(name string, scene func(*testing.T, *program)) {
		t.Run(name, func(t *testing.T) { scene(t, newProgram(t, node)) })
	}
}
