// Package gormbarrier runs a barrier in a transaction of GORM. It is a module of its own, so that the SDK has no
// dependencies.
package gormbarrier

import (
	"context"
	"database/sql"
	"fmt"

	"gorm.io/gorm"

	"assent.example/assent"
	"assent.example/assent/barrier"
)

var errEnding = fmt.Errorf("%w: gormbarrier: the function must not commit or roll back. Return nil or an error, or use tx.Transaction", assent.ErrUsage)

// New returns a barrier on PostgreSQL, MySQL or MariaDB. Its functions get a session with the context of the call
// and the settings of db. Their nested transactions are savepoints.
//
// A write that such a function makes through db itself fails, and so does the call: see [Outside]. For that, the first
// New on a database registers callbacks, which GORM allows only while no other goroutine uses it.
func New(db *gorm.DB, options ...barrier.Option) *barrier.Barrier[*gorm.DB] {
	g, err := guardOf(db)
	return barrier.New(adapter{db, g, err}, options...)
}

type adapter struct {
	db    *gorm.DB
	guard *guard
	// invalid says why the guard is not installed.
	invalid error
}

func (a adapter) Dialect() barrier.Dialect { return barrier.Dialect(a.db.Name()) }

func (a adapter) Begin(ctx context.Context, options *sql.TxOptions) (result barrier.Transaction[*gorm.DB], err error) {
	if _, isTransaction := a.db.Statement.ConnPool.(gorm.TxCommitter); isTransaction {
		return result, fmt.Errorf("%w: gormbarrier: New takes the database, and no transaction", assent.ErrUsage)
	}
	if a.invalid != nil {
		return result, a.invalid
	}
	pool, err := a.db.DB()
	if err != nil {
		return result, err
	}
	t, err := barrier.SQLAdapter(pool, a.Dialect()).Begin(ctx, options)
	if err != nil {
		return result, err
	}
	// With a context, the session gets a statement of its own, so the shared handle keeps its pool.
	session := a.db.Session(&gorm.Session{NewDB: true, Context: ctx})
	session.Statement.ConnPool = &confined{t.Handle}
	tx, conn := a.guard.watch(t.SQL, t.Conn)
	return barrier.Transaction[*gorm.DB]{Handle: session, SQL: tx, Conn: conn}, nil
}

// confined is a transaction that GORM cannot commit. It rolls back instead, in case the error is ignored.
type confined struct{ *sql.Tx }

func (c *confined) Commit() error { return c.Rollback() }

func (c *confined) Rollback() error {
	_ = c.Tx.Rollback() // The barrier notices that it has ended.
	return errEnding
}
