package integration

import (
	"context"
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"

	"assent.example/assent"
	"assent.example/assent/barrier"
	"assent.example/assent/durable"
)

// statusOf serves one delivery of the action whose gid is the test's name.
func statusOf(t *testing.T, handler func(context.Context) error) int {
	query := url.Values{"gid": {t.Name()}, "trans_type": {"saga"}, "branch_id": {"01"}, "op": {"action"}}
	response := httptest.NewRecorder()
	durable.VoidHandler(durable.Unsigned{}, func(ctx context.Context, _ any) error { return handler(ctx) }).
		ServeHTTP(response, httptest.NewRequest(http.MethodPost, "/?"+query.Encode(), nil))
	return response.Code
}

// testDroppedErrors has handlers that return nil after a call that has failed.
func testDroppedErrors[Tx any](t *testing.T, b bank[Tx]) {
	refuse := func(Tx) error { return assent.Fail("no funds") }
	drop := func(t *testing.T, b *barrier.Barrier[Tx], fn func(Tx) error) int {
		return statusOf(t, func(ctx context.Context) error { _ = b.Call(ctx, fn); return nil })
	}

	t.Run("repeats a call whose database error was dropped", func(t *testing.T) {
		conflict := "SIGNAL SQLSTATE '40001' SET MYSQL_ERRNO = 1213"
		if b.kind == "postgresql" {
			conflict = "DO 'BEGIN RAISE serialization_failure; END'"
		}
		equal(t, drop(t, b.Barrier, func(tx Tx) error { return b.exec(tx, conflict) }), http.StatusInternalServerError)
		equal(t, drop(t, b.Barrier, func(Tx) error { return context.Canceled }), http.StatusInternalServerError)
		equal(t, drop(t, b.with(barrier.WithTable("missing")), b.book(t.Name(), 1)), http.StatusInternalServerError)
		equal(t, statusOf(t, func(ctx context.Context) error {
			_ = b.Call(ctx, func(tx Tx) error { return b.exec(tx, conflict) })
			return b.Call(ctx, b.book(t.Name(), 10))
		}), http.StatusOK)
		equal(t, b.balance(t.Name()), 10)
	})

	t.Run("pays although an optional write has timed out", func(t *testing.T) {
		timeOut := func(Tx) error { return context.DeadlineExceeded }
		equal(t, statusOf(t, func(ctx context.Context) error {
			err := b.Call(ctx, b.book(t.Name(), 1))
			barrier.Handled(b.Call(barrier.Nth(ctx, 2), timeOut))
			return err
		}), http.StatusOK)
		equal(t, b.balance(t.Name()), 1)
	})

	t.Run("takes no dropped error for a success", func(t *testing.T) {
		equal(t, drop(t, b.Barrier, func(tx Tx) error { return b.exec(tx, "nonsense") }), http.StatusInternalServerError)
		equal(t, drop(t, b.Barrier, refuse), http.StatusInternalServerError)
	})

	t.Run("makes a second call only after Handled", func(t *testing.T) {
		pay := func(note func(error)) int {
			return statusOf(t, func(ctx context.Context) error {
				note(b.Call(ctx, refuse))
				return b.Call(barrier.Nth(ctx, 2), b.book(t.Name(), 1))
			})
		}
		equal(t, pay(func(error) {}), http.StatusInternalServerError)
		equal(t, b.balance(t.Name()), 0)
		equal(t, pay(barrier.Handled), http.StatusOK)
		equal(t, b.balance(t.Name()), 1)
	})

	t.Run("propagates a refusal", func(t *testing.T) {
		for range 2 {
			equal(t, statusOf(t, func(ctx context.Context) error { return b.Call(ctx, refuse) }), http.StatusConflict)
		}
	})
}
