package durable_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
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

type (
	flow = *durable.Flow
	void = durable.Void
)

var proceed = durable.NewSignal[void]("proceed")

// A program serves one callback URL through any number of deploys, and keeps a ledger of effects and log messages.
type program struct {
	t      *testing.T
	node   *assenttest.Node
	client *assent.Client
	mux    *http.ServeMux
	url    string
	gid    string
	worker atomic.Pointer[durable.Worker]

	mu       sync.Mutex
	ledger   []string
	warnings []string
}

var tenantKey, loggerKey = new(int), new(int)

// scenes runs each on the same node, with a program of its own.
func scenes(t *testing.T, flags ...string) func(name string, scene func(*testing.T, *program)) {
	node, count := assenttest.Start(t, flags...), 0
	return func(name string, scene func(*testing.T, *program)) {
		t.Run(name, func(t *testing.T) {
			count++
			p := &program{t: t, node: node, mux: http.NewServeMux(), gid: fmt.Sprint("g-", count)}
			// The test kit's client would fail the scenes that leave out a receipt on purpose.
			p.client = must(durable.NewClient(assent.Options{Endpoints: []string{node.URL}, Logger: slog.New(slog.NewTextHandler(p, nil))}))
			p.mux.HandleFunc("/callback", func(w http.ResponseWriter, r *http.Request) {
				p.worker.Load().ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), tenantKey, "of the callback")))
			})
			server := httptest.NewServer(p.mux)
			t.Cleanup(server.Close)
			p.url = server.URL
			scene(t, p)
		})
	}
}

// Write notes the message of each log line at the level INFO, and keeps warnings apart.
func (p *program) Write(line []byte) (int, error) {
	if _, message, ok := strings.Cut(string(line), "level=WARN msg="); ok {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.warnings = append(p.warnings, message)
		return len(line), nil
	}
	if _, message, ok := strings.Cut(string(line), "level=INFO msg="); ok {
		_ = p.note("log %s", strings.Fields(message)[0])
	}
	return len(line), nil
}

func (p *program) deploy(workflows ...durable.Definition) *durable.Worker {
	worker := must(durable.NewWorker(p.client, durable.WorkerOptions{Callback: p.url + "/callback", Verifier: durable.Unsigned{}, Workflows: workflows, SkipProbe: true,
		StepContext: func(ctx context.Context) context.Context { return context.WithValue(ctx, loggerKey, "of the worker") },
	}))
	p.t.Cleanup(func() { _ = worker.Close() })
	if old := p.worker.Swap(worker); old != nil {
		check(old.Shutdown(p.t.Context()))
	}
	return worker
}

func define(run func(flow) error, options ...durable.DefineOption) *durable.Workflow[void, void] {
	return durable.Define("w", func(f flow, _ void) (void, error) { return void{}, run(f) }, options...)
}

func (p *program) start(run func(flow) error) *durable.Handle[void] {
	w := define(run)
	return must(w.Start(p.t.Context(), p.deploy(w), p.gid, void{}))
}

func (p *program) note(format string, args ...any) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ledger = append(p.ledger, fmt.Sprintf(format, args...))
	return nil
}

func (p *program) does(entry string) func(context.Context) error {
	return func(context.Context) error { return p.note("%s", entry) }
}

func (p *program) entries() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.ledger)
}

func (p *program) expectLedger(want ...string) {
	p.t.Helper()
	if got := p.entries(); !slices.Equal(got, want) {
		p.t.Fatalf("the ledger has %q, want %q", got, want)
	}
}

// await polls until the workflow's state, what it waits for, or its error has the text.
func (p *program) await(h *durable.Handle[void], text string) {
	p.t.Helper()
	for deadline := time.Now().Add(30 * time.Second); ; time.Sleep(5 * time.Millisecond) {
		s := must(h.Status(p.t.Context()))
		if string(s.State) == text || strings.Contains(s.WaitingFor+s.Error, text) {
			return
		}
		if time.Now().After(deadline) {
			p.t.Fatalf("the status is %+v, want %q", s, text)
		}
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

// unmarking takes the mark "defaults" and the ending all or nothing out of the starts that it sends.
type unmarking struct{}

func (unmarking) RoundTrip(r *http.Request) (*http.Response, error) {
	body := bytes.Replace(must(io.ReadAll(r.Body)), []byte(`\"defaults\":\"1.0\",`), nil, 1)
	body = bytes.Replace(body, []byte(`,"all_or_nothing":true`), nil, 1)
	r = r.Clone(r.Context())
	r.Body, r.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	return http.DefaultTransport.RoundTrip(r)
}

// startUnmarked deploys the function, and begins a workflow as an SDK without the mark "defaults" did.
func (p *program) startUnmarked(run func(flow) error) *durable.Handle[void] {
	w, client := define(run), must(durable.NewClient(assent.Options{Endpoints: []string{p.node.URL}, HTTPClient: &http.Client{Transport: unmarking{}}}))
	worker := p.deploy(w)
	must(w.Start(p.t.Context(), durable.Remote(client), p.gid, void{}, durable.Callback(p.url+"/callback")))
	return w.Handle(worker, p.gid)
}
