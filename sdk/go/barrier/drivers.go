package barrier

import (
	"context"
	"database/sql"
	"errors"
	"reflect"
	"regexp"
	"strings"
	"time"
)

// A connection that cannot roll back in this time is closed, which rolls back as well.
const rollbackTimeout = 5 * time.Second

// An Option configures a [Barrier]. If it is invalid, each call returns assent.ErrUsage.
type Option func(*options)

type options struct {
	table     string
	isolation sql.IsolationLevel
}

// WithTable names the table, with or without a schema. Default: dtm_barrier.barrier.
func WithTable(name string) Option { return func(o *options) { o.table = name } }

// WithIsolation sets the level of the transactions. Default: the database's.
func WithIsolation(level sql.IsolationLevel) Option { return func(o *options) { o.isolation = level } }

func newBarrier[Tx any](database any, isMySQL bool, given []Option, begin func(context.Context, sql.IsolationLevel) (Tx, session, error)) *Barrier[Tx] {
	o := options{table: defaultTable}
	for _, option := range given {
		option(&o)
	}
	b := &Barrier[Tx]{
		table: table{o.table, isMySQL},
		begin: func(ctx context.Context) (Tx, session, error) { return begin(ctx, o.isolation) },
	}
	b.database = b
	b.protectPool(database)
	if reflect.ValueOf(database).Comparable() {
		b.database = database
	}
	// The name becomes a part of statements.
	if !validTable.MatchString(o.table) {
		b.invalid = usagef("%q is not a valid table name: letters, digits, _ and at most one dot", o.table)
	}
	return b
}

// A session is an open transaction, whatever its driver.
type session struct {
	// exec returns the number of affected rows.
	exec func(ctx context.Context, query string, args ...any) (int64, error)
	// text returns the only column of the first row.
	text   func(ctx context.Context, query string, args ...any) (string, error)
	commit func(ctx context.Context) error
	// end rolls back unless the transaction has committed, and releases the connection. Cause is the error
	// that has ended the transaction, or nil.
	end func(ctx context.Context, cause error)
	// confine keeps statements from taking effect if the server ends the transaction. It may be nil.
	confine func(ctx context.Context) error
	// limitLockWait lasts until end. It is nil on PostgreSQL.
	limitLockWait func(ctx context.Context) error
	// insertedID returns the id of the last row that exec has inserted on MySQL, or 0. It may be nil.
	insertedID func() int64
}

func (s session) run(ctx context.Context, statements ...string) error {
	for _, statement := range statements {
		if _, err := s.exec(ctx, statement); err != nil {
			return err
		}
	}
	return nil
}

// shortenLockWait lets each statement of this transaction wait only a second for a lock.
func (s session) shortenLockWait(ctx context.Context) error {
	if s.limitLockWait != nil {
		return s.limitLockWait(ctx)
	}
	return s.run(ctx, "SET LOCAL lock_timeout = '1s'")
}

// PGXPool is what [PGX] uses of a *pgxpool.Pool.
type PGXPool[Tx any] interface {
	Begin(ctx context.Context) (Tx, error)
	// Close is never called. It keeps out a pgx.Tx, whose Begin only makes a savepoint, and a single
	// connection, on which concurrent calls would commit and roll back each other's statements.
	Close()
}

// PGXTx is what [PGX] uses of a pgx.Tx.
type PGXTx[Tag, Row any] interface {
	Exec(ctx context.Context, sql string, args ...any) (Tag, error)
	QueryRow(ctx context.Context, sql string, args ...any) Row
	Commit(ctx context.Context) error
	Rollback(ctx context.Context) error
}

// PGX returns a barrier on PostgreSQL, with pgx. The type parameters are inferred, so barrier.PGX(pool) is a
// *Barrier[pgx.Tx], although this module does not depend on pgx.
func PGX[Tx PGXTx[Tag, Row], Tag interface{ RowsAffected() int64 }, Row interface{ Scan(...any) error }](pool PGXPool[Tx], options ...Option) *Barrier[Tx] {
	return newBarrier(pool, false, options, func(ctx context.Context, level sql.IsolationLevel) (Tx, session, error) {
		tx, err := pool.Begin(ctx)
		s := session{
			exec: func(ctx context.Context, query string, args ...any) (int64, error) {
				tag, err := tx.Exec(ctx, query, args...)
				if err != nil {
					return 0, err
				}
				return tag.RowsAffected(), nil
			},
			text: func(ctx context.Context, query string, args ...any) (value string, err error) {
				err = tx.QueryRow(ctx, query, args...).Scan(&value)
				return value, err
			},
			commit: func(ctx context.Context) error { return tx.Commit(ctx) },
			end: func(ctx context.Context, cause error) {
				ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rollbackTimeout)
				defer cancel()
				if isReadOnly(cause) {
					closePGX(ctx, tx)
				}
				_ = tx.Rollback(ctx)
			},
		}
		if err == nil && level != sql.LevelDefault {
			if err = s.run(ctx, "SET TRANSACTION ISOLATION LEVEL "+strings.ToUpper(level.String())); err != nil {
				s.end(ctx, err)
			}
		}
		return tx, s, err
	})
}

// closePGX makes the pool drop the connection of a pgx.Tx. Its type cannot be named without the dependency.
func closePGX(ctx context.Context, tx any) {
	method := reflect.ValueOf(tx).MethodByName("Conn")
	if !method.IsValid() || method.Type().NumIn() != 0 || method.Type().NumOut() != 1 {
		return
	}
	if conn, ok := method.Call(nil)[0].Interface().(interface{ Close(context.Context) error }); ok {
		_ = conn.Close(ctx) // It is closed even after an error.
	}
}

// The errors of go-sql-driver/mysql have no methods for their number.
var readOnlyOnMySQL = regexp.MustCompile(`\bError (1290|1792|1836)\b`)

// isReadOnly reports whether the connection may lead to a primary that was demoted.
func isReadOnly(err error) bool {
	return err != nil && (hasSQLState(err, "25006") || readOnlyOnMySQL.MatchString(err.Error()))
}

func hasSQLState(err error, state string) bool {
	var coded interface{ SQLState() string }
	if errors.As(err, &coded) {
		return coded.SQLState() == state
	}
	// Bun's pgdriver has only the fields of PostgreSQL's ErrorResponse.
	var response interface{ Field(byte) string }
	return errors.As(err, &response) && response.Field('C') == state
}

func isLockTimeout(err error) bool {
	return hasSQLState(err, "55P03") || strings.Contains(err.Error(), "Error 1205")
}

// isDeadlock reads the text of MySQL's error, because this module does not import the driver.
func isDeadlock(err error) bool {
	return hasSQLState(err, "40P01") || strings.Contains(err.Error(), "Error 1213")
}
