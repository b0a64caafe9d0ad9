package integration

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/barrier"
	"assent.example/assent/durable"
	"assent.example/assent/internal/handler"
)

var errNoFunds = assent.Fail("no funds")

var errWrapped = fmt.Errorf("%s: %w", strings.Repeat("余额不足", 9), assent.ErrFailure)

type shortfall struct{ error }

func (s shortfall) Unwrap() error { return s.error }

type handlerFunc = func(context.Context) error

// A receiver serves one branch.
type receiver struct {
	name, query string
	// storesLate says that a refusal is not stored before the function sees it, as in a gRPC method.
	storesLate bool
}

func (r receiver) serve(gid string, fn handlerFunc) int {
	void := func(ctx context.Context, _ any) error { return fn(ctx) }
	serving := durable.VoidHandler(durable.Unsigned{}, void)
	if r.storesLate {
		serving = handler.NewVoid(void)
	}
	response := httptest.NewRecorder()
	serving.ServeHTTP(response, httptest.NewRequest(http.MethodPost, "/?branch_id=01&gid="+url.QueryEscape(gid)+"&"+r.query, nil))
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
	lateStep := receiver{"a step that stores late", step.query, true}
	refuse := func(err error) handlerFunc {
		return func(ctx context.Context) error { return b.Call(ctx, func(Tx) error { return err }) }
	}
	pay := func(gid string) handlerFunc {
		return func(ctx context.Context) error { return b.Call(ctx, b.book(gid, 1)) }
	}
	orCard := func(gid string, fallsBack func(error) bool) handlerFunc {
		return func(ctx context.Context) error {
			if err := handled(pay(gid)(ctx)); !fallsBack(err) {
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

	for _, r := range []receiver{message, lateStep, {"a retried step", step.query + "&barrier_retried=1", false}, {"a cancel", "trans_type=tcc&op=cancel", false}} {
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
			r.crash(t, t.Name(), refuse(fmt.Errorf("wallet: %w", shortfall{errNoFunds})))
			expect(t, r, pay(t.Name()), 409, 200, 200)
			equal(t, b.balance(t.Name()), 1)
		})
	}

	// declared returns the refusal once it has declared a fallback.
	declared := func(call handlerFunc) handlerFunc {
		return func(ctx context.Context) error {
			err := call(ctx)
			return cmp.Or(barrier.DeclareFallback(ctx), err)
		}
	}
	then := func(call handlerFunc, end error) handlerFunc {
		return func(ctx context.Context) error { barrier.Handled(call(ctx)); return end }
	}

	t.Run("takes a declaration only after a refusal", func(t *testing.T) {
		is(t, barrier.DeclareFallback(t.Context()), assent.ErrUsage)
		is(t, declared(pay(t.Name()))(delivery(t, "action")), assent.ErrUsage)
	})

	t.Run("reports a declaration that was not stored", func(t *testing.T) {
		ctx, cancel := context.WithCancel(delivery(t, "action"))
		is(t, refuse(errNoFunds)(ctx), assent.ErrFailure)
		cancel()
		err := barrier.DeclareFallback(ctx)
		equal(t, err != nil && !assent.IsFailure(err), true)
	})

	t.Run("holds a bare handler to its declared fallback", func(t *testing.T) {
		is(t, declared(refuse(errNoFunds))(delivery(t, "action")), assent.ErrFailure)
		is(t, pay(t.Name())(delivery(t, "action")), assent.ErrFailure)
	})

	for _, r := range []receiver{message, lateStep} {
		t.Run("keeps "+r.name+" refused through errors", func(t *testing.T) {
			expect(t, r, then(refuse(errNoFunds), context.DeadlineExceeded), 500, 500)
			expect(t, r, pay(t.Name()), 409, 200)
			equal(t, b.balance(t.Name()), 1)
		})

		t.Run("keeps "+r.name+" refused through polls", func(t *testing.T) {
			expect(t, r, then(refuse(errNoFunds), assent.ErrOngoing), 425, 500)
			expect(t, r, pay(t.Name()), 409, 200)
			equal(t, b.balance(t.Name()), 1)
		})
	}

	for _, r := range []receiver{step, lateStep} {
		t.Run("allows "+r.name+" no fallback once a duplicate has refused", func(t *testing.T) {
			expect(t, r, func(ctx context.Context) error {
				is(t, refuse(errNoFunds)(ctx), assent.ErrFailure)
				expect(t, r, pay(t.Name()), 409)
				return barrier.DeclareFallback(ctx)
			}, 409)
			expect(t, r, pay(t.Name()), 409)
		})
	}

	for _, r := range []receiver{message, step, lateStep} {
		t.Run("holds "+r.name+" to its declared fallback", func(t *testing.T) {
			r.crash(t, t.Name(), declared(refuse(errNoFunds)))
			expect(t, r, pay(t.Name()), 500)
			expect(t, r, then(pay(t.Name()), assent.Fail("reworded")), 500)
			expect(t, r, then(declared(pay(t.Name())), context.DeadlineExceeded), 500, 500)
			expect(t, r, then(declared(pay(t.Name())), nil), 200)
			equal(t, b.balance(t.Name()), 0)
		})

		t.Run("refuses "+r.name+" at once after an error", func(t *testing.T) {
			expect(t, r, then(refuse(shortfall{errNoFunds}), context.DeadlineExceeded), 500)
			expect(t, r, orCard(t.Name(), func(err error) bool { return errors.Is(err, context.Canceled) }), 409)
		})

		t.Run("refuses "+r.name+" at once after a panic", func(t *testing.T) {
			func() {
				defer func() { equal(t, errors.Is(recover().(error), errNoFunds), true) }()
				r.serve(t.Name(), func(ctx context.Context) error { panic(refuse(errNoFunds)(ctx)) })
			}()
			expect(t, r, pay(t.Name()), 409)
		})

		t.Run("lets the repeat of "+r.name+" match its sentinel", func(t *testing.T) {
			r.crash(t, t.Name(), refuse(errNoFunds))
			expect(t, r, orCard(t.Name(), func(err error) bool {
				return errors.Is(err, errNoFunds) && !errors.Is(err, assent.Fail("sold out"))
			}), 200, 200)
			equal(t, b.balance(t.Name()), 0)
		})

		t.Run("gives "+r.name+" its own error, and its repeat the text", func(t *testing.T) {
			var first error
			r.crash(t, t.Name(), func(ctx context.Context) error { first = refuse(errWrapped)(ctx); return first })
			equal(t, errors.Unwrap(first), errWrapped)
			// Earlier releases wrote the kind of the error there.
			must(b.db.Exec(fmt.Sprintf("UPDATE dtm_barrier.barrier SET reason = CONCAT(reason, 'typed') WHERE gid = '%s' AND barrier_id = '01-pending'", t.Name())))
			expect(t, r, orCard(t.Name(), func(err error) bool { return err.Error() == errWrapped.Error() }), 200, 200)
			equal(t, b.balance(t.Name()), 0)
		})

		t.Run("does not refuse "+r.name+" while a duplicate may be paying", func(t *testing.T) {
			keyInUse := func(first, meanwhile handlerFunc) handlerFunc {
				return func(ctx context.Context) error {
					return assent.Fail("key in use: %v, %v", declared(first)(ctx), meanwhile(ctx))
				}
			}
			overtake := func(context.Context) error { r.crash(t, t.Name(), pay(t.Name())); return nil }
			expect(t, r, keyInUse(refuse(errNoFunds), overtake), 425)
			expect(t, r, keyInUse(pay(t.Name()), func(context.Context) error { return nil }), 425)
			must(b.db.Exec(fmt.Sprintf("UPDATE dtm_barrier.barrier SET reason = '%d' WHERE gid = '%s' AND barrier_id LIKE '01-joined-%%'", time.Now().Unix()-91, t.Name())))
			expect(t, r, keyInUse(pay(t.Name()), func(context.Context) error { return nil }), 409)
			equal(t, b.balance(t.Name()), 0)
		})
	}

	t.Run("guards every fallback of a database user who may not delete", func(t *testing.T) {
		forbid, allow := "FOR EACH ROW EXECUTE FUNCTION suppress_redundant_updates_trigger()", "DROP TRIGGER forbid ON dtm_barrier.barrier"
		name := "forbid"
		if _, err := b.db.Exec("SELECT @@version"); err == nil {
			name, forbid, allow = "dtm_barrier.forbid", "FOR EACH ROW SIGNAL SQLSTATE '42000'", "DROP TRIGGER dtm_barrier.forbid"
		}
		must(b.db.Exec("CREATE TRIGGER " + name + " BEFORE DELETE ON dtm_barrier.barrier " + forbid))
		defer func() { must(b.db.Exec(allow)) }()
		for range 6 {
			message.crash(t, t.Name(), refuse(errNoFunds))
			expect(t, message, pay(t.Name()), 409)
			expect(t, message, refuse(errNoFunds), 409)
		}
		var count int
		must(0, b.db.QueryRow(fmt.Sprintf("SELECT COUNT(*) FROM dtm_barrier.barrier WHERE gid = '%s' AND reason = 'ended'", t.Name())).Scan(&count))
		equal(t, count, 12)
		expect(t, message, pay(t.Name()), 200, 200)
		equal(t, b.balance(t.Name()), 1)
	})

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
		lateStep.crash(t, t.Name(), inTurn(refuse(errNoFunds), refuse(errNoFunds)))
		expect(t, lateStep, inTurn(pay(t.Name()), pay(t.Name())), 409)
		equal(t, b.balance(t.Name()), 0)
		expect(t, lateStep, inTurn(refuse(errNoFunds), pay(t.Name())), 200, 200)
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
