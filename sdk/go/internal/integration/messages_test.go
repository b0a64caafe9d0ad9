package integration

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"gorm.io/gorm"

	"assent.example/assent"
	"assent.example/assent/assenttest"
	"assent.example/assent/barrier"
	"assent.example/assent/barrier/gormbarrier"
	"assent.example/assent/durable"
)

func TestMessagesWithORMs(t *testing.T) {
	node := assenttest.Start(t)
	for kind, driver := range drivers {
		t.Run("sqlx-"+kind, func(t *testing.T) { testMessages(t, node, sqlxBank(t, driver, kind)) })
		t.Run("GORM-"+kind, func(t *testing.T) { testMessages(t, node, gormBank(t, driver, kind)) })
	}
}

func TestOneOfSimultaneousCallsCommitsTheMessage(t *testing.T) {
	node, b := assenttest.Start(t), sqlBank(t, "pgx", "postgresql")
	var received atomic.Int32
	receiver := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { received.Add(1) }))
	defer receiver.Close()
	msg := assent.Msg{Steps: []assent.MsgStep{{Action: receiver.URL}}, CheckBack: receiver.URL}
	ctx := assent.WithBranch(t.Context(), &assent.Branch{GID: t.Name(), TransType: "saga", BranchID: "01", Op: "action"})
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	// The second call begins while the first has the message, which the first then fails to commit.
	is(t, node.Client.DoAndSubmitWithin(ctx, "simultaneous", msg, func(ctx context.Context) error {
		opened, second := make(chan struct{}), make(chan error, 1)
		go func() {
			<-opened
			second <- b.Call(barrier.Nth(ctx, 2), b.book(t.Name(), 30))
		}()
		is(t, b.Call(ctx, func(*sql.Tx) error {
			close(opened)
			return assent.ErrFailure
		}), assent.ErrFailure)
		return <-second
	}), nil)
	node.Skip(0)
	equal(t, received.Load(), 1)
	equal(t, b.balance(t.Name()), 30)
}

// held is the adapter that the guide shows for a connection of database/sql.
type held struct{ *sql.Conn }

func (held) Dialect() barrier.Dialect { return barrier.DialectPostgres }
func (held) Close() error             { return nil }

func (h held) Begin(ctx context.Context, options *sql.TxOptions) (barrier.Transaction[*sql.Tx], error) {
	tx, err := h.BeginTx(ctx, options)
	return barrier.Transaction[*sql.Tx]{Handle: tx, SQL: tx, Conn: h}, err
}

type heldPGX struct{ *pgxpool.Conn }

func (heldPGX) Close() {}

func TestAMessageUsesTheConnectionOfItsRequest(t *testing.T) {
	node, outer := assenttest.Start(t), sqlBank(t, "pgx", "postgresql")
	// A barrier that wanted a second connection would wait until this ends.
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	mux := http.NewServeMux()
	mux.HandleFunc("/{$}", func(http.ResponseWriter, *http.Request) {})
	receiver := httptest.NewServer(mux)
	defer receiver.Close()
	send := func(name string, local func(ctx context.Context, gid string, result error) error) {
		for at, result := range []error{io.EOF, assent.ErrFailure, nil} {
			gid, msg := fmt.Sprint("held-", name, at), assent.Msg{Steps: []assent.MsgStep{{Action: receiver.URL}}, CheckBack: receiver.URL + "/missing"}
			is(t, node.Client.DoAndSubmit(ctx, gid, msg, func(ctx context.Context) error { return local(ctx, gid, result) }), result)
			node.Skip(0)
			equal(t, must(node.Client.Query(ctx, gid)).Status == assent.StatusSucceeded, result == nil)
		}
	}

	db := openDB(t, "pgx", "postgresql")
	db.SetMaxOpenConns(1)
	conn := must(db.Conn(ctx))
	defer conn.Close()
	send("sql", func(ctx context.Context, gid string, result error) error {
		return barrier.New[*sql.Tx](held{conn}).Call(ctx, func(tx *sql.Tx) error { return errors.Join(outer.book(gid, 30)(tx), result) })
	})
	equal(t, outer.balance("held-sql%"), 30)

	pool := must(pgxpool.New(ctx, fixtures.Databases["postgresql"]+"?pool_max_conns=1"))
	defer pool.Close()
	acquired := must(pool.Acquire(ctx))
	defer acquired.Release()
	send("pgx", func(ctx context.Context, gid string, result error) error {
		return barrier.PGX(heldPGX{acquired}).Call(ctx, func(tx pgx.Tx) error {
			_, err := tx.Exec(ctx, "INSERT INTO ledger VALUES ($1, 30)", gid)
			return errors.Join(err, result)
		})
	})
	equal(t, outer.balance("held-pgx%"), 30)

	for kind, driver := range drivers {
		b, orm := gormBank(t, driver, kind), openGORM(t, driver, kind)
		must(orm.DB()).SetMaxOpenConns(1)
		is(t, orm.Connection(func(conn *gorm.DB) error {
			send("gorm-"+kind, func(ctx context.Context, gid string, result error) error {
				return gormbarrier.New(conn).Call(ctx, func(tx *gorm.DB) error { return errors.Join(b.book(gid, 30)(tx), result) })
			})
			return conn.Exec("SELECT 1").Error
		}), nil)
		equal(t, b.balance("held-gorm%"), 30)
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
