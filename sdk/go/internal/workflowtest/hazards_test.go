package workflowtest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/durable"
)

// A declined is a failure even as a nil pointer.
type declined struct{}

func (*declined) Error() string        { return "declined" }
func (*declined) Is(target error) bool { return target == assent.ErrFailure }

func approve() *declined { return nil }

func TestIdiomsOfGoStopTheWorkflowWithoutAnEffect(t *testing.T) {
	scene := scenes(t)
	for name, c := range map[string]struct {
		run  func(*program, flow) error
		want string
	}{
		"a deferred step in a panic": {func(p *program, f flow) (err error) {
			defer func() {
				if err == nil {
					err = p.pay(f, "capture")
				}
			}()
			panic("bug")
		}, "during a panic"},
		"a deferred commit in a panic": {func(_ *program, f flow) (err error) {
			defer func() {
				if err == nil {
					err = f.Commit()
				}
			}()
			panic("bug")
		}, "during a panic"},
		"a deferred refund that takes ContinueAsNew for an error": {func(p *program, f flow) (err error) {
			defer func() {
				if err != nil {
					err = errors.Join(err, p.pay(f, "refund"))
				}
			}()
			return f.ContinueAsNew(void{})
		}, "after flow.ContinueAsNew"},
		"a ContinueAsNew that is not returned": {func(_ *program, f flow) error {
			_ = f.ContinueAsNew(void{})
			return nil
		}, "must be returned as it is"},
		"a ContinueAsNew that becomes a failure": {func(_ *program, f flow) error {
			return assent.Fail("billing: %v", f.ContinueAsNew(void{}))
		}, "must be returned as it is"},
		"a failure that wraps ContinueAsNew": {func(_ *program, f flow) error {
			return assent.Fail("billing: %w", f.ContinueAsNew(void{}))
		}, "must be returned as it is"},
		"a fallback after an invalid ContinueAsNew": {func(p *program, f flow) error {
			if err := f.ContinueAsNew(7); errors.Is(err, assent.ErrUsage) {
				return p.pay(f, "fallback")
			}
			return nil
		}, "and not a int"},
		"a future that the code of a step starts and drops": {func(p *program, f flow) error {
			return f.Step("outer", func(context.Context) error {
				durable.StepAsync(f, "inner", refuse, durable.NoCompensation{})
				return nil
			}, durable.NoCompensation{}, durable.Retry{InitialInterval: time.Hour})
		}, "outside the goroutine"},
		"a nil pointer as the error of a step": {func(p *program, f flow) error {
			retry := durable.Retry{InitialInterval: time.Hour}
			if f.Step("card", func(context.Context) error { return approve() }, durable.NoCompensation{}, durable.Idempotency{}, retry) != nil {
				return p.pay(f, "fallback")
			}
			return nil
		}, "nil *workflowtest.declined"},
		"a nil pointer as the error of the function": {func(*program, flow) error { return approve() }, "nil *workflowtest.declined"},
	} {
		scene(name, func(t *testing.T, p *program) {
			h := p.start(func(f flow) error {
				if err := p.pay(f, "first"); err != nil {
					return err
				}
				return c.run(p, f)
			}, durable.RetryInterval(time.Hour))
			p.expectStop(h, c.want)
			p.node.Skip(90 * time.Minute)
			p.expectLedger("first")
			if status, err := h.Status(t.Context()); err != nil || status.State != durable.Running || len(status.Committed) > 0 || status.Generation > 1 {
				t.Fatalf("got %+v, %v, want nothing final", status, err)
			}
		})
	}
}

// gate is the code of a step that runs until the test lets it end.
type gate struct{ entered, opened chan struct{} }

func newGate() gate { return gate{make(chan struct{}), make(chan struct{})} }

func (g gate) pass(context.Context) error {
	close(g.entered)
	<-g.opened
	return nil
}

