package integration

import (
	"context"
	"database/sql"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"assent.example/assent"
	"assent.example/assent/assenttest"
	"assent.example/assent/barrier"
	"assent.example/assent/internal/core"
	"assent.example/assent/signature"
)

func TestAHandlerWithItsOwnResponseRefusesALateRetry(t *testing.T) {
	b, keys := sqlBank(t, "pgx", "postgresql"), fixtures.Keys[0]
	client := assenttest.Start(t).NewClient(assent.Options{SigningKeys: assent.SecretText(string(keys.Signing))})
	fromRequest := func(r *http.Request) context.Context {
		return assent.WithBranch(context.Background(), must(assent.BranchFromRequest(r)))
	}
	byHand := func(r *http.Request) context.Context {
		return assent.WithBranch(r.Context(), &assent.Branch{GID: r.FormValue("gid"), TransType: "tcc", BranchID: "01", Op: "try"})
	}
	withResult := func(ctx context.Context, w http.ResponseWriter) {
		assent.InjectReceipt(ctx, w.Header())
		w.Header().Set("Content-Length", "2")
		io.WriteString(w, "17")
	}
	streams := func(_ context.Context, w http.ResponseWriter) {
		w.(interface{ CloseNotify() <-chan bool }).CloseNotify()
		must(w.(io.ReaderFrom).ReadFrom(strings.NewReader("17")))
	}
	for name, c := range map[string]struct {
		ctxOf           func(*http.Request) context.Context
		respond         func(context.Context, http.ResponseWriter)
		requiresReceipt bool
	}{
		"a result":       {fromRequest, withResult, true},
		"its own branch": {byHand, withResult, true},
		"RespondContext": {fromRequest, func(ctx context.Context, w http.ResponseWriter) { assent.RespondContext(ctx, w, nil) }, true},
		"a flush":        {fromRequest, func(_ context.Context, w http.ResponseWriter) { w.(http.Flusher).Flush() }, false},
		"a stream":       {fromRequest, streams, false},
		"nothing":        {fromRequest, func(context.Context, http.ResponseWriter) {}, false},
	} {
		t.Run(name, func(t *testing.T) {
			mux := http.NewServeMux()
			server := httptest.NewServer(mux)
			defer server.Close()
			verifier := must(signature.NewVerifier(signature.Options{
				WorkerKeys: map[string]signature.Keys{"shop": {Secret: assent.SecretText(string(keys.Verifying))}},
				Audience:   []string{server.URL}, Callers: []string{"shop"},
			}))
			mux.Handle("/try", verifier.Middleware(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				ctx := c.ctxOf(r)
				is(t, b.Call(ctx, b.book(t.Name(), 5)), nil)
				c.respond(ctx, w)
			})))
			try := func(gid string) error {
				return client.RunTCC(t.Context(), gid, assent.TxOptions{WithoutReceipts: !c.requiresReceipt}, func(ctx context.Context, tcc *assent.TCC) error {
					return tcc.Try(ctx, assent.TCCBranch{Try: server.URL + "/try", Confirm: assent.NoCall, Cancel: assent.NoCall}, nil)
				})
			}
			first, forgotten := assent.NewGID(), assent.NewGID()
			is(t, try(first), nil)

			is(t, b.Call(deliveryOf(t, forgotten, "try"), b.book(t.Name(), 7)), nil)
			is(t, b.Call(deliveryOf(t, forgotten, "cancel"), b.book(t.Name(), -7)), nil)
			err := try(forgotten)
			is(t, err, assent.ErrFailure)
			mentions(t, err, "compensated")
			equal(t, b.balance(t.Name()), 5)
		})
	}

	t.Run("without the middleware it gets no receipt", func(t *testing.T) {
		receiptOf := func(op string) string {
			ctx, header := delivery(t, op), http.Header{}
			is(t, b.Call(ctx, b.book(t.Name(), 0)), nil)
			assent.InjectReceipt(ctx, header)
			return header.Get(core.ReceiptHeader)
		}
		equal(t, [...]string{receiptOf("action"), receiptOf("action"), receiptOf("compensate"), receiptOf("action")}, [...]string{"01", "01", "01", ""})
	})
}

func TestAFallbackThatWasCompensatedIsNoSuccess(t *testing.T) {
	b := sqlBank(t, "pgx", "postgresql")
	action, compensation := receiver{query: "trans_type=saga&op=action", storesLate: true}, receiver{query: "trans_type=saga&op=compensate", storesLate: true}
	fallsBack := func(ctx context.Context) error {
		err := b.Call(ctx, func(*sql.Tx) error { return errNoFunds })
		is(t, err, assent.ErrFailure)
		barrier.Handled(err)
		return nil
	}
	undoes := func(ctx context.Context) error { return b.Call(ctx, b.book(t.Name(), -5)) }
	equal(t, [...]int{
		action.serve(t.Name(), fallsBack), action.serve(t.Name(), fallsBack), compensation.serve(t.Name(), undoes), action.serve(t.Name(), fallsBack),
	}, [...]int{200, 200, 200, 409})
}
