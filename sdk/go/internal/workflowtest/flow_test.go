package workflowtest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"runtime/pprof"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/durable"
)

func expectFailure(t *testing.T, h *durable.Handle[void], kind durable.FailureKind) *durable.FailedError {
	t.Helper()
	_, err := resultOf(t, h)
	var failed *durable.FailedError
	if !errors.As(err, &failed) || failed.Kind != kind || !errors.Is(err, assent.ErrFailure) {
		t.Fatalf("got %v, want a failure of the kind %s", err, kind)
	}
	return failed
}

func refuse(context.Context) (void, error) { return void{}, assent.Fail("declined") }

func TestFutures(t *testing.T) {
	scene := scenes(t)

	scene("a replay selects what completed first, not what is listed first", func(t *testing.T, p *program) {
		h := p.start(func(f flow) error {
			slow, fast := f.Timer("slow", 2*day), f.Timer("fast", day)
			f.Sleep("both", 3*day)
			winner := durable.Select(f, slow, fast)
			f.Sleep("replay", day)
			return p.pay(f, fmt.Sprint("winner-", winner))
		})
		p.node.Skip(5 * day)
		expectSuccess(t, h)
		p.expectLedger("winner-1")
	})

	scene("a refusal that nobody gets rolls back", func(t *testing.T, p *program) {
		h := p.start(func(f flow) error {
			durable.StepAsync(f, "forgotten", refuse, durable.NoCompensation{})
			return p.pay(f, "a")
		})
		if failed := expectFailure(t, h, durable.KindRefused); failed.Step != "forgotten" {
			t.Fatalf("got %+v", failed)
		}
		p.expectLedger("a", "undo a")
	})

	scene("All fails at once, while another step is still retried", func(t *testing.T, p *program) {
		h := p.start(func(f flow) error {
			down := durable.StepAsync(f, "down", func(context.Context) (void, error) { return void{}, errors.New("down") }, durable.NoCompensation{})
			_, err := durable.All(f, down, durable.StepAsync(f, "card", refuse, durable.NoCompensation{}))
			return fmt.Errorf("checkout: %w", err)
		})
		failed := expectFailure(t, h, durable.KindRefused)
		if failed.Step != "card" || failed.Reason != "step card was refused: declined (checkout)" {
			t.Fatalf("got %+v", failed)
		}
	})

	scene("a deferred step runs at the return, and not at each suspension", func(t *testing.T, p *program) {
		h := p.start(func(f flow) (err error) {
			defer func() { err = p.pay(f, "deferred") }()
			f.Sleep("a", day)
			f.Sleep("b", day)
			return p.pay(f, "last")
		})
		p.node.Skip(3 * day)
		expectSuccess(t, h)
		p.expectLedger("last", "deferred")
	})

	scene("a suspended workflow keeps no goroutine", func(t *testing.T, p *program) {
		h := p.start(func(f flow) error {
			f.Sleep("long", 300*day)
			return nil
		})
		eventually(t, func() bool {
			var stacks strings.Builder
			must(t, pprof.Lookup("goroutine").WriteTo(&stacks, 1))
			return !strings.Contains(stacks.String(), "durable.newCoroutine")
		})
		must(t, h.Cancel(t.Context(), "enough"))
		expectFailure(t, h, durable.KindCancelled)
	})

	scene("the time and random numbers are the same in a replay", func(t *testing.T, p *program) {
		seen := make(chan string, 100)
		h := p.start(func(f flow) error {
			start := f.Now()
			err := p.pay(f, "a")
			seen <- fmt.Sprint(start, f.Now(), f.Random(), f.Random())
			f.SleepUntil("due", start.Add(day))
			if f.Now().Before(start.Add(day)) {
				return assent.Fail("woke early")
			}
			return err
		})
		p.node.Skip(2 * day)
		expectSuccess(t, h)
		if first, second := <-seen, <-seen; first != second {
			t.Fatalf("saw %s, then %s", first, second)
		}
	})
}

type plan struct{ Cents int }

func (p plan) Validate() error {
	if p.Cents <= 0 {
		return errors.New("cents must be positive")
	}
	return nil
}

