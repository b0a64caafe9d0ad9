package barrier

// The rows of a message or a start on commit, which do the work of an outbox's unique key
// (docs/internals/protocol.md §10.8).

import (
	"context"
	"crypto/rand"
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
	identity row
	// content is what the function has returned.
	content any
	// end is set once the cluster has accepted the content.
	end       core.EndAttempt
	commitErr error
	// isTaken says that another transaction has committed with the id.
	isTaken bool
	// committed is the gid of the attempt that has committed, which may be an earlier one, or is empty.
	committed string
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
	claimed := a.identity
	claimed.reason = reasonIncomplete + ":" + claimed.reason
	switch isFirst, err := t.insert(ctx, s, claimed); {
	case err != nil:
		return err
	case !isFirst:
		if err := a.readCommitted(ctx, t, s); err != nil {
			return err
		}
		return a.taken()
	case claimed.barrierID == identityStarted:
		return nil
	}
	// An id and the gid of a two-phase message exclude each other, through that message's row.
	fence := messageRow(a.identity.gid)
	fence.reason = opRollback
	if isFirst, err := t.insert(ctx, s, fence); err != nil || isFirst {
		return err
	}
	if reason, err := t.read(ctx, s, fence, "reason"); err != nil || reason != opMsg {
		return err
	}
	return a.taken()
}

// taken returns the error that rolls back. In a branch it is no refusal, and a skipped debit is no success.
func (a *attempt) taken() error {
	a.isTaken = true
	return fmt.Errorf("barrier: another transaction has committed with the id %s, so this call was not run", a.identity.gid)
}

func (a *attempt) readCommitted(ctx context.Context, t table, s session) error {
	token, err := t.readIfPresent(ctx, s, a.identity)
	if err != nil || token == "" {
		return err
	}
	a.committed = attemptGID(a.identity.gid, token)
	return t.checkComplete(a.identity, token)
}

// finish follows the function, once the transaction is known to be still open. Only the commit is left after it.
func (a *attempt) finish(ctx context.Context, t table, s session) error {
	if err := t.storeReason(ctx, s, a.identity); err != nil {
		return err
	}
	// This is the row that the check-back reads. The gid is new, and nobody knows it yet.
	_, err := t.insert(ctx, s, messageRow(a.gid()))
	if err == nil {
		a.end, err = a.conn.PrepareAttempt(ctx, a.identity.gid, a.gid(), a.checkBack, a.origin, a.content)
	}
	return err
}
