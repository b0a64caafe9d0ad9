package shop

import (
	"context"
	"database/sql"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jmoiron/sqlx"
	"gorm.io/gorm"

	"assent.example/assent"
	"assent.example/assent/barrier"
	"assent.example/assent/barrier/gormbarrier"
	"assent.example/assent/durable"
	"shop/config"
)

type store struct {
	db     *sql.DB
	shards []*sql.DB
	table  string
}

type embedding struct{ *sql.DB }

func debit(interface {
	Exec(string, ...any) (sql.Result, error)
}) error {
	return nil
}

func (s *store) credit(own *sql.Tx) error { return debit(s.db) } // want `s.db is outside .*: use own$`

func outerHandles(ctx context.Context, db *sql.DB, s *store, e embedding, x *sqlx.DB, pool *pgxpool.Pool) error {
	b := barrier.Postgres(db)
	named := func(*sql.Tx) error { return debit(db) } // want "use the function's first parameter"
	return b.Call(ctx, func(tx *sql.Tx) error {
		db.ExecContext(ctx, "") // want `^db is outside .*: use tx$`
		db.QueryRow("").Scan()  // want "^db is outside"
		debit(db)               // want "^db is outside"
		debit(config.DB)        // want "config.DB is outside"
		s.db.Exec("")           // want "s.db is outside"
		s.shards[0].Exec("")    // want `s.shards\[0\] is outside`
		e.Exec("")              // want "^e is outside"
		x.Exec("")              // want "^x is outside"
		pool.Exec("")           // want "pool is outside"
		_ = store{db: db}       // want "^db is outside"
		for _, err := range []error{b.Call(ctx, named), b.Call(ctx, named), b.Call(ctx, s.credit)} {
			return err
		}
		return assent.Fail("limit")
	})
}

func remembered(ctx context.Context, b *barrier.Barrier[*gorm.DB], db *gorm.DB) error {
	if _, err := barrier.Remember(ctx, b, func(tx *gorm.DB) (int, error) {
		return 1, db.Where("").Delete(1).Error // want "db is outside .*: use tx"
	}); err != nil {
		return err
	}
	return barrier.Undo(ctx, b, func(tx *gorm.DB, id int) error { return db.Delete(id).Error }) // want "db is outside"
}

func ownTransaction(ctx context.Context, db *sql.DB, s *store, x *sqlx.DB) error {
	db.Exec("")
	return barrier.Postgres(db).Call(ctx, func(tx *sql.Tx) error {
		if db != nil && db.Stats().InUse > 0 {
			tx.Exec(x.Rebind(s.table))
		}
		db.Exec("") //assent:ignore The audit row is meant to stay.
		return debit(tx)
	})
}

func ownSession(ctx context.Context, b *barrier.Barrier[*gorm.DB], db *gorm.DB) error {
	if err := b.Call(ctx, func(db *gorm.DB) error { return db.Delete(1).Error }); err != nil {
		return err
	}
	var session *gorm.DB
	return b.Call(ctx, func(tx *gorm.DB) error {
		local := tx.Where("id IN (?)", db.Where(""))
		gormbarrier.Outside(db).Delete(1)
		session = local.Where("")
		return session.Delete(1).Error
	})
}

func droppedBarriers(ctx context.Context, b *barrier.Barrier[*sql.Tx], work func(*sql.Tx) error) int {
	b.Call(ctx, work)                                                               // want "error of Call is dropped"
	_ = b.Call(ctx, work)                                                           // want "error of Call is dropped"
	id, _ := barrier.Remember(ctx, b, func(*sql.Tx) (int, error) { return 1, nil }) // want "error of Remember is dropped"
	_ = b.CreateTable(ctx)
	return id
}

func onCommit(ctx context.Context, outbox *barrier.Outbox[*sql.Tx], db *sql.DB, w *durable.Workflow[int, int], host durable.Host) error {
	_, _ = outbox.SendOnCommit(ctx, "id", func(*sql.Tx) (assent.Msg, error) { return assent.Msg{}, nil }) // want "error of SendOnCommit is dropped"
	_, err := durable.StartOnCommit(ctx, outbox, w, host, "gid", func(tx *sql.Tx) (int, error) {
		return 1, debit(db) // want "db is outside .*: use tx"
	}, durable.ConcurrencyKey("key"))
	return err
}
