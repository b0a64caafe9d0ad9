package barrier

// The random id of a barrier's table, to which check-backs are addressed (docs/internals/protocol.md §10.11). A sender
// reads it in its local transaction, so no other database can report that transaction as not committed.

import (
	"context"
	"crypto/rand"
	"fmt"

	"assent.example/assent/internal/core"
)

// No transaction has the empty gid, and pruning begins after it.
func newDatabaseRow() row {
	return row{transType: "database", branchID: "00", op: "database", barrierID: "01", reason: rand.Text()[:tokenChars]}
}

// DatabaseID returns the random id in the barrier's table, to which check-backs are addressed. It creates the id if
// there is none.
func (b *Barrier[Tx]) DatabaseID(ctx context.Context) (id string, err error) {
	if b.invalid != nil {
		return "", b.invalid
	}
	r := newDatabaseRow()
	read := func(s session) (err error) {
		id, err = b.table.readIfPresent(ctx, s, r)
		return err
	}
	// On MySQL, two transactions that have both read the missing row would deadlock in its insert.
	if err = b.alone(ctx, read); err == nil && id == "" {
		err = b.alone(ctx, func(s session) error {
			if _, err := b.table.insert(ctx, s, r); err != nil {
				return err
			}
			return read(s)
		})
	}
	b.hasDatabaseID.Store(err == nil)
	return id, err
}

func (t table) databaseID(ctx context.Context, s session) (string, error) {
	r := newDatabaseRow()
	if id, err := t.readIfPresent(ctx, s, r); err != nil || id != "" {
		return id, err
	}
	if _, err := t.insert(ctx, s, r); err != nil {
		return "", err
	}
	return t.read(ctx, s, r, "reason")
}

// checkAddressee fails if the check-back is for another database.
func (b *Barrier[Tx]) checkAddressee(ctx context.Context) error {
	branch, _ := core.BranchFrom(ctx)
	wanted := core.DatabaseID(branch)
	if wanted == "" {
		return nil
	}
	own, err := b.DatabaseID(ctx)
	if err == nil && own != wanted {
		err = fmt.Errorf("barrier: the local transaction of %s has run in the database %s, and this barrier is on the database %s", branch.GID, wanted, own)
	}
	return err
}
