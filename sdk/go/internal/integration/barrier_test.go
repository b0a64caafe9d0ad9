package integration

import (
	"context"
	"database/sql"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"assent.example/assent"
	"assent.example/assent/assenttest"
	"assent.example/assent/barrier"
	"assent.example/assent/durable"
)

func TestBarrier(t *testing.T) {
	t.Run("pgx", func(t *testing.T) { testBarrier(t, pgxBank(t)) })
	t.Run("stdlib", func(t *testing.T) { testBarrier(t, sqlBank(t, "pgx", "postgresql")) })
	t.Run("pq", func(t *testing.T) { testBarrier(t, sqlBank(t, "postgres", "postgresql")) })
	t.Run("MariaDB", func(t *testing.T) { testBarrier(t, sqlBank(t, "mysql", "mariadb")) })
	t.Run("MySQL", func(t *testing.T) { testBarrier(t, sqlBank(t, "mysql", "mysql")) })
	for kind, driver := range drivers {
		t.Run("sqlx-"+kind, func(t *testing.T) { testBarrier(t, sqlxBank(t, driver, kind)) })
		t.Run("GORM-"+kind, func(t *testing.T) { testBarrier(t, gormBank(t, driver, kind)) })
	}
}

type receipt struct {
	ID   int    `json:"id"`
	Memo string `json:"memo"`
}

