package shop

import (
	"context"
	"database/sql"
	"errors"
	"net"

	"assent.example/assent/barrier"
)

func compared(ctx context.Context, b *barrier.Barrier[*sql.Tx], read func(*sql.Tx) (int, error), write func(*sql.Tx) error) bool {
	_, err := barrier.Remember(ctx, b, read)
	if err == sql.ErrNoRows { // want "a comparison never matches"
		return true
	}
	if _, ok := err.(*net.OpError); ok { // want "use errors.As"
		return true
	}
	switch b.Call(ctx, write) {
	case nil:
	case sql.ErrNoRows: // want "use errors.Is"
	}
	err = b.Call(ctx, func(tx *sql.Tx) error {
		if err = write(tx); err == sql.ErrNoRows {
			return nil
		}
		return err
	})
	if err != nil && !errors.Is(err, sql.ErrNoRows) {
		return sql.ErrTxDone != err // want "use errors.Is"
	}
	err = ctx.Err()
	return err == context.Canceled
}
