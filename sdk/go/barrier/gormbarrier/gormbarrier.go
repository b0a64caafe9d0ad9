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
func New(db *gorm.DB, options ...barrier.Option) *barrier.Barrier[*gorm.DB] {
	return barrier.New(adapter{db}, options...)
}

// Outside tells assent-vet that a barrier's function uses the outer handle on purpose. Such writes stay after a
// refusal, and a repeat may make them again, which may suit a log of attempts.
func Outside(db *gorm.DB) *gorm.DB { return db.Session(&gorm.Session{}) }

type adapter struct{ db *gorm.DB }

func (a adapter) Dialect() barrier.Dialect { return barrier.Dialect(a.db.Name()) }

func (a adapter) Begin(ctx context.Context, options *sql.TxOptions) (result barrier.Transaction[*gorm.DB], err error) {
	if _, isTransaction := a.db.Statement.ConnPool.(gorm.TxCommitter); isTransaction {
		return result, fmt.Errorf("%w: gormbarrier: New takes the database, and no transaction", assent.ErrUsage)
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
	return barrier.Transaction[*gorm.DB]{Handle: session, SQL: t.SQL, Conn: t.Conn}, nil
}

// confined is a transaction that GORM cannot commit. It rolls back instead, in case the error is ignored.
type confined struct{ *sql.Tx }

func (c *confined) Commit() error { return c.Rollback() }

func (c *confined) Rollback() error {
	_ = c.Tx.Rollback() // The barrier notices that it has ended.
	return errEnding
}
