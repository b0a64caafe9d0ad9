package workflowtest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/durable"
)

func awaitFailure[T any](t *testing.T, h *durable.Handle[T]) error {
	t.Helper()
	_, err := resultOf(t, h)
	if failed := (*durable.FailedError)(nil); !errors.As(err, &failed) {
		t.Fatalf("got %v, want a failed workflow", err)
	}
	return err
}

func TestWhatCountsAsAFailure(t *testing.T) {
	scene := scenes(t)
	scene("the error of All covers all its futures", func(t *testing.T, p *program) {
		expectSuccess(t, p.start(func(f flow) error {
			_ = p.pay(f, "charge")
			if _, err := durable.All(f, durable.StepAsync(f, "a", refuse, durable.NoCompensation{}), nil, durable.StepAsync(f, "b", refuse, durable.NoCompensation{})); err != nil {
				f.Handled(err)
				return p.pay(f, "supplier")
			}
			return nil
		}))
		p.expectLedger("charge", "supplier")
	})

	scene("a refusal under a sentinel rolls back", func(t *testing.T, p *program) {
		_ = awaitFailure(t, p.start(func(f flow) error {
			_ = p.pay(f, "charge")
			_, err := durable.Step(f, "ship", refuse, durable.NoCompensation{})
			return fmt.Errorf("%w: %w", errors.New("shipping"), err)
		}))
		p.expectLedger("charge", "undo charge")
	})

	scene("a workflow that is partly committed is no refusal", func(t *testing.T, p *program) {
		partly := awaitFailure(t, p.start(func(f flow) error {
			return errors.Join(p.pay(f, "card"), f.Commit(), assent.Fail("no such mailbox"))
		}))
		response := httptest.NewRecorder()
		if assent.RespondContext(t.Context(), response, partly); response.Code != http.StatusInternalServerError {
			t.Errorf("a handler responds with %d", response.Code)
		}
		order := define(func(f flow) error {
			if f.Step("card", func(context.Context) error { return assent.Fail("unpaid: %w", partly) }, durable.NoCompensation{}, durable.Retry{InitialInterval: time.Hour}) != nil {
				return p.pay(f, "wallet")
			}
			return nil
		})
		h, err := order.Start(t.Context(), p.deploy(order), "order", void{})
		must(t, err)
		p.expectStop(h, "no such mailbox")
		p.expectLedger("card")
	})

	for name, depth := range map[string]int{"its own": 1, "a nested": 2} {
		scene("a step does not succeed once the SDK has ended "+name+" goroutine", func(t *testing.T, p *program) {
			h := p.start(func(f flow) error {
				_ = p.pay(f, "debit")
				return f.Step("payouts", func(ctx context.Context) error {
					inGoroutines(depth, func() { _ = p.note("payout in " + f.Now().String())(ctx) })
					return nil
				}, durable.NoCompensation{}, durable.Retry{InitialInterval: time.Millisecond})
			})
			p.expectStop(h, "outside the goroutine")
			p.node.Skip(time.Minute)
			must(t, h.Cancel(t.Context(), "stuck"))
			_ = awaitFailure(t, h)
			p.expectLedger("debit", "undo debit")
		})
	}

	scene("a step without a compensation is listed when the attempts are used up", func(t *testing.T, p *program) {
		err := awaitFailure(t, p.start(func(f flow) error {
			_ = f.Step("charge", p.note("charge"), durable.NoCompensation{})
			return f.Step("ship", func(context.Context) error { return errors.New("down") }, durable.NoCompensation{}, durable.Retry{MaxAttempts: 1})
		}))
		var failed *durable.FailedError
		if !errors.As(err, &failed) || !slices.Contains(failed.Effects, assent.Effect{GID: p.gid(), Step: "charge", State: "done"}) {
			t.Fatalf("got %#v", err)
		}
	})
}

func inGoroutines(depth int, call func()) {
	if depth == 0 {
		call()
		return
	}
	var group sync.WaitGroup
	group.Add(1)
	go func() {
		defer group.Done()
		inGoroutines(depth-1, call)
	}()
	group.Wait()
}

