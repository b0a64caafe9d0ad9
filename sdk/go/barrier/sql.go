package barrier

import (
	"context"
	"database/sql"
	"strings"
)

// Postgres returns a barrier on PostgreSQL, with any driver of database/sql.
func Postgres(db *sql.DB, options ...Option) *Barrier[*sql.Tx] {
	return New(SQLAdapter(db, DialectPostgres), options...)
}

// MySQL returns a barrier on MySQL or MariaDB, with any driver of database/sql.
func MySQL(db *sql.DB, options ...Option) *Barrier[*sql.Tx] {
	return New(SQLAdapter(db, DialectMySQL), options...)
}

// SQLAdapter is the adapter of database/sql. That of a library which takes a *sql.Tx can build on it.
func SQLAdapter(db *sql.DB, dialect Dialect) Adapter[*sql.Tx] { return sqlAdapter{db, dialect} }

type sqlAdapter struct {
	db      *sql.DB
	dialect Dialect
}

func (a sqlAdapter) Stats() sql.DBStats { return a.db.Stats() }

func (a sqlAdapter) Dialect() Dialect { return a.dialect }

func (a sqlAdapter) Begin(ctx context.Context, options *sql.TxOptions) (Transaction[*sql.Tx], error) {
	conn, err := a.db.Conn(ctx)
	if err != nil {
		return Transaction[*sql.Tx]{}, err
	}
	tx, err := conn.BeginTx(ctx, options)
	return begun(conn, tx, err)
}

func begun[Tx SQLTx](conn SQLConn, tx Tx, err error) (Transaction[Tx], error) {
	if err != nil {
		_ = conn.Close() // It may be closed.
		return Transaction[Tx]{}, err
	}
	return Transaction[Tx]{Handle: tx, SQL: tx, Conn: conn}, nil
}

// SQLXDB is what [SQLX] uses of a *sqlx.DB.
type SQLXDB[Conn any] interface {
	DriverName() string
	Connx(ctx context.Context) (Conn, error)
}

// SQLXConn is what [SQLX] uses of a *sqlx.Conn.
type SQLXConn[Tx any] interface {
	SQLConn
	BeginTxx(ctx context.Context, options *sql.TxOptions) (Tx, error)
}

// SQLX returns a barrier with sqlx, in the dialect that its driver's name contains. The type parameters are
// inferred, so barrier.SQLX(db) is a *Barrier[*sqlx.Tx], although this module does not depend on sqlx.
func SQLX[Conn SQLXConn[Tx], Tx SQLTx](db SQLXDB[Conn], options ...Option) *Barrier[Tx] {
	return New[Tx](sqlxAdapter[Conn, Tx]{db}, options...)
}

type sqlxAdapter[Conn SQLXConn[Tx], Tx SQLTx] struct{ db SQLXDB[Conn] }

func (a sqlxAdapter[Conn, Tx]) Dialect() Dialect {
	switch name := a.db.DriverName(); {
	case strings.Contains(name, "postgres"), strings.Contains(name, "pgx"):
		return DialectPostgres
	case strings.Contains(name, "mysql"):
		return DialectMySQL
	default:
		return Dialect(name)
	}
}

func (a sqlxAdapter[Conn, Tx]) Stats() sql.DBStats {
	return sql.DBStats{MaxOpenConnections: sizeOf(a.db)}
}

func (a sqlxAdapter[Conn, Tx]) Begin(ctx context.Context, options *sql.TxOptions) (Transaction[Tx], error) {
	conn, err := a.db.Connx(ctx)
	if err != nil {
		return Transaction[Tx]{}, err
	}
	tx, err := conn.BeginTxx(ctx, options)
	return begun(conn, tx, err)
}