func TestSignalsAreNeitherLostNorChanged(t *testing.T) {
	scene := scenes(t)

	scene("an id that a double cannot hold is refused", func(t *testing.T, p *program) {
		payee := durable.NewSignal[map[string][]int64]("payee")
		h := p.start(func(f flow) error {
			got, err := payee.Wait(f)
			return errors.Join(err, p.pay(f, fmt.Sprint("account-", got["ids"][0])))
		})
		if err := payee.Send(t.Context(), h, map[string][]int64{"ids": {1<<53 + 1}}); !errors.Is(err, assent.ErrUsage) {
			expectSuccess(t, h)
			t.Fatalf("got %v, want ErrUsage. The ledger has %q", err, p.ledger)
		}
		must(t, payee.Send(t.Context(), h, map[string][]int64{"ids": {1 << 53}}))
		expectSuccess(t, h)
		p.expectLedger("account-9007199254740992")
	})

	scene("a cancellation during the charge reaches the next run", func(t *testing.T, p *program) {
		cancel, charge := durable.NewSignal[void]("cancel"), newGate()
		w := durable.Define("w", func(f flow, month time.Duration) (void, error) {
			if durable.Select(f, cancel.WaitAsync(f), f.Timer("month", month)) == 0 {
				return void{}, nil
			}
			if err := errors.Join(f.Step("charge", charge.pass, durable.NoCompensation{}), p.pay(f, "receipt")); err != nil {
				return void{}, err
			}
			return void{}, f.ContinueAsNew(30 * day)
		})
		h, err := w.Start(t.Context(), p.deploy(w), p.gid(), time.Millisecond)
		must(t, err)
		<-charge.entered
		must(t, cancel.Send(t.Context(), h, void{}))
		close(charge.opened)
		expectEnd(t, h, durable.Succeeded)
		p.expectLedger("receipt")
	})

	scene("an approval that has lost to a reminder still beats a later deadline", func(t *testing.T, p *program) {
		approval := durable.NewSignal[void]("approval")
		h := p.start(func(f flow) error {
			approved, deadline := approval.WaitAsync(f), f.Timer("deadline", 3*day)
			durable.Select(f, approved, f.Timer("reminder", day))
			f.Sleep("busy", 5*day)
			return p.pay(f, fmt.Sprint("winner-", durable.Select(f, approved, deadline)))
		})
		p.node.Skip(2 * day)
		must(t, approval.Send(t.Context(), h, void{}))
		p.node.Skip(5 * day)
		expectSuccess(t, h)
		p.expectLedger("winner-0")
	})
}

// expectEnd fails at once if the workflow shows an error instead.
func expectEnd(t *testing.T, h *durable.Handle[void], want durable.State) {
	t.Helper()
	var status durable.Status
	eventually(t, func() bool {
		var err error
		status, err = h.Status(t.Context())
		must(t, err)
		return status.Error != "" || status.State == durable.Succeeded || status.State == durable.Failed
	})
	if status.State != want {
		t.Fatalf("the status is %+v, want %s", status, want)
	}
}

// rejecting puts a proxy before the node, which rejects the checkpoints that have this text.
func (p *program) rejecting(text string) {
	target, err := url.Parse(p.node.URL)
	must(p.t, err)
	node := httputil.NewSingleHostReverseProxy(target)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if strings.HasSuffix(r.URL.Path, "/checkpointWorkflow") && bytes.Contains(body, []byte(text)) {
			http.Error(w, `{"message":"not here"}`, http.StatusBadRequest)
			return
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		node.ServeHTTP(w, r)
	}))
	p.t.Cleanup(proxy.Close)
	p.client, err = durable.NewClient(assent.Options{Endpoints: []string{proxy.URL}, Logger: slog.New(slog.DiscardHandler)})
	must(p.t, err)
}

func TestRejectedCheckpoints(t *testing.T) {
	scene := scenes(t)

	scene("a rejected step does not cost the result before it", func(t *testing.T, p *program) {
		p.rejecting("culprit")
		run := func(next string) func(flow) error {
			return func(f flow) error { return errors.Join(p.pay(f, "charge"), p.pay(f, next)) }
		}
		h := p.start(run("culprit"), durable.RetryInterval(time.Hour))
		p.expectStop(h, "not here")
		p.deploy(define(run("receipt")))
		p.node.Skip(2 * time.Hour)
		expectSuccess(t, h)
		p.expectLedger("charge", "receipt")
	})
}

