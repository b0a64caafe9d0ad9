package barrier

// An action or a try that finds its compensation on record may belong to a new transaction, because the cluster
// forgets gids (docs/internals/protocol.md §10.10). The function sees an ordinary skip, because it could catch a
// refusal and pay in another way. Only its response changes.

import (
	"context"

	"assent.example/assent"
	"assent.example/assent/internal/core"
)

var undoingOps = map[string][]string{"try": {"cancel"}, "action": {"compensate", opRollback}}

// noteIfCompensated serves a call that has found its own row, with this reason.
func (b *Barrier[Tx]) noteIfCompensated(ctx context.Context, s session, own row, reason string) error {
	var records []row
	for _, op := range undoingOps[own.op] {
		undoing := own
		undoing.op = op
		records = append(records, undoing)
	}
	// Storing a refusal also inserts its compensations' rows, so those rows prove nothing. A note shows whether a
	// compensation has really arrived.
	if reason == reasonRefused && records != nil {
		records = []row{undoneNote(own)}
	}
	isCompensated := origins[reason] == own.op
	for at := 0; at < len(records) && !isCompensated; at++ {
		found, err := b.table.readIfPresent(ctx, s, records[at])
		if err != nil {
			return err
		}
		isCompensated = found != ""
	}
	if isCompensated {
		core.ScopeFrom(ctx).NoteCompensated(assent.Fail(
			"the %s of branch %s was compensated under the gid %s before, and has not run again. A new transaction needs a new gid", own.op, own.branchID, own.gid))
	}
	return nil
}
