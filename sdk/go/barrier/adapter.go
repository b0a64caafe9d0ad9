package barrier

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
)

// After a restart of the database, each idle connection fails once.
const beginAttemptsMax = 10

// A Dialect is the SQL of a database.
type Dialect string

// DialectMySQL includes MariaDB.
const (
	DialectPostgres Dialect = "postgres"
	DialectMySQL    Dialect = "mysql"
)

// An Adapter lets a barrier run in the transactions of a library that builds on database/sql. Tx is that
// library's handle. Adapters of one pool should be equal. If one has the method Stats of its *sql.DB, the barrier knows
// the pool's size.
type Adapter[Tx any] interface {
	Dialect() Dialect
	// Begin reserves a connection, and begins a transaction on it. After an error it holds none.
	Begin(ctx context.Context, options *sql.TxOptions) (Transaction[Tx], error)
}

// A Transaction is an open one. The barrier ends it, and closes its connection.
type Transaction[Tx any] struct {
	// Handle is what the barrier's function gets. Its statements must go to SQL.
	Handle Tx
	// SQL is the *sql.Tx itself, and no wrapper that rewrites placeholders, as a bun.Tx does.
	SQL  SQLTx
	Conn SQLConn
}

// SQLTx is what a barrier uses of a *sql.Tx.
type SQLTx interface {
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
	QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row
	Commit() error
	Rollback() error
}

// SQLConn is what a barrier uses of a *sql.Conn.
type SQLConn interface {
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
	Raw(f func(driverConn any) error) error
	Close() error
}

// New returns a barrier whose functions get the adapter's handle.
func New[Tx any](adapter Adapter[Tx], options ...Option) *Barrier[Tx] {
	dialect := adapter.Dialect()
	b := newBarrier(adapter, dialect == DialectMySQL, options, func(ctx context.Context, level sql.IsolationLevel) (Tx, session, error) {
		for attempt := 1; ; attempt++ {
			t, err := adapter.Begin(ctx, &sql.TxOptions{Isolation: level})
			if !errors.Is(err, driver.ErrBadConn) || attempt == beginAttemptsMax {
				return t.Handle, (&sqlSession{tx: t.SQL, conn: t.Conn}).session(dialect), err
			}
		}
	})
	if dialect != DialectPostgres && dialect != DialectMySQL {
		b.invalid = usagef("a barrier supports PostgreSQL, MySQL and MariaDB, got %q", dialect)
	}
	return b
}

type sqlSession struct {
	tx           SQLTx
	conn         SQLConn
	insertedID   int64
	hasCommitted bool
	// restore is the statement that resets a variable of the connection, or is empty.
	restore string
}

func (s *sqlSession) session(dialect Dialect) session {
	result := session{exec: s.exec, text: s.text, commit: s.commit, end: s.end}
	if dialect == DialectMySQL {
		result.confine, result.insertedID = s.confine, func() int64 { return s.insertedID }
		result.limitLockWait = s.limitLockWait
	}
	return result
}

func (s *sqlSession) exec(ctx context.Context, query string, args ...any) (int64, error) {
	result, err := s.tx.ExecContext(ctx, query, args...)
	if err != nil {
		return 0, err
	}
	if id, err := result.LastInsertId(); err == nil && id > 0 {
		s.insertedID = id
	}
	return result.RowsAffected()
}

func (s *sqlSession) text(ctx context.Context, query string, args ...any) (value string, err error) {
	err = s.tx.QueryRowContext(ctx, query, args...).Scan(&value)
	return value, err
}

// confine turns autocommit off. After a deadlock, further statements then begin a transaction that is rolled back.
func (s *sqlSession) confine(ctx context.Context) error {
	s.restore = "SET autocommit = @assent_autocommit"
	_, err := s.tx.ExecContext(ctx, "SET @assent_autocommit = @@autocommit, autocommit = 0")
	return err
}

func (s *sqlSession) limitLockWait(ctx context.Context) error {
	s.restore = "SET innodb_lock_wait_timeout = @assent_lock_wait"
	_, err := s.tx.ExecContext(ctx, "SET @assent_lock_wait = @@innodb_lock_wait_timeout, innodb_lock_wait_timeout = 1")
	return err
}

func (s *sqlSession) commit(context.Context) error {
	err := s.tx.Commit()
	s.hasCommitted = err == nil
	return err
}

func (s *sqlSession) end(ctx context.Context, cause error) {
	// After a cancellation, the rollback of database/sql may not have happened yet.
	hasEnded := s.hasCommitted || s.tx.Rollback() == nil
	if isReadOnly(cause) || s.restore != "" && !(hasEnded && s.restoreVariable(ctx)) {
		_ = s.conn.Raw(func(any) error { return driver.ErrBadConn }) // This discards it.
	}
	_ = s.conn.Close() // It may be closed.
}

// restoreVariable would commit an open transaction, if the variable is autocommit.
func (s *sqlSession) restoreVariable(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rollbackTimeout)
	defer cancel()
	_, err := s.conn.ExecContext(ctx, s.restore)
	return err == nil
}