func TestSignals(t *testing.T) {
	scene := scenes(t)
	change := durable.NewRepeatableSignal[plan]("change")

	scene("a wait that lost a Select leaves its signal to the next run", func(t *testing.T, p *program) {
		charging, sent := make(chan struct{}), make(chan struct{})
		w := durable.Define("w", func(f flow, isRenewed bool) (int, error) {
			if isRenewed {
				next, err := change.Wait(f, durable.Timeout(day))
				return next.Cents, err
			}
			durable.Select(f, change.WaitAsync(f), f.Timer("month", time.Millisecond))
			if err := f.Step("charge", func(context.Context) error { close(charging); <-sent; return nil }, durable.NoCompensation{}); err != nil {
				return 0, err
			}
			if err := p.pay(f, "receipt"); err != nil {
				return 0, err
			}
			return 0, f.ContinueAsNew(true)
		})
		h, err := w.Start(t.Context(), p.deploy(w), p.gid(), false)
		must(t, err)
		<-charging
		must(t, change.Send(t.Context(), h, plan{700}))
		close(sent)
		p.node.Skip(2 * day)
		if cents, err := resultOf(t, h); cents != 700 {
			t.Fatalf("got %d, %v", cents, err)
		}
	})

	scene("a loop of selects takes each valid signal once, in order", func(t *testing.T, p *program) {
		h := p.start(func(f flow) error {
			for i, taken := 0, 0; taken < 2; i++ {
				next := change.WaitAsync(f)
				if durable.Select(f, next, f.Timer(fmt.Sprint("tick-", i), day)) == 0 {
					got, _ := next.Get()
					if err := p.pay(f, fmt.Sprint("plan-", got.Cents)); err != nil {
						return err
					}
					taken++
				}
			}
			return nil
		})
		p.node.Skip(3*day + time.Hour)
		must(t, change.Send(t.Context(), h, plan{1}, durable.SignalID("first")))
		// From an SDK, these would wait for code that can read them.
		for i, data := range []string{`"text"`, `{"cents":-5}`} {
			body := fmt.Sprintf(`{"gid":%q,"name":"change#","id":%q,"data":%q}`, p.gid(), strconv.Itoa(i), data)
			response, err := http.Post(p.node.URL+"/api/dtmsvr/signalWorkflow", "application/json", strings.NewReader(body))
			must(t, err)
			must(t, response.Body.Close())
			if response.StatusCode != http.StatusOK {
				t.Fatalf("the signal %s got %s", data, response.Status)
			}
		}
		must(t, change.Send(t.Context(), h, plan{1}, durable.SignalID("first")))
		must(t, change.Send(t.Context(), h, plan{2}))
		expectSuccess(t, h)
		p.expectLedger("plan-1", "plan-2")
	})

	scene("returning a timeout rolls back, and a late signal is refused", func(t *testing.T, p *program) {
		approval := durable.NewSignal[bool]("approval")
		h := p.start(func(f flow) error {
			if err := p.pay(f, "reserve"); err != nil {
				return err
			}
			_, err := approval.Wait(f, durable.Timeout(3*day))
			if !errors.Is(err, durable.ErrTimeout) {
				return errors.New("no timeout")
			}
			return err
		})
		p.node.Skip(4 * day)
		expectFailure(t, h, durable.KindFailed)
		p.expectLedger("reserve", "undo reserve")
		if err := approval.Send(t.Context(), h, true); !errors.Is(err, assent.ErrRefused) {
			t.Fatalf("got %v, want ErrRefused", err)
		}
	})
}

func TestChildren(t *testing.T) {
	scene := scenes(t)

	scene("a fan-out returns the results of all its slices in order", func(t *testing.T, p *program) {
		double := durable.Define("double", func(_ flow, n int) (int, error) { return 2 * n, nil })
		all := durable.Define("all", func(f flow, items []int) ([]int, error) { return durable.FanOut(f, "each", double, items, 50) })
		var items, want []int
		for n := range 230 {
			items, want = append(items, n), append(want, 2*n)
		}
		h, err := all.Start(t.Context(), p.deploy(all, double), p.gid(), items)
		must(t, err)
		if got, err := resultOf(t, h); !slices.Equal(got, want) {
			t.Fatalf("got %v, %v", got, err)
		}
	})

	scene("a child whose payment stands gets no fallback", func(t *testing.T, p *program) {
		child := durable.Define("child", func(f flow, _ void) (void, error) {
			if err := errors.Join(p.pay(f, "final"), f.Commit()); err != nil {
				return void{}, err
			}
			return void{}, assent.Fail("too late")
		})
		parent := define(func(f flow) error {
			if _, err := durable.Child(f, "try", child, void{}); err != nil {
				return p.pay(f, "fallback")
			}
			return nil
		})
		h, err := parent.Start(t.Context(), p.deploy(parent, child), p.gid(), void{})
		must(t, err)
		expectFailure(t, h, durable.KindFailed)
		p.expectLedger("final")
	})
}

func TestStart(t *testing.T) {
	scene := scenes(t)
	echo := durable.Define("echo", func(_ flow, p plan) (int, error) { return p.Cents, nil })

	scene("a gid starts one workflow, also without a worker", func(t *testing.T, p *program) {
		worker, remote := p.deploy(echo), durable.Remote(p.client)
		_, err := durable.Declare[plan, int]("echo").Start(t.Context(), remote, p.gid(), plan{7}, durable.Callback(p.url))
		must(t, err)
		h, err := echo.Start(t.Context(), worker, p.gid(), plan{7})
		must(t, err)
		if cents, err := resultOf(t, h); cents != 7 {
			t.Fatalf("got %d, %v", cents, err)
		}
		if _, err := echo.Start(t.Context(), worker, p.gid(), plan{8}); !errors.Is(err, assent.ErrGIDTaken) {
			t.Fatalf("got %v, want ErrGIDTaken", err)
		}
		if _, err := echo.Start(t.Context(), worker, "invalid", plan{}); !errors.Is(err, assent.ErrUsage) {
			t.Fatalf("got %v, want ErrUsage", err)
		}
	})

	scene("Verify finds the worker, and names a URL that has none", func(t *testing.T, p *program) {
		must(t, p.deploy(echo).Verify(t.Context()))
		lost, err := durable.NewWorker(p.client, durable.WorkerOptions{Verifier: durable.Unsigned{}, Callback: p.url + "/other?key=secret", Workflows: []durable.Definition{echo}})
		must(t, err)
		err = lost.Verify(t.Context())
		if !errors.Is(err, assent.ErrUsage) || !strings.Contains(err.Error(), "/other") || strings.Contains(err.Error(), "secret") {
			t.Fatalf("got %v", err)
		}
	})
}
