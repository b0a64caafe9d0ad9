package integration

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"

	"assent.example/assent"
	"assent.example/assent/durable"
)

func mentions(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Fatalf("got %v, want %q", err, text)
	}
}

// testGuard has the mistakes of ordinary code, for every library.
func testGuard[Tx any](t *testing.T, b bank[Tx]) {
	testDroppedErrors(t, b)

	t.Run("books nothing behind a swallowed deadlock", func(t *testing.T) {
		must(b.db.Exec("DROP TABLE IF EXISTS locks"))
		must(b.db.Exec("CREATE TABLE locks (id INT PRIMARY KEY, n INT)"))
		must(b.db.Exec("INSERT INTO locks VALUES (0, 0), (1, 0)"))
		lock := func(tx Tx, id int) error { return b.exec(tx, fmt.Sprint("UPDATE locks SET n = n + 1 WHERE id = ", id)) }
		transfer := func(from int, meet func()) error {
			return b.Call(deliveryOf(t, fmt.Sprint(t.Name(), from), "action"), func(tx Tx) error {
				err := lock(tx, from)
				meet()
				_ = lock(tx, 1-from)
				_ = b.book(t.Name(), 1)(tx)
				return err
			})
		}
		var locked, ended sync.WaitGroup
		var errs [2]error
		locked.Add(2)
		for from := range errs {
			ended.Go(func() { errs[from] = transfer(from, func() { locked.Done(); locked.Wait() }) })
		}
		ended.Wait()
		is(t, errors.Join(errs[:]...), assent.ErrOutcomeUnknown)
		is(t, errors.Join(transfer(0, func() {}), transfer(1, func() {})), nil)
		equal(t, b.balance(t.Name()), 2)
	})

	t.Run("commits nothing after a cancellation, or after the call", func(t *testing.T) {
		ctx, cancel := context.WithCancel(delivery(t, "action"))
		var kept Tx
		is(t, b.Call(ctx, func(tx Tx) error {
			kept = tx
			defer cancel()
			return errors.Join(b.book(t.Name(), 1)(tx), io.EOF)
		}), io.EOF)
		equal(t, b.book(t.Name(), 10)(kept) != nil, true)
		is(t, b.Call(delivery(t, "action"), b.book(t.Name(), 100)), nil)
		// The pool's connections commit by themselves again.
		must(b.db.Exec(fmt.Sprintf("INSERT INTO ledger VALUES ('%s', 1000)", t.Name())))
		equal(t, sqlBank(t, map[bool]string{true: "pgx", false: "mysql"}[b.kind == "postgresql"], b.kind).balance(t.Name()), 1100)
	})

	t.Run("names open rows", func(t *testing.T) {
		mentions(t, b.Call(delivery(t, "action"), func(tx Tx) error {
			return errors.Join(b.book(t.Name(), 1)(tx), b.leaveRows(tx, "SELECT 1 UNION SELECT 2"))
		}), "Rows open")
		is(t, b.Call(delivery(t, "action"), b.book(t.Name(), 10)), nil)
		equal(t, b.balance(t.Name()), 10)
	})

	t.Run("discards a read-only connection", func(t *testing.T) {
		demote, want, write := "SET SESSION TRANSACTION READ ONLY", "READ ONLY", b.book(t.Name(), 1)
		if b.kind == "postgresql" {
			// lib/pq overrides the session's default, so each write on the marked session makes itself read-only.
			demote, want = "SET test.demoted = 'on'", "read-only"
			write = func(tx Tx) error {
				err := b.exec(tx, "SELECT set_config('transaction_read_only', 'on', true) WHERE current_setting('test.demoted', true) = 'on'")
				return errors.Join(err, b.book(t.Name(), 1)(tx))
			}
		}
		is(t, b.Call(delivery(t, "try"), func(tx Tx) error { return b.exec(tx, demote) }), nil)
		// The pools hand out the connection that was used last.
		mentions(t, b.Call(delivery(t, "action"), write), want)
		is(t, b.Call(delivery(t, "action"), write), nil)
		equal(t, b.balance(t.Name()), 1)
	})

	t.Run("stores the refusal before a fallback to a provider responds", func(t *testing.T) {
		serve := func(wallet func(Tx) error, fallsBack func(error) bool) int {
			query := url.Values{"gid": {t.Name()}, "trans_type": {"saga"}, "branch_id": {"01"}, "op": {"action"}}
			response := httptest.NewRecorder()
			durable.VoidHandler(durable.Unsigned{}, func(ctx context.Context, _ any) error {
				if err := handled(b.Call(ctx, wallet)); !fallsBack(err) {
					return err
				}
				return nil
			}).ServeHTTP(response, httptest.NewRequest(http.MethodPost, "/?"+query.Encode(), nil))
			return response.Code
		}
		refuse, never := func(Tx) error { return assent.Fail("no funds") }, func(error) bool { return false }
		equal(t, serve(refuse, never), http.StatusConflict)
		equal(t, serve(refuse, assent.IsFailure), http.StatusOK)
		equal(t, serve(b.book(t.Name(), 1), assent.IsFailure), http.StatusOK)
		equal(t, serve(b.book(t.Name(), 1), never), http.StatusInternalServerError)
		equal(t, b.balance(t.Name()), 0)
	})

	t.Run("repeats a call that has rolled itself back", func(t *testing.T) {
		is(t, b.Call(delivery(t, "action"), func(tx Tx) error {
			is(t, errors.Join(b.book(t.Name(), 1)(tx), b.exec(tx, "ROLLBACK")), nil)
			// The row of this duplicate is complete.
			is(t, b.Call(delivery(t, "action"), b.book(t.Name(), 10)), nil)
			return io.EOF
		}), io.EOF)
		is(t, b.Call(delivery(t, "action"), b.book(t.Name(), 100)), nil)
		equal(t, b.balance(t.Name()), 10)
	})

	commit := "COMMIT"
	if b.kind != "postgresql" {
		commit = "CALL settle()"
		must(b.db.Exec("DROP PROCEDURE IF EXISTS settle"))
		must(b.db.Exec("CREATE PROCEDURE settle() COMMIT"))
	}
	around := func(t *testing.T, result error) error {
		return b.Call(delivery(t, "action"), func(tx Tx) error {
			return errors.Join(b.book(t.Name(), 1)(tx), b.exec(tx, commit), b.book(t.Name(), 10)(tx), result)
		})
	}

	t.Run("books once around a statement that commits", func(t *testing.T) {
		is(t, around(t, nil), assent.ErrOutcomeUnknown)
		is(t, around(t, nil), nil)
		equal(t, b.balance(t.Name()), 11)
	})

	t.Run("never skips a call that is half committed", func(t *testing.T) {
		is(t, around(t, io.EOF), io.EOF)
		mentions(t, around(t, nil), "has committed a part")
		mentions(t, b.Call(delivery(t, "compensate"), nil), "has committed a part")
		// PostgreSQL commits each later statement by itself.
		equal(t, b.balance(t.Name()), map[bool]int{true: 11, false: 1}[b.kind == "postgresql"])
	})
}
