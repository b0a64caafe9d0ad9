package barrier

// Keeps a backlog of calls from taking the pool away from the rest of the application.

import (
	"context"
	"database/sql"
	"log/slog"
	"reflect"
	"sync"

	"assent.example/assent/internal/core"
)

// The special values of a pool's size. Unlimited is the default of database/sql.
const (
	sizeUnlimited = 0
	sizeUnknown   = -1
)

var warnOfPool sync.Once

// sizeOf takes an adapter or a pool, which in a test may be nil.
func sizeOf(pool any) (size int) {
	size = sizeUnknown
	defer func() { _ = recover() }()
	if known, ok := pool.(interface{ Stats() sql.DBStats }); ok {
		return known.Stats().MaxOpenConnections
	}
	// The type of pgx's statistics cannot be named without the dependency.
	if method := reflect.ValueOf(pool).MethodByName("Stat"); method.IsValid() {
		if stat, ok := method.Call(nil)[0].Interface().(interface{ MaxConns() int32 }); ok {
			return int(stat.MaxConns())
		}
	}
	return size
}

func (b *Barrier[Tx]) protectPool(pool any) {
	switch size := sizeOf(pool); {
	case size == sizeUnlimited:
		warnOfPool.Do(func() {
			slog.Warn("assent: a barrier's sql.DB has no limit, so a backlog of calls can take all connections of the database. Call SetMaxOpenConns before you make the barrier")
		})
	case size > 0:
		// One connection stays free for a function that reads through the pool, but a pool of two has none to spare.
		b.begin = admitting(max(size-1, min(size, 2)), b.begin)
	}
}

// admitting lets further calls wait outside the pool, so that an ordinary request does not queue behind them.
func admitting[Tx any](size int, begin func(context.Context) (Tx, session, error)) func(context.Context) (Tx, session, error) {
	slots := make(chan struct{}, size)
	return func(ctx context.Context) (tx Tx, s session, err error) {
		// A nested call takes no slot. The outer call keeps its own, so a backlog of nested calls would deadlock.
		if scope := core.ScopeFrom(ctx); scope != nil && scope.IsInNestedBarrier() {
			return begin(ctx)
		}
		select {
		case slots <- struct{}{}:
		case <-ctx.Done():
			return tx, s, ctx.Err()
		}
		hasBegun := false
		defer func() {
			if !hasBegun {
				<-slots
			}
		}()
		if tx, s, err = begin(ctx); err != nil {
			return tx, s, err
		}
		end := s.end
		hasBegun, s.end = true, func(ctx context.Context, cause error) {
			defer func() { <-slots }()
			end(ctx, cause)
		}
		return tx, s, nil
	}
}