// proxy forwards to the node, unless intercept panics.
func (p *program) proxy(intercept func(*http.Request)) *assent.Client {
	target, err := url.Parse(p.node.URL)
	must(p.t, err)
	forward := httputil.NewSingleHostReverseProxy(target)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		intercept(r)
		forward.ServeHTTP(w, r)
	}))
	p.t.Cleanup(server.Close)
	client, err := durable.NewClient(assent.Options{Endpoints: []string{server.URL}, TotalTimeout: 2 * time.Minute})
	must(p.t, err)
	return client
}

func TestADeployRejectsNoValidStart(t *testing.T) {
	t.Parallel()
	scene := scenes(t)
	scene("a closed worker leaves the run to another", func(t *testing.T, p *program) {
		w := define(func(f flow) error { return p.pay(f, "charge") })
		closed, err := durable.NewWorker(p.client, durable.WorkerOptions{Verifier: durable.Unsigned{}, Callback: p.url, Workflows: []durable.Definition{w}})
		must(t, errors.Join(err, closed.Shutdown(t.Context())))
		p.deploy(w)
		h, err := w.Start(t.Context(), closed, p.gid(), void{})
		must(t, err)
		expectSuccess(t, h)
		p.expectLedger("charge")

		response := httptest.NewRecorder()
		closed.ServeHTTP(response, httptest.NewRequest("POST", "/?gid=g&trans_type=workflow&branch_id=00&op=w", nil))
		if response.Code != http.StatusTooEarly || response.Header().Get("Connection") != "close" {
			t.Errorf("its callback gets %d %v", response.Code, response.Header())
		}
	})

	scene("a probe that fails is an outage", func(t *testing.T, p *program) {
		down := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) }))
		defer down.Close()
		w := define(func(flow) error { return nil })
		worker, err := durable.NewWorker(p.client, durable.WorkerOptions{Verifier: durable.Unsigned{}, Callback: down.URL, Workflows: []durable.Definition{w}})
		must(t, err)
		if _, err := w.Start(t.Context(), worker, p.gid(), void{}); !errors.Is(err, assent.ErrUnavailable) || errors.Is(err, assent.ErrUsage) {
			t.Fatalf("got %v", err)
		}
	})

	scene("invalid input has its own error", func(t *testing.T, p *program) {
		w := durable.Define("w", func(f flow, _ paidCharge) (void, error) { return void{}, p.pay(f, "no spaces") })
		worker := p.deploy(w)
		_, input := w.Start(t.Context(), worker, p.gid(), paidCharge{})
		_, gid := w.Start(t.Context(), worker, "a;b", paidCharge{Status: "paid"})
		signal := durable.NewSignal[paidCharge]("s").Send(t.Context(), w.Handle(worker, p.gid()), paidCharge{})
		for _, err := range []error{input, gid, signal} {
			if !errors.Is(err, assent.ErrInvalidInput) || !errors.Is(err, assent.ErrUsage) {
				t.Errorf("got %v", err)
			}
		}
		if _, bug := w.Start(t.Context(), worker, p.gid(), paidCharge{Status: "paid"}); bug == nil || errors.Is(bug, assent.ErrInvalidInput) {
			t.Errorf("a bug gives %v", bug)
		}
	})
}

func TestAStepIsCancelledWhenItsLeaseEnds(t *testing.T) {
	t.Parallel()
	scenes(t)("cut off", func(t *testing.T, p *program) {
		var isCut atomic.Bool
		client := p.proxy(func(*http.Request) {
			if isCut.Load() {
				panic(http.ErrAbortHandler)
			}
		})
		causes := make(chan error, 1)
		w := define(func(f flow) error {
			return f.Step("export", func(ctx context.Context) error {
				if durable.Attempt(ctx) > 1 {
					return nil
				}
				isCut.Store(true)
				<-ctx.Done()
				isCut.Store(false)
				causes <- context.Cause(ctx)
				return assent.Fail("gave up")
			}, durable.NoCompensation{})
		})
		p.deploy(w)
		worker, err := durable.NewWorker(client, durable.WorkerOptions{Verifier: durable.Unsigned{}, Callback: p.url, Workflows: []durable.Definition{w}, SkipProbe: true})
		must(t, err)
		h, err := w.Start(t.Context(), worker, p.gid(), void{})
		must(t, err)
		// The refusal of a cancelled attempt does not count.
		expectSuccess(t, h)
		if cause := <-causes; !strings.Contains(cause.Error(), "the lease has ended") {
			t.Fatalf("it was cancelled by %v", cause)
		}
	})
}
