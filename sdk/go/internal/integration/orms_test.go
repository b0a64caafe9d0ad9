package integration

import (
	"errors"
	"fmt"
	"io"
	"testing"

	"github.com/jmoiron/sqlx"
	"gorm.io/driver/mysql"
	"gorm.io/driver/postgres"
	"gorm.io/gorm"
	"gorm.io/gorm/logger"

	"assent.example/assent"
	"assent.example/assent/barrier"
	"assent.example/assent/barrier/gormbarrier"
)

var drivers = map[string]string{"postgresql": "pgx", "mariadb": "mysql"}

func sqlxBank(t *testing.T, driver, kind string) bank[*sqlx.Tx] {
	db := sqlx.NewDb(openDB(t, driver, kind), driver)
	b := bank[*sqlx.Tx]{
		barrier.SQLX(db), kind, db.DB,
		func(options ...barrier.Option) *barrier.Barrier[*sqlx.Tx] { return barrier.SQLX(db, options...) },
		func(tx *sqlx.Tx, query string) error { _, err := tx.Exec(query); return err },
		func(tx *sqlx.Tx, query string) error { _, err := tx.Queryx(query); return err },
	}
	is(t, b.CreateTable(t.Context()), nil)
	return b
}

func openGORM(t *testing.T, driver, kind string) *gorm.DB {
	pool := openDB(t, driver, kind)
	dialector := postgres.New(postgres.Config{Conn: pool})
	if driver == "mysql" {
		dialector = mysql.New(mysql.Config{Conn: pool})
	}
	return must(gorm.Open(dialector, &gorm.Config{Logger: logger.Discard, PrepareStmt: true}))
}

func gormBank(t *testing.T, driver, kind string) bank[*gorm.DB] {
	db := openGORM(t, driver, kind)
	b := bank[*gorm.DB]{
		gormbarrier.New(db), kind, must(db.DB()),
		func(options ...barrier.Option) *barrier.Barrier[*gorm.DB] { return gormbarrier.New(db, options...) },
		func(tx *gorm.DB, query string) error { return tx.Exec(query).Error },
		func(tx *gorm.DB, query string) error { _, err := tx.Raw(query).Rows(); return err },
	}
	is(t, b.CreateTable(t.Context()), nil)
	return b
}

type booking struct {
	GID    string `gorm:"column:gid" db:"gid"`
	Amount int
}

func (booking) TableName() string { return "ledger" }

func TestTheIdiomsOfORMs(t *testing.T) {
	for kind, driver := range drivers {
		db, b := openGORM(t, driver, kind), gormBank(t, driver, kind)
		create := func(t *testing.T, tx *gorm.DB, amount int) error { return tx.Create(&booking{t.Name(), amount}).Error }

		t.Run("a nested transaction is a savepoint on "+kind, func(t *testing.T) {
			pay := func(result error) error {
				return gormbarrier.New(db).Call(delivery(t, "action"), func(tx *gorm.DB) error {
					is(t, tx.Transaction(func(tx *gorm.DB) error { return errors.Join(create(t, tx, 1), io.EOF) }), io.EOF)
					is(t, tx.Transaction(func(tx *gorm.DB) error { return create(t, tx, 10) }), nil)
					return result
				})
			}
			is(t, pay(io.EOF), io.EOF)
			is(t, errors.Join(pay(nil), pay(nil)), nil)
			is(t, create(t, db, 100), nil)
			equal(t, b.balance(t.Name()), 110)
		})

		t.Run("a Commit or a Rollback fails the call, and the work is done once on "+kind, func(t *testing.T) {
			for at, end := range []func(*gorm.DB) *gorm.DB{(*gorm.DB).Commit, (*gorm.DB).Rollback} {
				gid := fmt.Sprint(t.Name(), at)
				is(t, b.Call(deliveryOf(t, gid, "action"), func(tx *gorm.DB) error {
					return errors.Join(b.book(gid, 10)(tx), end(tx).Error)
				}), assent.ErrOutcomeUnknown)
				// On MySQL, the repeat after a commit waits for an operator.
				err := b.Call(deliveryOf(t, gid, "action"), b.book(gid, 10))
				equal(t, err == nil || kind == "mariadb" && at == 0, true)
				equal(t, b.balance(gid), 10)
			}
		})

		t.Run("the outer handle reads, and serves other work on "+kind, func(t *testing.T) {
			is(t, gormbarrier.New(db).Call(delivery(t, "action"), func(tx *gorm.DB) error {
				beside := make(chan error)
				go func() { beside <- create(t, db, 1) }()
				return errors.Join(<-beside,
					db.Limit(1).Find(&[]booking{}).Error,
					db.Raw("WITH one AS (SELECT 1) SELECT * FROM one").Scan(new(int)).Error,
					create(t, gormbarrier.Outside(db), 5), create(t, db, 5),
					gormbarrier.New(db).Call(delivery(t, "try"), b.book(t.Name(), 100)),
					create(t, tx.Session(&gorm.Session{PrepareStmt: true}), 1000))
			}), nil)
			equal(t, b.balance(t.Name()), 1111)
		})

		t.Run("a transaction makes no barrier on "+kind, func(t *testing.T) {
			is(t, db.Transaction(func(tx *gorm.DB) error { return gormbarrier.New(tx).Call(delivery(t, "action"), nil) }), assent.ErrUsage)
		})

		t.Run("sqlx binds names on "+kind, func(t *testing.T) {
			is(t, sqlxBank(t, driver, kind).Call(delivery(t, "action"), func(tx *sqlx.Tx) error {
				_, err := tx.NamedExec("INSERT INTO ledger VALUES (:gid, :amount)", booking{t.Name(), 5})
				return err
			}), nil)
			equal(t, b.balance(t.Name()), 5)
		})
	}
	is(t, barrier.SQLX(sqlx.NewDb(nil, "sqlite3")).Call(delivery(t, "action"), nil), assent.ErrUsage)
}
