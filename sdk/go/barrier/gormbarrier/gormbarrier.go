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

// New returns a barrier on PostgreSQL, MySQL or MariaDB. Its functions get a session with the context of the call
// and the settings and conditions of db, as in db.Transaction. Its ConnPool is the *sql.Tx, and its nested
// transactions are savepoints.
//
// With the handle of db.Connection, the barrier uses that connection, and takes no other from the pool.
func New(db *gorm.DB, options ...barrier.Option) *barrier.Barrier[*gorm.DB] {
	return barrier.New(adapter{db}, options...)
}

// Outside tells assent-vet that a barrier's function uses the outer handle on purpose. Such writes stay after a
// refusal, and a repeat may make them again, which may suit a log of attempts.
func Outside(db *gorm.DB) *gorm.DB { return db.Session(&gorm.Session{}) }

type adapter struct{ db *gorm.DB }

func (a adapter) Dialect() barrier.Dialect { return barrier.Dialect(a.db.Name()) }

func (a adapter) Stats() sql.DBStats {
	if pool, err := a.db.DB(); err == nil && pool != nil {
		return pool.Stats()
	}
	return sql.DBStats{MaxOpenConnections: 1} // It is a held connection.
}

func (a adapter) Begin(ctx context.Context, options *sql.TxOptions) (result barrier.Transaction[*gorm.DB], err error) {
	if _, isTransaction := a.db.Statement.ConnPool.(gorm.TxCommitter); isTransaction {
		return result, fmt.Errorf("%w: gormbarrier: New takes the database, and no transaction", assent.ErrUsage)
	}
	t, err := a.beginSQL(ctx, options)
	if err != nil {
		return result, err
	}
	// Clauses yields the statement that a query of db starts from. With a context, the session gets a copy, so the
	// shared handle keeps its pool.
	session := a.db.Clauses().Session(&gorm.Session{Context: ctx})
	session.Statement.ConnPool = t.Handle
	return barrier.Transaction[*gorm.DB]{Handle: session, SQL: t.SQL, Conn: t.Conn}, nil
}

func (a adapter) beginSQL(ctx context.Context, options *sql.TxOptions) (barrier.Transaction[*sql.Tx], error) {
	if conn, isHeld := a.db.Statement.ConnPool.(*sql.Conn); isHeld {
		tx, err := conn.BeginTx(ctx, options)
		return barrier.Transaction[*sql.Tx]{Handle: tx, SQL: tx, Conn: borrowed{conn}}, err
	}
	pool, err := a.db.DB()
	if err != nil {
		return barrier.Transaction[*sql.Tx]{}, err
	}
	return barrier.SQLAdapter(pool, a.Dialect()).Begin(ctx, options)
}

// A borrowed connection is closed by its owner.
type borrowed struct{ *sql.Conn }

func (borrowed) Close() error { return nil }
