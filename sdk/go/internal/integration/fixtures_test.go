// Package integration tests the SDK against real databases and drivers, three nodes, and the TypeScript
// client. It is a module of its own, so that the SDK has no dependencies. "npm run test:go-sdk" runs it.
package integration

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"net/url"
	"os"
	"testing"

	_ "github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	_ "github.com/jackc/pgx/v5/stdlib"
	_ "github.com/lib/pq"

	"assent.example/assent"
	"assent.example/assent/barrier"
)

// See test/sdk/interop/go-sdk/fixtures.ts.
var fixtures struct {
	Service   string
	Dtm       string
	Databases map[string]string
	Endpoints []string
	Keys      []struct {
		Algorithm          string
		Signing, Verifying json.RawMessage
	}
}

func TestMain(m *testing.M) {
	if json.Unmarshal([]byte(os.Getenv("ASSENT_FIXTURES")), &fixtures) != nil {
		log.Fatal(`run these tests by "npm run test:go-sdk", which starts what they need`)
	}
	m.Run()
}

// A bank has a ledger, in which each effect is a row.
type bank[Tx any] struct {
	*barrier.Barrier[Tx]
	kind string
	db   *sql.DB
	with func(...barrier.Option) *barrier.Barrier[Tx]
	exec func(tx Tx, query string) error
	// leaveRows runs a query, and does not close its result.
	leaveRows func(tx Tx, query string) error
}

func openDB(t *testing.T, driver, kind string) *sql.DB {
	source := fixtures.Databases[kind] + "?sslmode=disable"
	if u := must(url.Parse(source)); driver == "mysql" {
		source = fmt.Sprintf("%s@tcp(%s)%s", u.User, u.Host, u.Path)
	}
	db := must(sql.Open(driver, source))
	db.SetMaxOpenConns(16)
	t.Cleanup(func() { db.Close() })
	must(db.Exec("CREATE TABLE IF NOT EXISTS ledger (gid VARCHAR(128), amount INT)"))
	return db
}

func sqlBank(t *testing.T, driver, kind string) bank[*sql.Tx] {
	db, open := openDB(t, driver, kind), barrier.Postgres
	if driver == "mysql" {
		open = barrier.MySQL
	}
	b := bank[*sql.Tx]{
		open(db), kind, db,
		func(options ...barrier.Option) *barrier.Barrier[*sql.Tx] { return open(db, options...) },
		func(tx *sql.Tx, query string) error { _, err := tx.Exec(query); return err },
		func(tx *sql.Tx, query string) error { _, err := tx.Query(query); return err },
	}
	is(t, b.CreateTable(t.Context()), nil)
	return b
}

func pgxBank(t *testing.T) bank[pgx.Tx] {
	pool := must(pgxpool.New(t.Context(), fixtures.Databases["postgresql"]))
	t.Cleanup(pool.Close)
	b := bank[pgx.Tx]{
		barrier.PGX(pool), "postgresql", openDB(t, "pgx", "postgresql"),
		func(options ...barrier.Option) *barrier.Barrier[pgx.Tx] { return barrier.PGX(pool, options...) },
		func(tx pgx.Tx, query string) error { _, err := tx.Exec(t.Context(), query); return err },
		func(tx pgx.Tx, query string) error { _, err := tx.Query(t.Context(), query); return err },
	}
	is(t, b.CreateTable(t.Context()), nil)
	return b
}

func (b bank[Tx]) book(gid string, amount int) func(Tx) error {
	return func(tx Tx) error { return b.exec(tx, fmt.Sprintf("INSERT INTO ledger VALUES ('%s', %d)", gid, amount)) }
}

func (b bank[Tx]) balance(pattern string) (sum int) {
	must(0, b.db.QueryRow(fmt.Sprintf("SELECT COALESCE(SUM(amount), 0) FROM ledger WHERE gid LIKE '%s'", pattern)).Scan(&sum))
	return sum
}

// delivery is the context of one call of the branch whose gid is the test's name.
func delivery(t *testing.T, op string) context.Context { return deliveryOf(t, t.Name(), op) }

func deliveryOf(t *testing.T, gid, op string) context.Context {
	return assent.WithBranch(t.Context(), &assent.Branch{GID: gid, TransType: "saga", BranchID: "01", Op: op})
}

// handled lets a test go on after the error of a barrier call.
func handled(err error) error {
	barrier.Handled(err)
	return err
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func is(t *testing.T, err, want error) {
	t.Helper()
	if !errors.Is(err, want) || want != assent.ErrFailure && errors.Is(err, assent.ErrFailure) {
		t.Fatalf("got %v, want %v", err, want)
	}
}

func equal[T comparable](t *testing.T, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("got %v, want %v", got, want)
	}
}
