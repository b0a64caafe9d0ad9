package integration

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"sync"
	"sync/atomic"
	"testing"

	"assent.example/assent"
	"assent.example/assent/durable"
)

var errNoFunds = assent.Fail("no funds")

type shortfall struct{ error }

func (s shortfall) Unwrap() error { return s.error }

type handlerFunc = func(context.Context) error

// A receiver serves one branch.
type receiver struct {
	name, query string
	isOldAPI    bool
}

func (r receiver) serve(gid string, fn handlerFunc) int {
	void := func(ctx context.Context, _ any) error { return fn(ctx) }
	handler := durable.VoidHandler(durable.Unsigned{}, void)
	if r.isOldAPI {
		//lint:ignore SA1019 Programs still use it.
		handler = assent.VoidHandler(void)
	}
	response := httptest.NewRecorder()
	handler.ServeHTTP(response, httptest.NewRequest(http.MethodPost, "/?branch_id=01&gid="+url.QueryEscape(gid)+"&"+r.query, nil))
	return response.Code
}

// crash returns when fn has. If that was refused, the request goes on until the test is over.
func (r receiver) crash(t *testing.T, gid string, fn handlerFunc) (wasRefused bool) {
	refused, ended := make(chan bool, 1), make(chan struct{})
	t.Cleanup(func() { <-ended })
	go func() {
		defer close(ended)
		r.serve(gid, func(ctx context.Context) error {
			err := fn(ctx)
			if refused <- assent.IsFailure(err); assent.IsFailure(err) {
				<-t.Context().Done()
			}
			return err
		})
	}()
	return <-refused
}

func testFallbacks[Tx any](t *testing.T, b bank[Tx]) {
	message := receiver{"a message", "trans_type=msg&op=action", false}
	step := receiver{"a step", "trans_type=saga&op=action", false}
	oldStep := receiver{"a step in the old API", step.query, true}
	refuse := func(err error) handlerFunc {
		return func(ctx context.Context) error { return b.Call(ctx, func(Tx) error { return err }) }
	}
	pay := func(gid string) handlerFunc {
		return func(ctx context.Context) error { return b.Call(ctx, b.book(gid, 1)) }
	}
	orCard := func(gid string, fallsBack func(error) bool) handlerFunc {
		return func(ctx context.Context) error {
			if err := pay(gid)(ctx); !fallsBack(err) {
				return err
			}
			return nil
		}
	}
	expect := func(t *testing.T, r receiver, fn handlerFunc, statuses ...int) {
		t.Helper()
		for _, status := range statuses {
			equal(t, r.serve(t.Name(), fn), status)
		}
	}

	for _, r := range []receiver{message, oldStep, {"a retried step", step.query + "&barrier_retried=1", false}, {"a cancel", "trans_type=tcc&op=cancel", false}} {
		begin := func(t *testing.T) { is(t, b.Call(delivery(t, "try"), func(Tx) error { return nil }), nil) }

		t.Run("repeats a crashed fallback of "+r.name, func(t *testing.T) {
			begin(t)
			expect(t, r, refuse(errNoFunds), 409, 409)
			r.crash(t, t.Name(), refuse(errNoFunds))
			expect(t, r, orCard(t.Name(), assent.IsFailure), 200, 200)
			equal(t, b.balance(t.Name()), 0)
		})

		t.Run("runs "+r.name+" without a fallback after a crash", func(t *testing.T) {
			begin(t)
			r.crash(t, t.Name(), refuse(shortfall{errNoFunds}))
			expect(t, r, pay(t.Name()), 409, 200, 200)
			equal(t, b.balance(t.Name()), 1)
		})
	}

	for _, r := range []receiver{message, step, oldStep} {
		for name, own := range map[string]struct {
			err error
			is  func(error) bool
		}{
			"sentinel": {errNoFunds, func(err error) bool { return errors.Is(err, errNoFunds) }},
			"cause":    {assent.Fail("no wallet: %w", sql.ErrNoRows), func(err error) bool { return errors.Is(err, sql.ErrNoRows) }},
			"type":     {shortfall{errNoFunds}, func(err error) bool { return errors.As(err, new(shortfall)) }},
		} {
			t.Run("fails "+r.name+" that misses its "+name, func(t *testing.T) {
				r.crash(t, t.Name(), refuse(own.err))
				expect(t, r, orCard(t.Name(), own.is), 500, 500)
				expect(t, r, orCard(t.Name(), assent.IsFailure), 200)
				equal(t, b.balance(t.Name()), 0)
			})
		}
	}

	t.Run("refuses a step after a crash if its error made no difference", func(t *testing.T) {
		step.crash(t, t.Name(), refuse(fmt.Errorf("wallet: %w", errNoFunds)))
		expect(t, step, orCard(t.Name(), func(err error) bool { return errors.Is(err, sql.ErrNoRows) }), 409)
		expect(t, step, orCard(t.Name(), func(err error) bool { return errors.Is(err, errNoFunds) }), 409)
	})

	t.Run("repeats each refusal of a number that the old API reuses", func(t *testing.T) {
		inTurn := func(first, second handlerFunc) handlerFunc {
			return func(ctx context.Context) error {
				if err := first(ctx); !assent.IsFailure(err) {
					return err
				}
				return second(ctx)
			}
		}
		oldStep.crash(t, t.Name(), inTurn(refuse(errNoFunds), refuse(errNoFunds)))
		expect(t, oldStep, inTurn(pay(t.Name()), pay(t.Name())), 409)
		equal(t, b.balance(t.Name()), 0)
		expect(t, oldStep, inTurn(refuse(errNoFunds), pay(t.Name())), 200, 200)
		equal(t, b.balance(t.Name()), 1)
	})

	t.Run("pays once if duplicates race and every fallback crashes", func(t *testing.T) {
		var wg sync.WaitGroup
		var card atomic.Int32
		race := func(fn handlerFunc) {
			if message.crash(t, t.Name(), fn) {
				card.Store(1)
			}
		}
		for _, fn := range []handlerFunc{refuse(errNoFunds), pay(t.Name()), refuse(errNoFunds)} {
			wg.Go(func() { race(fn) })
		}
		wg.Wait()
		race(pay(t.Name()))
		equal(t, b.balance(t.Name())+int(card.Load()), 1)
	})

	t.Run("keeps no row of a message that is refused again and again", func(t *testing.T) {
		expect(t, message, refuse(errNoFunds), 409, 409, 409)
		var count int
		must(0, b.db.QueryRow(fmt.Sprintf("SELECT COUNT(*) FROM dtm_barrier.barrier WHERE gid = '%s'", t.Name())).Scan(&count))
		equal(t, count, 0)
	})
}