func TestADeployThatRemovesOptionalDoesNotRollBackARecordedFallback(t *testing.T) {
	scenes(t)("child", func(t *testing.T, p *program) {
		child := durable.Define("child", func(f flow, _ void) (void, error) {
			return void{}, errors.Join(p.pay(f, "final"), f.Commit(), assent.Fail("too late"))
		})
		parent := func(options ...durable.ChildOption) *durable.Workflow[void, void] {
			return define(func(f flow) error {
				_, err := durable.Child(f, "try", child, void{}, options...)
				f.Handled(err)
				err = p.pay(f, "fallback")
				f.Sleep("long", 2*day)
				return err
			})
		}
		old := parent(durable.Optional())
		h, err := old.Start(t.Context(), p.deploy(old, child), p.gid(), void{})
		must(t, err)
		p.node.Skip(day)
		p.deploy(parent(), child)
		p.node.Skip(day + time.Second)
		p.expectStop(h, "step fallback is on record")
		p.expectLedger("final", "fallback")
	})
}

func TestContexts(t *testing.T) {
	scene := scenes(t)

	scene("the workflow outlives the context of Start", func(t *testing.T, p *program) {
		charge := newGate()
		w := define(func(f flow) error {
			return f.Step("charge", func(ctx context.Context) error { return errors.Join(charge.pass(ctx), ctx.Err()) }, durable.NoCompensation{})
		})
		ctx, cancel := context.WithCancel(t.Context())
		h, err := w.Start(ctx, p.deploy(w), p.gid(), void{})
		must(t, err)
		<-charge.entered
		cancel()
		if _, err := h.Result(ctx); !errors.Is(err, assent.ErrOutcomeUnknown) || errors.Is(err, assent.ErrFailure) {
			t.Fatalf("got %v, want an unknown outcome", err)
		}
		close(charge.opened)
		expectEnd(t, h, durable.Succeeded)
	})

	scene("a failure made of a timeout is no refusal", func(t *testing.T, p *program) {
		h := p.start(func(f flow) error {
			return f.Step("card", func(ctx context.Context) error {
				deadline, _ := ctx.Deadline()
				if durable.Attempt(ctx) > 10 {
					return nil
				}
				// Unlike a wait for Done, this ends before the SDK's own timer.
				for time.Now().Before(deadline) {
				}
				return assent.Fail("card: %w", context.DeadlineExceeded)
			}, durable.NoCompensation{}, durable.Timeout(5*time.Millisecond), durable.Retry{InitialInterval: time.Millisecond, BackoffCoefficient: 1})
		})
		expectSuccess(t, h)
	})

	scene("a failure joined with an unknown outcome is no refusal", func(t *testing.T, p *program) {
		h := p.start(func(f flow) error {
			return f.Step("card", func(context.Context) error {
				return errors.Join(assent.Fail("declined"), assent.ErrOutcomeUnknown)
			}, durable.NoCompensation{}, durable.Retry{InitialInterval: time.Hour})
		})
		p.expectStop(h, "outcome unknown")
	})

	scene("a compensation that fails is retried", func(t *testing.T, p *program) {
		h := p.start(func(f flow) error {
			undo := func(ctx context.Context) error {
				if durable.Attempt(ctx) == 1 {
					return assent.Fail("no")
				}
				return p.note("undo")(ctx)
			}
			err := f.Step("charge", p.note("charge"), durable.CompensateVoid(undo), durable.Retry{InitialInterval: time.Millisecond})
			return errors.Join(err, assent.Fail("out of stock"))
		})
		expectFailure(t, h, durable.KindFailed)
		p.expectLedger("charge", "undo")
	})

	scene("a rollback cancels code, but lets code with a key finish", func(t *testing.T, p *program) {
		plain, keyed := newGate(), newGate()
		h := p.start(func(f flow) error {
			lookup := durable.StepAsync(f, "lookup", func(ctx context.Context) (void, error) {
				close(plain.entered)
				<-ctx.Done()
				close(keyed.opened)
				return void{}, ctx.Err()
			}, durable.NoCompensation{})
			err := f.Step("charge", func(ctx context.Context) error {
				if durable.Attempt(ctx) == 1 {
					_ = keyed.pass(ctx)
				}
				return errors.Join(ctx.Err(), p.note("charge")(ctx))
			}, durable.CompensateVoid(p.note("refund")), durable.Idempotency{})
			_, other := lookup.Get()
			return errors.Join(err, other)
		})
		<-plain.entered
		<-keyed.entered
		must(t, h.Cancel(t.Context(), ""))
		expectFailure(t, h, durable.KindCancelled)
		p.expectLedger("charge", "refund")
	})
}

