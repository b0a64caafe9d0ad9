package barrier

// The rows of a message or a start on commit, which do the work of an outbox's unique key
// (docs/internals/protocol.md §10.8).

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"

	"assent.example/assent/internal/core"
)

const (
	// The barrier ids of identity rows.
	identitySent    = "01-sent"
	identityStarted = "01-started"

	// With a dot and a token, an attempt's gid stays within a gid's 128 characters.
	idBytesMax = 96
	tokenChars = 22
)

// An attempt is one local transaction under an id, and a message with a gid of its own.
type attempt struct {
	conn      core.Conn
	checkBack string
	origin    core.Origin
	// identity has the attempt's token as its reason.
	identity   row
	databaseID string
	// outage fails if the cluster is down. The id is still claimed, because a repeat needs no cluster.
	outage func() error
	// content is what the function has returned.
	content any
	// end is set once the cluster has accepted the content.
	end       core.EndAttempt
	commitErr error
	// isTaken says that another transaction has committed with the id.
	isTaken bool
	// committed is the gid of the attempt that has committed, which may be an earlier one, or is empty.
	committed string
	// age is that of an earlier transaction's row.
	age int64
}

func newAttempt(ctx context.Context, conn core.Conn, id, barrierID, checkBack string) *attempt {
	identity := messageRow(id)
	identity.barrierID, identity.reason = barrierID, rand.Text()[:tokenChars]
	return &attempt{conn: conn, checkBack: checkBack, identity: identity, origin: core.OriginOf(ctx, id)}
}

func attemptGID(id, token string) string {
	return strings.ToValidUTF8(id[:min(len(id), idBytesMax)], "") + "." + token
}

func (a *attempt) gid() string { return attemptGID(a.identity.gid, a.identity.reason) }

func (r row) isIdentity() bool { return r.barrierID == identitySent || r.barrierID == identityStarted }

// claim takes the id, and waits for a concurrent attempt. The row is incomplete until [attempt.finish], so that a
// COMMIT in the function, before which nothing is prepared, never counts as done.
func (a *attempt) claim(ctx context.Context, t table, s session) error {
	isTaken, err := a.findEarlier(ctx, t, s, func(r row) (bool, error) {
		r.reason = reasonIncomplete + ":" + r.reason
		isFirst, err := t.insert(ctx, s, r)
		return !isFirst, err
	})
	if err == nil && !isTaken && a.identity.barrierID == identitySent {
		isTaken, err = a.claimFence(ctx, t, s)
	}
	switch {
	case err != nil:
		return err
	case isTaken:
		return a.taken()
	}
	if err := a.outage(); err != nil {
		return err
	}
	a.databaseID, err = t.databaseID(ctx, s)
	return err
}

// An id and the gid of a two-phase message exclude each other, through that message's row.
func (a *attempt) claimFence(ctx context.Context, t table, s session) (isTaken bool, err error) {
	fence := messageRow(a.identity.gid)
	fence.reason = opRollback
	if isFirst, err := t.insert(ctx, s, fence); err != nil || isFirst {
		return false, err
	}
	if reason, err := t.read(ctx, s, fence, "reason"); err != nil || reason != opMsg {
		return false, err
	}
	a.committed = fence.gid
	a.age, err = t.age(ctx, s, fence)
	return true, err
}

// findEarlier reads the attempt that has committed. On MySQL, the databases of a server can share a table, but not their
// ids: if another database owns the identity row, this one has its own. A row without an owner counts for all.
func (a *attempt) findEarlier(ctx context.Context, t table, s session, exists func(row) (bool, error)) (isFound bool, err error) {
	owner, err := t.owner(ctx, s)
	if err != nil {
		return false, err
	}
	r := &a.identity
	if r.branchID = "00"; owner != "" {
		r.transType = opMsg + ":" + owner
	}
	if isFound, err = exists(*r); err == nil && isFound && owner != "" {
		var stored string
		if stored, err = t.read(ctx, s, *r, "trans_type"); err == nil && stored != opMsg && stored != r.transType {
			r.branchID += ":" + owner
			isFound, err = exists(*r)
		}
	}
	if err != nil || !isFound {
		return false, err
	}
	token, err := t.read(ctx, s, *r, "reason")
	if err != nil {
		return false, err
	}
	a.committed = attemptGID(r.gid, token)
	a.age, err = t.age(ctx, s, *r)
	return true, errors.Join(err, t.checkComplete(*r, token))
}

// taken returns the error that rolls back the local transaction because the id is in use. In a branch, that error is
// neither a refusal nor a success, so that a skipped debit does not count as done.
func (a *attempt) taken() error {
	a.isTaken = true
	return fmt.Errorf("barrier: another transaction has committed with the id %s, so this call was not run", a.identity.gid)
}

func (a *attempt) readCommitted(ctx context.Context, t table, s session) error {
	_, err := a.findEarlier(ctx, t, s, func(r row) (bool, error) {
		token, err := t.readIfPresent(ctx, s, r)
		return token != "", err
	})
	return err
}

// finish follows the function, once the transaction is known to be still open. Only the commit is left after it.
func (a *attempt) finish(ctx context.Context, t table, s session) error {
	if err := t.storeReason(ctx, s, a.identity); err != nil {
		return err
	}
	// This is the row that the check-back reads. The gid is new, and nobody knows it yet.
	_, err := t.insert(ctx, s, messageRow(a.gid()))
	if err == nil {
		a.end, err = a.conn.PrepareAttempt(ctx, a.identity.gid, a.gid(), a.checkBack, a.databaseID, a.origin, a.content)
	}
	return err
}
