package barrier

// Messages and starts on commit (docs/internals/protocol.md §10.8). The local transaction commits only after the
// cluster has accepted its content, and only the barrier's answer aborts an attempt.

import (
	"context"
	"errors"
	"fmt"
	"time"

	"assent.example/assent"
	"assent.example/assent/internal/core"
)

// settleTimeout bounds the check-back that follows a failed commit.
const settleTimeout = 5 * time.Second

// An Outbox sends a message, or starts a transaction, if and only if a local transaction commits. For a workflow, pass
// it to durable.StartOnCommit. It is safe for concurrent use.
type Outbox[Tx any] struct {
	barrier   *Barrier[Tx]
	conn      core.Conn
	checkBack string
	// invalid is the error of an argument, which every call returns.
	invalid error
}

// QueueOutbox has its check-backs answered by a worker of this queue that lists the barrier in its Barriers.
// It sends no request.
func (b *Barrier[Tx]) QueueOutbox(client *assent.Client, queue string) *Outbox[Tx] {
	o := &Outbox[Tx]{barrier: b, conn: core.Of(client), checkBack: core.QueueAddress(queue)}
	if err := core.CheckQueueName(queue); err != nil {
		o.invalid = usagef("the queue's name %v", err)
	}
	return o
}

// Outbox takes the URL at which the cluster reaches this barrier's [Barrier.CheckBackHandler]. It sends no request.
func (b *Barrier[Tx]) Outbox(client *assent.Client, checkBack string) *Outbox[Tx] {
	o := &Outbox[Tx]{barrier: b, conn: core.Of(client), checkBack: checkBack}
	if core.IsQueue(checkBack) {
		o.invalid = usagef("Outbox takes a URL. For a check-back through a queue, use QueueOutbox")
	}
	return o
}

// SendOnCommit runs fn in a local transaction, and sends the message that fn returns if, and only if, that commits.
// Fn must not end the transaction itself. The message's gid is the id, a dot and a random suffix.
//
// At most one transaction commits under an id. After that, fn is skipped, and isRepeat is true. An attempt that has
// not committed uses up nothing, so retry after any error with the same id, also with another payload. Outside a
// handler, an error matches assent.ErrOutcomeUnknown if the transaction may have committed. The retry then tells.
//
// With the context of a handler or a step, this is a barrier call of that branch, as [Barrier.Call] is. It fails there
// if another transaction has used the id.
func (o *Outbox[Tx]) SendOnCommit(ctx context.Context, id string, fn func(tx Tx) (assent.Msg, error)) (isRepeat bool, err error) {
	a := newAttempt(ctx, o.conn, id, identitySent, o.checkBack)
	if err := o.run(ctx, a, func(tx Tx) (any, error) { return fn(tx) }); err != nil {
		return false, err
	}
	return a.end == nil, nil
}

// StartOnCommit is [Outbox.SendOnCommit] for a saga, which gets the gid. A repeat returns a handle of the same saga.
// If the cluster would reject the saga, or its gid is taken, nothing commits.
func (o *Outbox[Tx]) StartOnCommit(ctx context.Context, gid string, fn func(tx Tx) (assent.Saga, error)) (*assent.SagaHandle, error) {
	attempt, err := o.start(ctx, o.conn, gid, func(tx any, _ core.Origin) (core.Start, error) {
		saga, err := fn(tx.(Tx))
		return core.Start{Body: saga}, err
	})
	if err != nil {
		return nil, err
	}
	return o.conn.SagaHandle(gid, attempt).(*assent.SagaHandle), nil
}

type starter interface {
	start(ctx context.Context, conn core.Conn, gid string, fn func(any, core.Origin) (core.Start, error)) (string, error)
}

func init() {
	core.StartOnCommit = func(ctx context.Context, outbox any, conn core.Conn, gid string, fn func(any, core.Origin) (core.Start, error)) (string, error) {
		return outbox.(starter).start(ctx, conn, gid, fn)
	}
}

func (o *Outbox[Tx]) start(ctx context.Context, conn core.Conn, gid string, fn func(any, core.Origin) (core.Start, error)) (string, error) {
	a := newAttempt(ctx, conn, gid, identityStarted, o.checkBack)
	err := o.run(ctx, a, func(tx Tx) (any, error) { return fn(tx, a.origin) })
	return a.committed, err
}

func (o *Outbox[Tx]) run(ctx context.Context, a *attempt, fn func(Tx) (any, error)) error {
	b := o.barrier
	branch, isInBranch := core.BranchFrom(ctx)
	if err := errors.Join(b.invalid, o.invalid, a.conn.CheckOnCommit(a.identity.gid, a.checkBack), b.table.check(a.identity)); err != nil {
		return err
	}
	if isInBranch && branch.Op == opMsg {
		return usagef("a transaction on commit cannot be nested in a two-phase message")
	}
	// An id that an attempt creates is lost with its rollback, and nobody could then answer its check-back.
	if !b.hasDatabaseID.Load() {
		if _, err := b.DatabaseID(ctx); err != nil {
			return err
		}
	}
	a.outage = a.conn.AwaitCluster(ctx, a.identity.gid, a.gid())
	work := job[Tx]{attempt: a, run: func(tx Tx, entered entry) (err error) {
		if entered.skips {
			return a.readCommitted(ctx, b.table, entered.session)
		}
		a.content, err = fn(tx)
		return err
	}}
	var err error
	if isInBranch {
		err = b.transact(ctx, work)
	} else if err = b.run(ctx, row{}, nil, work); a.isTaken {
		err = nil
	}
	if a.end == nil {
		if err == nil && a.committed != "" {
			return a.conn.Resubmit(ctx, a.identity.gid, a.committed, a.age)
		}
		return err
	}
	// In a branch, the commit's error is returned whatever settle learns, so that the branch is
	// retried and finds its barrier row.
	if outcome := o.settle(ctx, a, err); !isInBranch {
		return outcome
	}
	return err
}

// settle ends an attempt that is prepared, even if the caller has gone. Err is that of the commit.
func (o *Outbox[Tx]) settle(ctx context.Context, a *attempt, err error) error {
	ctx = context.WithoutCancel(ctx)
	var verdict error
	if err != nil {
		limited, cancel := context.WithTimeout(ctx, settleTimeout)
		defer cancel()
		verdict = o.barrier.checkBack(limited, messageRow(a.gid()), false)
	}
	switch id := a.identity.gid; {
	case verdict == nil:
		a.committed = a.gid()
		a.end(ctx, true)
		return nil
	case assent.IsFailure(verdict):
		a.end(ctx, false)
		return fmt.Errorf("nothing has committed, and a retry with the id %s is safe: %w", id, a.commitErr)
	default:
		return fmt.Errorf("%w. A retry with the id %s tells whether it has committed: %v", err, id, verdict)
	}
}
