package integration

import (
	"context"
	"database/sql"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"assent.example/assent"
	"assent.example/assent/assenttest"
	"assent.example/assent/barrier"
	"assent.example/assent/durable"
)

func TestCheckHandler(t *testing.T) {
	b, node := sqlBank(t, "pgx", "postgresql"), assenttest.Start(t)
	const account = "kit"
	book := func(amount int) handlerFunc {
		return func(ctx context.Context) error { return b.Call(ctx, b.book(account, amount)) }
	}
	outside := func(context.Context) error {
		_, err := b.db.Exec("INSERT INTO ledger VALUES ($1, 1)", account)
		return err
	}
	serve := func(fn handlerFunc) http.Handler {
		return durable.VoidHandler(durable.Unsigned{}, func(ctx context.Context, _ any) error { return fn(ctx) })
	}
	provider := httptest.NewServer(serve(book(1)))
	defer provider.Close()
	send := func(ctx context.Context, gid string) error {
		return node.Client.SubmitMsg(ctx, gid, assent.Msg{Steps: []assent.MsgStep{{Action: provider.URL}}})
	}
	charge := func(ctx context.Context) error { return send(ctx, must(assent.DeriveGID(ctx, "card"))) }
	fallBack := func(steps ...handlerFunc) handlerFunc {
		return func(ctx context.Context) error {
			if err := b.Call(ctx, func(*sql.Tx) error { return errNoFunds }); !assent.IsFailure(err) {
				return err
			}
			for _, step := range steps {
				if err := step(ctx); err != nil {
					return err
				}
			}
			return nil
		}
	}

	for name, c := range map[string]struct {
		action, compensation handlerFunc
		want                 string
	}{
		"a barrier":                               {book(1), book(-1), ""},
		"a refusal":                               {fallBack(func(context.Context) error { return errNoFunds }), book(-1), ""},
		"a derived gid":                           {charge, nil, ""},
		"a declared fallback":                     {fallBack(barrier.DeclareFallback, charge), nil, ""},
		"a second barrier call":                   {fallBack(func(ctx context.Context) error { return book(1)(barrier.Nth(ctx, 2)) }), nil, ""},
		"an undeclared fallback":                  {fallBack(charge), nil, "DeclareFallback"},
		"a random gid":                            {func(ctx context.Context) error { return send(ctx, assent.NewGID()) }, nil, "delivered twice"},
		"a dropped error":                         {func(ctx context.Context) error { _ = book(1)(ctx); return nil }, nil, "before its commit 1"},
		"a bare compensation":                     {book(-1), outside, "(op compensate) is delivered twice"},
		"an action that ignores its compensation": {charge, book(-1), "comes before its action"},
		"the outer db": {func(ctx context.Context) error {
			return b.Call(ctx, func(*sql.Tx) error { return outside(ctx) })
		}, nil, "before its commit 1"},
		"another goroutine": {func(ctx context.Context) error {
			return b.Call(ctx, func(*sql.Tx) error {
				done := make(chan error)
				go func() { done <- outside(ctx) }()
				return <-done
			})
		}, nil, "before its commit 1"},
		"work after the commit": {func(ctx context.Context) error {
			hasRun := false
			if err := b.Call(ctx, func(*sql.Tx) error { hasRun = true; return nil }); err != nil || !hasRun {
				return err
			}
			return outside(ctx)
		}, nil, "after its commit 1"},
	} {
		mux := http.NewServeMux()
		mux.Handle("/action", serve(c.action))
		check := assenttest.HandlerCheck{
			Handler: mux, Action: "/action?tenant=a",
			Reset: func() { must(b.db.Exec("DELETE FROM ledger WHERE gid = $1", account)) },
			State: func() any { node.Skip(0); return b.balance(account) },
		}
		if c.compensation != nil {
			check.Compensation = "/compensation"
			mux.Handle(check.Compensation, serve(c.compensation))
		}
		if err := assenttest.CheckHandler(t.Context(), check); (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s gives %v, want %q", name, err, c.want)
		}
	}
}
