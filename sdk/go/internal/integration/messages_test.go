package integration

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/assenttest"
	"assent.example/assent/durable"
)

func TestMessagesWithORMs(t *testing.T) {
	node := assenttest.Start(t)
	for kind, driver := range drivers {
		t.Run("sqlx-"+kind, func(t *testing.T) { testMessages(t, node, sqlxBank(t, driver, kind)) })
		t.Run("GORM-"+kind, func(t *testing.T) { testMessages(t, node, gormBank(t, driver, kind)) })
	}
}

func testMessages[Tx any](t *testing.T, node *assenttest.Node, b bank[Tx]) {
	var received, checkBacks atomic.Int32
	mux := http.NewServeMux()
	mux.Handle("/receive", durable.VoidHandler(durable.Unsigned{}, func(_ context.Context, cents int32) error { received.Add(cents); return nil }))
	mux.HandleFunc("/check-back", func(w http.ResponseWriter, r *http.Request) {
		checkBacks.Add(1)
		b.CheckBackHandler().ServeHTTP(w, r)
	})
	shop := httptest.NewServer(mux)
	defer shop.Close()
	msg := assent.Msg{Steps: []assent.MsgStep{{Action: shop.URL + "/receive", Payload: 30}}, CheckBack: shop.URL + "/check-back"}
	expect := func(t *testing.T, status assent.Status, cents int) {
		t.Helper()
		node.Skip(10 * time.Minute)
		equal(t, must(node.Client.Query(t.Context(), t.Name())).Status, status)
		equal(t, int(received.Swap(0)), cents)
		equal(t, b.balance(t.Name()), cents)
	}
	local := func(t *testing.T, ctx context.Context, result error) error {
		return b.Call(ctx, func(tx Tx) error { return errors.Join(b.book(t.Name(), 30)(tx), result) })
	}

	t.Run("a commit delivers", func(t *testing.T) {
		is(t, node.Client.DoAndSubmit(t.Context(), t.Name(), msg, func(ctx context.Context) error { return local(t, ctx, nil) }), nil)
		expect(t, assent.StatusSucceeded, 30)
	})

	for name, result := range map[string]error{"a refusal": assent.ErrFailure, "an error": io.EOF} {
		t.Run(name+" does not", func(t *testing.T) {
			is(t, node.Client.DoAndSubmit(t.Context(), t.Name(), msg, func(ctx context.Context) error { return local(t, ctx, result) }), result)
			expect(t, assent.StatusFailed, 0)
		})
	}

	// A sender that never returns from its function sends as little as one that has crashed.
	stop := func(t *testing.T, before func(context.Context) error) {
		stopped, released, ended := make(chan error, 2), make(chan struct{}), make(chan struct{})
		t.Cleanup(func() { close(released); <-ended })
		checkBacks.Store(0)
		go func() {
			defer close(ended)
			stopped <- node.Client.DoAndSubmit(t.Context(), t.Name(), msg, func(ctx context.Context) error {
				stopped <- before(ctx)
				<-released
				return ctx.Err()
			})
		}()
		is(t, <-stopped, nil)
	}

	t.Run("the check-back delivers after a crash behind the commit", func(t *testing.T) {
		stop(t, func(ctx context.Context) error { return local(t, ctx, nil) })
		expect(t, assent.StatusSucceeded, 30)
		equal(t, checkBacks.Load(), 1)
	})

	t.Run("the check-back aborts after a crash before the commit", func(t *testing.T) {
		stop(t, func(context.Context) error { return nil })
		expect(t, assent.StatusFailed, 0)
		equal(t, checkBacks.Load(), 1)
	})
}
