package gormbarrier

// A write through the outer handle would stay after a refusal, and a repeat would make it again. GORM's callbacks see
// it, and the goroutine tells whether a barrier's function has made it. A context cannot: the mistake usually has none,
// and the same one may serve work beside the call.

import (
	"database/sql"
	"errors"
	"fmt"
	"regexp"
	"sync"
	"sync/atomic"

	"gorm.io/gorm"

	"assent.example/assent"
	"assent.example/assent/barrier"
	"assent.example/assent/internal/core"
)

const (
	guardName  = "assent:barrier"
	outsideKey = "assent:outside"
)

var errOuter = fmt.Errorf("%w: gormbarrier: the function writes through the outer *gorm.DB, which the barrier cannot roll back. Use the one that the function gets, or gormbarrier.Outside for a write that must stay", assent.ErrUsage)

// Outside returns a handle whose writes are allowed in a barrier's function, although they are not in its transaction.
// They stay after a refusal, and a repeat may make them again, which may suit a log of attempts.
func Outside(db *gorm.DB) *gorm.DB { return db.Set(outsideKey, true).Session(&gorm.Session{}) }

// A guard is the plugin of one gorm.Open. It has the open barrier calls.
type guard struct {
	count atomic.Int64
	// calls has the innermost *call by the id of its goroutine.
	calls sync.Map
}

var installing sync.Mutex

func guardOf(db *gorm.DB) (*guard, error) {
	installing.Lock()
	defer installing.Unlock()
	if g, ok := db.Plugins[guardName].(*guard); ok {
		return g, nil
	}
	g := new(guard)
	return g, db.Use(g)
}

func (g *guard) Name() string { return guardName }

func (g *guard) Initialize(db *gorm.DB) error {
	c := db.Callback()
	return errors.Join(
		c.Create().Before("*").Register(guardName, g.checkWrite),
		c.Update().Before("*").Register(guardName, g.checkWrite),
		c.Delete().Before("*").Register(guardName, g.checkWrite),
		c.Raw().Before("*").Register(guardName, g.checkText),
		c.Query().Before("*").Register(guardName, g.checkText),
		c.Row().Before("*").Register(guardName, g.checkText))
}

var writes = regexp.MustCompile(`(?is)^(?:\s|/\*.*?\*/|--[^\n]*\n)*(?:(?:INSERT|UPDATE|DELETE|REPLACE|MERGE|TRUNCATE|CALL)\b|WITH\b.*[()]\s*(?:INSERT|UPDATE|DELETE|MERGE)\s)`)

// checkText is for raw SQL. A query that GORM builds has no text yet.
func (g *guard) checkText(db *gorm.DB) {
	if g.count.Load() > 0 && writes.MatchString(db.Statement.SQL.String()) {
		g.checkWrite(db)
	}
}

func (g *guard) checkWrite(db *gorm.DB) {
	if g.count.Load() == 0 || db.DryRun || !isOuter(db.Statement.ConnPool) {
		return
	}
	if _, isMeant := db.Get(outsideKey); isMeant {
		return
	}
	if found, ok := g.calls.Load(core.GoroutineID()); ok {
		found.(*call).isMisused = true
		_ = db.AddError(errOuter) // It returns its argument.
	}
}

// isOuter is false for the pool of another plugin, which may wrap the barrier's transaction.
func isOuter(pool gorm.ConnPool) bool {
	switch pool := pool.(type) {
	case *sql.DB, *sql.Conn, *sql.Tx, *gorm.PreparedStmtDB:
		return true
	case *gorm.PreparedStmtTX:
		return isOuter(pool.Tx)
	}
	return false
}

// A call is a barrier's transaction. Only its goroutine uses it.
type call struct {
	barrier.SQLTx
	isMisused bool
}

// Commit fails after an outer write, in case its error was ignored. The barrier then rolls back.
func (c *call) Commit() error {
	if c.isMisused {
		return errOuter
	}
	return c.SQLTx.Commit()
}

type watchedConn struct {
	barrier.SQLConn
	end func()
}

func (c watchedConn) Close() error {
	c.end()
	return c.SQLConn.Close()
}

// watch guards the calling goroutine until the connection is closed.
func (g *guard) watch(tx barrier.SQLTx, conn barrier.SQLConn) (barrier.SQLTx, barrier.SQLConn) {
	id, own := core.GoroutineID(), &call{SQLTx: tx}
	enclosing, isNested := g.calls.Swap(id, own)
	g.count.Add(1)
	return own, watchedConn{conn, func() {
		g.count.Add(-1)
		if isNested {
			g.calls.Store(id, enclosing)
		} else {
			g.calls.Delete(id)
		}
	}}
}