func testBarrier[Tx any](t *testing.T, b bank[Tx]) {
	testGuard(t, b)
	testPrune(t, b)
	testFallbacks(t, b)
	paid := receipt{7, "é 😀 '\\ %s"}
	remember := func(t *testing.T, r receipt) (receipt, error) {
		return barrier.Remember(delivery(t, "action"), b.Barrier, func(tx Tx) (receipt, error) { return r, b.book(t.Name(), 5)(tx) })
	}
	undo := func(t *testing.T) (undone receipt) {
		is(t, barrier.Undo(delivery(t, "compensate"), b.Barrier, func(tx Tx, r receipt) error {
			undone = r
			return b.book(t.Name(), -5)(tx)
		}), nil)
		return undone
	}

	if b.kind == "postgresql" {
		// test/sdk/databases/measured-postgresql.ts has the two functions.
		t.Run("uses the index of a large table", func(t *testing.T) {
			must(b.db.Exec("SELECT fill_barrier()"))
			is(t, b.Call(delivery(t, "try"), func(Tx) error { return assent.Fail("no funds") }), assent.ErrFailure)
			is(t, b.Call(delivery(t, "cancel"), b.book(t.Name(), 1)), nil)
			equal(t, must(remember(t, paid)), paid)
			equal(t, must(remember(t, receipt{})), paid)
			equal(t, undo(t), paid)
			var scans string
			is(t, b.db.QueryRow("SELECT barrier_scans()").Scan(&scans), nil)
			equal(t, scans, "")
		})
	}

	t.Run("blocks a repeat while the fallback of a durable handler runs", func(t *testing.T) {
		handler := durable.VoidHandler(durable.Unsigned{}, func(ctx context.Context, _ any) error {
			is(t, handled(b.Call(ctx, func(Tx) error { return assent.Fail("no funds") })), assent.ErrFailure)
			is(t, b.Call(delivery(t, "action"), b.book(t.Name(), 5)), assent.ErrFailure)
			is(t, b.Call(ctx, b.book(t.Name(), 5)), assent.ErrUsage)
			return b.Call(barrier.Nth(ctx, 2), b.book(t.Name(), 1))
		})
		query := url.Values{"gid": {t.Name()}, "trans_type": {"saga"}, "branch_id": {"01"}, "op": {"action"}}
		response := httptest.NewRecorder()
		handler.ServeHTTP(response, httptest.NewRequest(http.MethodPost, "/?"+query.Encode(), strings.NewReader("{}")))
		equal(t, response.Code, http.StatusOK)
		equal(t, response.Header().Get("Assent-Barrier"), "01.02")
		equal(t, b.balance(t.Name()), 1)
	})

	t.Run("runs concurrent repeats once", func(t *testing.T) {
		var wg sync.WaitGroup
		for range 8 {
			wg.Go(func() {
				if got, err := remember(t, paid); err != nil || got != paid {
					t.Errorf("got %v, %v", got, err)
				}
			})
		}
		wg.Wait()
		equal(t, must(remember(t, receipt{})), paid)
		equal(t, b.balance(t.Name()), 5)
		equal(t, undo(t), paid)
		equal(t, undo(t), receipt{})
		equal(t, b.balance(t.Name()), 0)
	})

	t.Run("blocks a late action", func(t *testing.T) {
		equal(t, undo(t), receipt{})
		is(t, b.Call(delivery(t, "action"), b.book(t.Name(), 1)), nil)
		_, err := remember(t, paid)
		is(t, err, assent.ErrFailure)
		equal(t, b.balance(t.Name()), 0)
	})

	for do, undo := range map[string]string{"try": "cancel", "action": "rollback"} {
		t.Run("blocks what comes after a "+undo, func(t *testing.T) {
			is(t, b.Call(delivery(t, undo), b.book(t.Name(), -5)), nil)
			is(t, b.Call(delivery(t, do), b.book(t.Name(), 1)), nil)
			equal(t, b.balance(t.Name()), 0)
		})
	}

	t.Run("keeps a number out of a message that the branch sends", func(t *testing.T) {
		local := assent.WithBranch(barrier.Nth(delivery(t, "action"), 2), &assent.Branch{GID: t.Name(), TransType: "msg", BranchID: "00", Op: "msg"})
		is(t, b.Call(local, b.book(t.Name(), 1)), nil)
		is(t, b.CheckBack(local), nil)
	})

	if b.kind == "postgresql" {
		t.Run("sets the isolation level", func(t *testing.T) {
			is(t, b.with(barrier.WithIsolation(sql.LevelSerializable)).Call(delivery(t, "action"), func(tx Tx) error {
				return b.exec(tx, "SELECT 1 / (current_setting('transaction_isolation') = 'serializable')::int")
			}), nil)
		})
	}

	t.Run("takes a retry in a handler for the same call", func(t *testing.T) {
		first := delivery(t, "action")
		is(t, b.Call(first, func(tx Tx) error { return errors.Join(b.book(t.Name(), 100)(tx), io.EOF) }), io.EOF)
		is(t, b.Call(first, b.book(t.Name(), 5)), nil)
		is(t, b.Call(delivery(t, "action"), b.book(t.Name(), 5)), nil)
		equal(t, b.balance(t.Name()), 5)
		_, err := remember(t, paid)
		is(t, err, assent.ErrUsage)
	})

	t.Run("needs numbers for several transactions", func(t *testing.T) {
		first, second := delivery(t, "action"), delivery(t, "action")
		is(t, b.Call(first, b.book(t.Name(), 1)), nil)
		is(t, b.Call(first, b.book(t.Name(), 10)), assent.ErrUsage)
		is(t, b.Call(barrier.Nth(second, 2), b.book(t.Name(), 10)), nil)
		is(t, b.Call(second, b.book(t.Name(), 1)), nil)
		equal(t, b.balance(t.Name()), 11)
	})

	refuse := func(Tx) error { return assent.Fail("no funds") }

	t.Run("does not make a refused call in the redelivery of its fallback", func(t *testing.T) {
		first, second, undoing := delivery(t, "action"), delivery(t, "action"), delivery(t, "compensate")
		is(t, handled(b.Call(first, refuse)), assent.ErrFailure)
		is(t, b.Call(barrier.Nth(first, 2), b.book(t.Name(), 10)), nil)
		is(t, handled(b.Call(second, b.book(t.Name(), 1))), assent.ErrFailure)
		is(t, b.Call(barrier.Nth(second, 2), b.book(t.Name(), 10)), nil)
		equal(t, b.balance(t.Name()), 10)
		is(t, b.Call(undoing, b.book(t.Name(), -1)), nil)
		is(t, b.Call(barrier.Nth(undoing, 2), b.book(t.Name(), -10)), nil)
		equal(t, b.balance(t.Name()), 0)
	})

	t.Run("makes no fallback for a call that a redelivery has made", func(t *testing.T) {
		first := delivery(t, "action")
		is(t, handled(b.Call(first, refuse)), assent.ErrFailure)
		is(t, b.Call(delivery(t, "action"), b.book(t.Name(), 1)), nil)
		err := b.Call(barrier.Nth(first, 2), b.book(t.Name(), 10))
		equal(t, err != nil && !assent.IsFailure(err), true)
		equal(t, b.balance(t.Name()), 1)
	})

	t.Run("lets only a retry follow an error", func(t *testing.T) {
		first := delivery(t, "action")
		is(t, handled(b.Call(first, func(Tx) error { return io.EOF })), io.EOF)
		is(t, b.Call(barrier.Nth(first, 2), b.book(t.Name(), 10)), assent.ErrUsage)
		is(t, b.with().Call(first, refuse), assent.ErrFailure)
		is(t, b.Call(first, b.book(t.Name(), 1)), nil)
		is(t, b.Call(barrier.Nth(first, 2), b.book(t.Name(), 10)), nil)
		equal(t, b.balance(t.Name()), 11)
	})

	t.Run("rolls back a refusal and a panic", func(t *testing.T) {
		is(t, b.Call(delivery(t, "action"), func(tx Tx) error {
			must(0, b.book(t.Name(), 1)(tx))
			return assent.Fail("like a violated constraint: %w", b.exec(tx, "SELECT nonsense"))
		}), assent.ErrFailure)
		func() {
			defer func() { equal(t, recover(), "bug") }()
			b.Call(delivery(t, "action"), func(tx Tx) error { b.book(t.Name(), 1)(tx); panic("bug") })
		}()
		is(t, b.with(barrier.WithIsolation(sql.LevelSerializable)).Call(delivery(t, "action"), b.book(t.Name(), 5)), nil)
		equal(t, b.balance(t.Name()), 5)
	})

	t.Run("notices a transaction that ended early", func(t *testing.T) {
		is(t, b.Call(delivery(t, "action"), func(tx Tx) error { return errors.Join(b.exec(tx, "ROLLBACK"), b.exec(tx, "BEGIN")) }), assent.ErrOutcomeUnknown)
		is(t, b.Call(delivery(t, "action"), func(tx Tx) error { b.exec(tx, "COMMIT"); return assent.Fail("too late") }), assent.ErrOutcomeUnknown)
		if b.kind == "postgresql" {
			is(t, b.Call(delivery(t, "try"), func(tx Tx) error { b.exec(tx, "SELECT nonsense"); return nil }), assent.ErrOutcomeUnknown)
		}
	})

	t.Run("rejects mistakes", func(t *testing.T) {
		is(t, b.Call(deliveryOf(t, strings.Repeat("g", 129), "action"), nil), assent.ErrUsage)
		is(t, b.Call(t.Context(), nil), assent.ErrUsage)
		is(t, b.Call(barrier.Nth(delivery(t, "action"), 0), nil), assent.ErrUsage)
		is(t, b.Call(barrier.Nth(delivery(t, "action"), 100), nil), assent.ErrUsage)
		misplaced := barrier.Undo[Tx, int](delivery(t, "action"), b.Barrier, nil)
		equal(t, errors.Is(misplaced, assent.ErrUsage) && strings.Contains(misplaced.Error(), "Undo serves"), true)
		if b.kind != "postgresql" {
			is(t, b.Call(deliveryOf(t, "g ", "action"), nil), assent.ErrUsage)
		}
		is(t, b.with(barrier.WithTable("a; b")).Call(delivery(t, "action"), nil), assent.ErrUsage)
		_, err := remember(t, receipt{Memo: strings.Repeat("x", 1<<20)})
		is(t, err, assent.ErrUsage)
		equal(t, b.balance(t.Name()), 0)
	})

	t.Run("explains the flaws of an old table", func(t *testing.T) {
		must(b.db.Exec("CREATE TABLE IF NOT EXISTS old (trans_type VARCHAR(45), gid VARCHAR(128), branch_id VARCHAR(128), op VARCHAR(45)," +
			" barrier_id VARCHAR(45), reason VARCHAR(45), UNIQUE (gid, branch_id, op, barrier_id))"))
		old := b.with(barrier.WithTable("old"))
		is(t, old.CreateTable(t.Context()), nil)
		_, err := barrier.Remember(delivery(t, "action"), old, func(Tx) (int, error) { return 1, nil })
		equal(t, strings.Contains(err.Error(), "ALTER TABLE old ADD COLUMN result"), true)
		is(t, old.Call(delivery(t, "action"), b.book(t.Name(), 1)), nil)
		if b.kind != "postgresql" {
			is(t, old.Call(deliveryOf(t, strings.ToUpper(t.Name()), "action"), nil), assent.ErrUsage)
		}
	})

	inTypeScript := func(t *testing.T, route, op, body string) string {
		query := url.Values{"gid": {t.Name()}, "trans_type": {"saga"}, "branch_id": {"01"}, "op": {op}}
		response := must(http.Post(fixtures.Service+"/"+b.kind+route+"?"+query.Encode(), "application/json", strings.NewReader(body)))
		defer response.Body.Close()
		return response.Status[:4] + string(must(io.ReadAll(response.Body)))
	}
	const paidJSON = `{"id":7,"memo":"é 😀 '\\ %s"}`

	t.Run("honours the rows of TypeScript", func(t *testing.T) {
		equal(t, inTypeScript(t, "/remember", "action", paidJSON), "200 "+paidJSON)
		equal(t, must(remember(t, receipt{})), paid)
		equal(t, undo(t), paid)
		equal(t, b.balance(t.Name()), -5)
		equal(t, inTypeScript(t, "/undo", "compensate", ""), `200 {"kind":"skipped","why":"repeated"}`)
		equal(t, inTypeScript(t, "/check-back", "msg", "")[:3], "409")
		is(t, b.CheckBack(delivery(t, "msg")), assent.ErrFailure)
	})

	t.Run("is honoured by TypeScript", func(t *testing.T) {
		must(remember(t, paid))
		equal(t, inTypeScript(t, "/remember", "action", "1"), "200 "+paidJSON)
		equal(t, inTypeScript(t, "/undo", "compensate", ""), `200 {"kind":"done","value":`+paidJSON+`}`)
		equal(t, undo(t), receipt{})
		local := assent.WithBranch(t.Context(), &assent.Branch{GID: t.Name(), TransType: "msg", BranchID: "00", Op: "msg"})
		is(t, b.Call(local, b.book(t.Name(), 1)), nil)
		equal(t, inTypeScript(t, "/check-back", "msg", "")[:3], "200")
	})
}

