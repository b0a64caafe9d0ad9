package integration

import (
	"context"
	"database/sql"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"assent.example/assent"
	"assent.example/assent/assenttest"
	"assent.example/assent/barrier"
	"assent.example/assent/durable"
	"assent.example/assent/grpcbranch"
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
		return node.NewClient(assent.Options{}).SubmitMsg(ctx, gid, assent.Msg{Steps: []assent.MsgStep{{Action: provider.URL}}})
	}
	charge := func(ctx context.Context) error { return send(ctx, must(assent.DeriveGID(ctx, "card"))) }
	fallBack := func(steps ...handlerFunc) handlerFunc {
		return func(ctx context.Context) error {
			if err := handled(b.Call(ctx, func(*sql.Tx) error { return errNoFunds })); !assent.IsFailure(err) {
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
		"a dropped error":                         {func(ctx context.Context) error { _ = book(1)(ctx); return nil }, nil, ""},
		"an error that is wrongly handled":        {func(ctx context.Context) error { barrier.Handled(book(1)(ctx)); return nil }, nil, "before its commit 1"},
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

func TestTheOptionsOfCheckHandler(t *testing.T) {
	b, mux := sqlBank(t, "pgx", "postgresql"), http.NewServeMux()
	const account = "kit-options"
	book := func(sign int) func(context.Context, int) error {
		return func(ctx context.Context, cents int) error { return b.Call(ctx, b.book(account, sign*cents)) }
	}
	outside := func(_ context.Context, cents int) error {
		_, err := b.db.Exec("INSERT INTO ledger VALUES ($1, $2)", account, cents)
		return err
	}
	refuse := func(ctx context.Context, _ int) error { return b.Call(ctx, func(*sql.Tx) error { return errNoFunds }) }
	for pattern, fn := range map[string]func(context.Context, int) error{
		"POST /debit": book(-1), "POST /credit": book(1), "PUT /put": book(-1), "POST /bare": outside, "POST /refuse": refuse,
		"POST /fallback": func(ctx context.Context, cents int) error {
			if err := handled(refuse(ctx, cents)); !assent.IsFailure(err) {
				return err
			}
			return book(-1)(barrier.Nth(ctx, 2), cents)
		},
		"POST /cancel": func(ctx context.Context, cents int) error {
			return barrier.Undo(ctx, b.Barrier, func(tx *sql.Tx, held int) error { return b.book(account, held)(tx) })
		},
	} {
		mux.Handle(pattern, durable.VoidHandler(durable.Unsigned{}, fn))
	}
	mux.Handle("/try", durable.Handler(durable.Unsigned{}, func(ctx context.Context, cents int) (int, error) {
		return barrier.Remember(ctx, b.Barrier, func(tx *sql.Tx) (int, error) { return cents, b.book(account, -cents)(tx) })
	}))
	mux.HandleFunc("/own/{form}", func(w http.ResponseWriter, r *http.Request) {
		ctx := assent.WithBranch(r.Context(), must(assent.BranchFromRequest(r)))
		if err := book(-1)(ctx, 300); r.PathValue("form") == "receipt" {
			assent.RespondContext(ctx, w, err)
		} else {
			assent.RespondContext(r.Context(), w, err)
		}
	})
	tenants := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Tenant") == "" {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		mux.ServeHTTP(w, r)
	})
	server := grpc.NewServer(grpcbranch.ServerOptions(durable.Unsigned{})...)
	server.RegisterService(&grpc.ServiceDesc{ServiceName: "bank.Bank", Methods: []grpc.MethodDesc{
		unary("Debit", book(-1)), unary("Credit", book(1)), unary("Bare", outside), unary("Refuse", refuse),
	}}, nil)

	type check = assenttest.HandlerCheck
	for name, c := range map[string]struct {
		check
		want string
	}{
		"a refund":                      {check{Action: "/debit", Compensation: "/credit", Restores: true}, ""},
		"a refund that debits":          {check{Action: "/debit", Compensation: "/debit", Restores: true}, "restore the first state"},
		"a refund without the fallback": {check{Action: "/fallback", Compensation: "/credit", Restores: true}, "restore the first state"},
		"a refund less a fee":           {check{Action: "/debit", Compensation: "/credit", CompensationPayload: 290}, ""},
		"a refund with its own payload": {check{Action: "/debit", Compensation: "/debit", CompensationPayload: -300, Restores: true}, ""},
		"a TCC":                         {check{Action: "/try", Confirmation: "/debit", Compensation: "/cancel", Restores: true}, ""},
		"a refused try":                 {check{Action: "/refuse", Confirmation: "/bare", Compensation: "/cancel", Restores: true}, ""},
		"a bare confirm":                {check{Action: "/try", Confirmation: "/bare"}, "(op confirm) is delivered twice"},
		"a method and a header":         {check{Handler: tenants, Action: "/put", Method: http.MethodPut, Header: http.Header{"Tenant": {"a"}}}, ""},
		"a handler by hand":             {check{Action: "/own/receipt"}, ""},
		"a handler without a receipt":   {check{Action: "/own/plain"}, "has no receipt"},
		"gRPC":                          {check{GRPC: true, Action: "/bank.Bank/Debit", Compensation: "/bank.Bank/Credit", Restores: true}, ""},
		"a refusal over gRPC":           {check{GRPC: true, Action: "/bank.Bank/Refuse", Compensation: "/bank.Bank/Credit"}, ""},
		"a bare method":                 {check{GRPC: true, Action: "/bank.Bank/Bare"}, "delivered twice"},
	} {
		if c.Payload = 300; c.GRPC {
			c.Handler, c.Payload = server, must(proto.Marshal(wrapperspb.Int32(300)))
		} else if c.Handler == nil {
			c.Handler = mux
		}
		c.Reset = func() { must(b.db.Exec("DELETE FROM ledger WHERE gid = $1", account)) }
		c.State = func() any { return b.balance(account) }
		if err := assenttest.CheckHandler(t.Context(), c.check); (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s gives %v, want %q", name, err, c.want)
		}
	}
}

func TestCheckHandlerFindsLostUpdatesAndEnvelopes(t *testing.T) {
	bank := sqlBank(t, "pgx", "postgresql")
	must(bank.db.Exec("CREATE TABLE kit_wallet AS SELECT 1000 AS cents"))
	b := bank.Barrier
	var lock sync.Mutex
	add := func(tx *sql.Tx, cents int, suffix string) (err error) {
		var before int
		if err = tx.QueryRow("SELECT cents FROM kit_wallet" + suffix).Scan(&before); err == nil {
			_, err = tx.Exec("UPDATE kit_wallet SET cents = $1", before+cents)
		}
		return err
	}
	serializable := bank.with(barrier.WithIsolation(sql.LevelSerializable))
	mux := http.NewServeMux()
	for path, fn := range map[string]func(context.Context, int) error{
		"/row-lock": func(ctx context.Context, cents int) error {
			return b.Call(ctx, func(tx *sql.Tx) error { return add(tx, cents, " FOR UPDATE") })
		},
		"/serializable": func(ctx context.Context, cents int) error {
			return serializable.Call(ctx, func(tx *sql.Tx) error { return add(tx, cents, "") })
		},
		"/outer-mutex": func(ctx context.Context, cents int) error {
			lock.Lock()
			defer lock.Unlock()
			return b.Call(ctx, func(tx *sql.Tx) error { return add(tx, cents, "") })
		},
		"/inner-mutex": func(ctx context.Context, cents int) error {
			return b.Call(ctx, func(tx *sql.Tx) error {
				lock.Lock()
				defer lock.Unlock()
				return add(tx, cents, "")
			})
		},
	} {
		mux.Handle(path, durable.VoidHandler(durable.Unsigned{}, fn))
	}
	wrapped := func(keepsHeaders bool) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			inner := httptest.NewRecorder()
			if mux.ServeHTTP(inner, r); keepsHeaders {
				maps.Copy(w.Header(), inner.Header())
			}
		}
	}

	type check = assenttest.HandlerCheck
	for name, c := range map[string]struct {
		check
		want string
	}{
		"a row lock":                        {check{Action: "/row-lock", Compensation: "/row-lock"}, ""},
		"a conflict that is retried":        {check{Action: "/serializable"}, ""},
		"a mutex around the barrier":        {check{Action: "/outer-mutex"}, ""},
		"a mutex inside the barrier":        {check{Action: "/inner-mutex"}, "an update is lost"},
		"a compensation without the lock":   {check{Action: "/row-lock", Compensation: "/inner-mutex"}, "an update is lost"},
		"the option that turns it off":      {check{Action: "/inner-mutex", Sequential: true}, ""},
		"an envelope that keeps the header": {check{Action: "/row-lock", Handler: wrapped(true)}, ""},
		"the same without receipts":         {check{Action: "/row-lock", Handler: wrapped(true), WithoutReceipt: true}, "before its commit 1"},
		"an envelope that drops the header": {check{Action: "/row-lock", Handler: wrapped(false)}, "has no receipt"},
	} {
		if c.Payload = 300; c.Handler == nil {
			c.Handler = mux
		}
		c.Reset = func() { must(bank.db.Exec("UPDATE kit_wallet SET cents = 1000")) }
		c.State = func() (cents any) {
			must(0, bank.db.QueryRow("SELECT cents FROM kit_wallet").Scan(&cents))
			return cents
		}
		if err := assenttest.CheckHandler(t.Context(), c.check); (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s gives %v, want %q", name, err, c.want)
		}
	}
}
