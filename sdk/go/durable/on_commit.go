package durable

import (
	"cmp"
	"context"

	"assent.example/assent/barrier"
	"assent.example/assent/internal/core"
)

// StartOnCommit runs fn in a local transaction, and starts the workflow with the input that fn returns if, and only
// if, that commits. It has the guarantees of [barrier.Outbox.SendOnCommit], with the gid as the id: after a commit, fn
// is skipped, and the handle is that of the same workflow.
//
// The requests go through the host's client. If the input is invalid, or the gid is taken, nothing commits. Each
// method of the handle first waits for the start. The options are those of [Workflow.Start], except [RefuseIfHeld].
func StartOnCommit[Tx, In, Out any](ctx context.Context, outbox *barrier.Outbox[Tx], w *Workflow[In, Out], host Host, gid string, fn func(tx Tx) (In, error), options ...StartOption) (*Handle[Out], error) {
	s, err := startSettingsOf(options)
	if err != nil {
		return nil, usagef("%v", err)
	}
	if err := cmp.Or(w.def.err, checkGID(gid)); err != nil {
		return nil, err
	}
	worker, verify := host.workerOf(w.def), func(context.Context) error { return nil }
	switch {
	case s.refuseIfHeld:
		return nil, usagef("StartOnCommit cannot have RefuseIfHeld, because the refusal would come after the commit")
	case s.callback != "":
	case worker == nil:
		return nil, usagef("this process has no worker with the workflow %s, so StartOnCommit needs the option Queue or Callback", w.def.name)
	default:
		s.callback, verify = worker.callbacks[0], worker.verifyOnce
	}
	// It takes no lease, so the cluster begins the workflow with a callback.
	conn := host.cluster().Conn
	attempt, err := core.StartOnCommit(ctx, outbox, conn, gid, func(tx any, origin core.Origin) (core.Start, error) {
		input, err := fn(tx.(Tx))
		if err != nil {
			return core.Start{}, err
		}
		worker.valueWatcher().See("the input of workflow", w.def.name, input)
		text, err := w.def.encodeNewInput(input)
		if err != nil {
			return core.Start{}, err
		}
		s.origin = origin
		request := newRootRequest(w.def, gid, text, s)
		// Only here, because a repeat must not need the cluster.
		return core.Start{Body: request, Headers: request.BranchHeaders}, verify(ctx)
	})
	if err != nil {
		return nil, err
	}
	h := w.Handle(host, gid)
	h.awaitStart = conn.AwaitStart(gid, attempt)
	return h, nil
}
