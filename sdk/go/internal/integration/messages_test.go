package integration

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"gorm.io/gorm"

	"assent.example/assent"
	"assent.example/assent/assenttest"
	"assent.example/assent/barrier"
	"assent.example/assent/barrier/gormbarrier"
)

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
	client := node.NewClient(assent.Options{})
	// The check-back is never needed, because each attempt is submitted.
	checkBack := node.URL + "/missing"
	msg := assent.Msg{Steps: []assent.MsgStep{{Action: assent.NoCall}}}
	send := func(name string, local func(id string, result error) (isRepeat bool, err error)) {
		for at, result := range []error{io.EOF, assent.ErrFailure, nil} {
			is(t, errorOf(local(fmt.Sprint("held-", name, at), result)), result)
		}
	}

	db := openDB(t, "pgx", "postgresql")
	db.SetMaxOpenConns(1)
	conn := must(db.Conn(ctx))
	defer conn.Close()
	send("sql", func(gid string, result error) (bool, error) {
		return barrier.New[*sql.Tx](held{conn}).Outbox(client, checkBack).SendOnCommit(ctx, gid, func(tx *sql.Tx) (assent.Msg, error) { return msg, errors.Join(outer.book(gid, 30)(tx), result) })
	})
	equal(t, outer.balance("held-sql%"), 30)

	pool := must(pgxpool.New(ctx, fixtures.Databases["postgresql"]+"?pool_max_conns=1"))
	defer pool.Close()
	acquired := must(pool.Acquire(ctx))
	defer acquired.Release()
	send("pgx", func(gid string, result error) (bool, error) {
		return barrier.PGX(heldPGX{acquired}).Outbox(client, checkBack).SendOnCommit(ctx, gid, func(tx pgx.Tx) (assent.Msg, error) {
			_, err := tx.Exec(ctx, "INSERT INTO ledger VALUES ($1, 30)", gid)
			return msg, errors.Join(err, result)
		})
	})
	equal(t, outer.balance("held-pgx%"), 30)

	for kind, driver := range drivers {
		b, orm := gormBank(t, driver, kind), openGORM(t, driver, kind)
		must(orm.DB()).SetMaxOpenConns(1)
		is(t, orm.Connection(func(conn *gorm.DB) error {
			send("gorm-"+kind, func(gid string, result error) (bool, error) {
				return gormbarrier.New(conn).Outbox(client, checkBack).SendOnCommit(ctx, gid, func(tx *gorm.DB) (assent.Msg, error) { return msg, errors.Join(b.book(gid, 30)(tx), result) })
			})
			return conn.Exec("SELECT 1").Error
		}), nil)
		equal(t, b.balance("held-gorm%"), 30)
	}
}