func TestABarrierBeginsNoSnapshotOnMySQL(t *testing.T) {
	for _, kind := range []string{"mariadb", "mysql"} {
		b := sqlBank(t, "mysql", kind)
		must(barrier.Remember(delivery(t, "action"), b.Barrier, func(*sql.Tx) (int, error) { return 1, nil }))
		var seen int
		is(t, barrier.Undo(delivery(t, "compensate"), b.Barrier, func(tx *sql.Tx, _ int) error {
			must(b.db.Exec("INSERT INTO ledger VALUES (?, 1)", t.Name()))
			return tx.QueryRow("SELECT COUNT(*) FROM ledger WHERE gid = ?", t.Name()).Scan(&seen)
		}), nil)
		equal(t, seen, 1)
	}
}

// cancelledPool returns the cause of a cancelled context, as a driver may.
type cancelledPool struct{ *pgxpool.Pool }

func (cancelledPool) Begin(context.Context) (pgx.Tx, error) {
	return nil, assent.Fail("of another goroutine")
}

func TestAnErrorOfTheDriverIsNoRefusal(t *testing.T) {
	b := barrier.PGX(cancelledPool{})
	for _, err := range []error{b.Call(delivery(t, "action"), nil), b.CheckBack(delivery(t, "msg"))} {
		equal(t, err != nil && !errors.Is(err, assent.ErrFailure), true)
	}
}