func TestARunThatHasEndedFreesItsPlace(t *testing.T) {
	scenes(t)("one place", func(t *testing.T, p *program) {
		w := define(func(f flow) error {
			f.Sleep("a", day)
			f.Sleep("b", day)
			return nil
		})
		options := durable.WorkerOptions{Verifier: durable.Unsigned{}, Callback: p.url, Workflows: []durable.Definition{w}, RunsMax: 1, SkipProbe: true}
		worker, err := durable.NewWorker(p.client, options)
		must(t, err)
		p.worker.Store(worker)
		h, err := w.Start(t.Context(), worker, p.gid(), void{})
		must(t, err)
		p.node.Skip(3 * day)
		expectEnd(t, h, durable.Succeeded)
	})
}

func TestShutdown(t *testing.T) {
	scene := scenes(t)
	workflowOf := func(p *program, worker string, charge gate) *durable.Workflow[void, void] {
		return define(func(f flow) error {
			err := f.Step("charge", func(ctx context.Context) error {
				_ = charge.pass(ctx)
				return errors.Join(ctx.Err(), p.note("charge by "+worker)(ctx))
			}, durable.NoCompensation{})
			return errors.Join(err, f.Step("ship", p.note("ship by "+worker), durable.NoCompensation{}))
		})
	}

	scene("a running step ends and is recorded, and the next worker takes the next one", func(t *testing.T, p *program) {
		charge := newGate()
		w := workflowOf(p, "old", charge)
		old := p.deploy(w)
		h, err := w.Start(t.Context(), old, p.gid(), void{})
		must(t, err)
		<-charge.entered
		p.worker.Store(nil)
		p.deploy(workflowOf(p, "new", newGate()))
		ended := make(chan error)
		go func() { ended <- old.Shutdown(t.Context()) }()
		eventually(t, func() bool {
			response := httptest.NewRecorder()
			old.ServeHTTP(response, httptest.NewRequest("POST", "/", nil))
			return response.Header().Get("Connection") == "close"
		})
		close(charge.opened)
		must(t, <-ended)
		expectSuccess(t, h)
		p.expectLedger("charge by old", "ship by new")
	})

	scene("at its deadline it cancels the steps, and rolls nothing back", func(t *testing.T, p *program) {
		entered, cancelled := make(chan struct{}), make(chan struct{})
		h := p.start(func(f flow) error {
			return f.Step("charge", func(ctx context.Context) error {
				if durable.Attempt(ctx) > 1 {
					return nil
				}
				close(entered)
				<-ctx.Done()
				defer close(cancelled)
				return assent.Fail("card: %w", ctx.Err())
			}, durable.NoCompensation{})
		}, durable.RetryInterval(time.Second))
		<-entered
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if err := p.worker.Load().Shutdown(ctx); !errors.Is(err, context.Canceled) {
			t.Fatalf("got %v", err)
		}
		eventually(t, func() bool {
			select {
			case <-cancelled:
				return true
			default:
				return false
			}
		})
		p.deploy(define(func(f flow) error { return f.Step("charge", p.note("charge"), durable.NoCompensation{}) }))
		p.node.Skip(time.Minute)
		expectSuccess(t, h)
		p.expectLedger("charge")
	})
}
