package core

// What the packages share for messages and starts on commit (docs/internals/protocol.md §10.8).

import "context"

// Attempts is the cluster's side of a message or a start on commit. Each attempt is a message with a gid of its own.
type Attempts interface {
	// CheckOnCommit validates what is known before the local transaction.
	CheckOnCommit(id, checkBack string) error
	// PrepareAttempt takes an assent.Msg or a [Start]. Its errors say that nothing has committed.
	PrepareAttempt(ctx context.Context, id, gid, checkBack, databaseID string, origin Origin, content any) (end EndAttempt, err error)
	// Resubmit spares an attempt that has committed the wait for its check-back, if the cluster is available.
	// It fails if a restore may have lost the attempt. The age of its row is in seconds, and negative if unknown.
	Resubmit(ctx context.Context, id, gid string, age int64) error
	// AwaitCluster waits if the cluster may be down, so that no attempt holds a connection meanwhile. Its result reports
	// an outage that this wait or a later prepare has found, with an error which says that nothing has committed.
	AwaitCluster(ctx context.Context, id, gid string) (outage func() error)
	// AwaitStart returns a function that waits until the attempt has started gid. Until then, gid may belong to
	// another transaction. The attempt is empty if none has committed.
	AwaitStart(gid, attempt string) func(context.Context) error
	// SagaHandle returns an *assent.SagaHandle.
	SagaHandle(gid, attempt string) any
}

// EndAttempt submits or aborts. It only logs an error, because the check-back does the same.
type EndAttempt func(ctx context.Context, hasCommitted bool)

// A Start is the request that starts a transaction inside the cluster.
type Start struct {
	// Body is an assent.Saga, or else the request of the route startWorkflow, whose branch headers are in Headers.
	Body    any
	Headers map[string]string
}

// StartOnCommit takes a *barrier.Outbox, and returns the gid of the attempt that has committed. Package barrier sets it.
var StartOnCommit func(ctx context.Context, outbox any, conn Conn, gid string, fn func(tx any, origin Origin) (Start, error)) (attempt string, err error)