func TestOnlyAPoolMakesABarrier(t *testing.T) {
	for _, shared := range []any{&pgx.Conn{}, &pgxpool.Conn{}, &pgxpool.Tx{}} {
		if _, ok := shared.(barrier.PGXPool[pgx.Tx]); ok {
			t.Errorf("barrier.PGX takes a %T", shared)
		}
	}
}

// lossyPool loses the connection at the first commit, either before or after it takes effect.
type lossyPool struct {
	*pgxpool.Pool
	commits bool
	once    sync.Once
}

type lossyTx struct {
	pgx.Tx
	pool *lossyPool
}

func (p *lossyPool) Begin(ctx context.Context) (lossyTx, error) {
	tx, err := p.Pool.Begin(ctx)
	return lossyTx{tx, p}, err
}

func (tx lossyTx) Commit(ctx context.Context) (err error) {
	tx.pool.once.Do(func() { err = io.ErrUnexpectedEOF })
	if err == nil || tx.pool.commits {
		return errors.Join(tx.Tx.Commit(ctx), err)
	}
	return err
}

func TestAPreparedMessageFollowsItsLocalTransaction(t *testing.T) {
	node, b := assenttest.Start(t), pgxBank(t)
	checkBack := httptest.NewServer(b.CheckBackHandler())
	defer checkBack.Close()
	msg := assent.Msg{Steps: []assent.MsgStep{{Action: assent.NoCall}}, CheckBack: checkBack.URL}
	client := node.NewClient(assent.Options{})
	// The sender ends after its local transaction, so the check-back decides.
	prepared := func(t *testing.T) context.Context {
		is(t, client.PrepareMsg(t.Context(), t.Name(), msg), nil)
		return assent.WithBranch(t.Context(), &assent.Branch{GID: t.Name(), TransType: "msg", BranchID: "00", Op: "msg"})
	}
	isSent := func(t *testing.T, want bool) {
		t.Helper()
		node.Skip(time.Minute)
		status := must(client.Query(t.Context(), t.Name())).Status
		equal(t, status, map[bool]assent.Status{true: assent.StatusSucceeded, false: assent.StatusFailed}[want])
		equal(t, b.balance(t.Name()) == 1, want)
	}

	t.Run("commit", func(t *testing.T) {
		is(t, b.Call(prepared(t), b.book(t.Name(), 1)), nil)
		isSent(t, true)
	})

	t.Run("refusal", func(t *testing.T) {
		is(t, b.Call(prepared(t), func(pgx.Tx) error { return assent.Fail("no funds") }), assent.ErrFailure)
		isSent(t, false)
	})

	t.Run("check-back before the transaction", func(t *testing.T) {
		ctx := prepared(t)
		is(t, b.CheckBack(ctx), assent.ErrFailure)
		is(t, b.Call(ctx, b.book(t.Name(), 1)), barrier.ErrDuplicate)
		isSent(t, false)
	})

	for name, commits := range map[string]bool{"lost commit": false, "lost response": true} {
		t.Run(name, func(t *testing.T) {
			pool := must(pgxpool.New(t.Context(), fixtures.Databases["postgresql"]))
			defer pool.Close()
			lossy := barrier.PGX(&lossyPool{Pool: pool, commits: commits})
			is(t, lossy.Call(prepared(t), func(tx lossyTx) error { return b.book(t.Name(), 1)(tx) }), assent.ErrOutcomeUnknown)
			isSent(t, commits)
		})
	}
}
