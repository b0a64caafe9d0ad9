package durable

import (
	"context"

	"assent.example/assent/barrier"
	"assent.example/assent/internal/core"
)

// StartOnCommit runs fn in a local transaction, and starts the workflow with the input that fn returns if, and only
// if, that commits. It has the guarantees of [barrier.Outbox.SendOnCommit], with the gid as the id: after a commit, fn
// is skipped, and the handle is that of the same workflow. It needs cluster version 19.
//
// The requests go through the host's client. If the input is invalid, or the gid is taken, nothing commits. Each
// method of the handle first waits for the start. The options are those of [Workflow.Start], except [RefuseIfHeld].
func StartOnCommit[Tx, In, Out any](ctx context.Context, outbox *barrier.Outbox[Tx], w *Workflow[In, Out], host Host, gid string, fn func(tx Tx) (In, error), options ...StartOption) (*Handle[Out], error) {
	handle, err := core.StartWorkflowOnCommit(ctx, w.definition, core.WorkflowStart{
		Outbox: outbox, Host: host, GID: gid, Options: engineOptions(options),
		Save: func(tx any) (any, error) { return fn(tx.(Tx)) },
	})
	if err != nil {
		return nil, err
	}
	return handle.(*Handle[Out]), nil
}
