package durable

import (
	"cmp"
	"context"

	"assent.example/assent/internal/core"
)

type commitStarter interface {
	startOnCommit(context.Context, core.WorkflowStart) (any, error)
}

func init() {
	core.StartWorkflowOnCommit = func(ctx context.Context, workflow any, start core.WorkflowStart) (any, error) {
		return workflow.(commitStarter).startOnCommit(ctx, start)
	}
}

// startOnCommit takes no lease, so the cluster begins the workflow with a callback.
func (w *Workflow[In, Out]) startOnCommit(ctx context.Context, start core.WorkflowStart) (any, error) {
	host := start.Host.(Host)
	s, err := startSettingsOf(host, start.Options.([]Option))
	if err != nil {
		return nil, usagef("%v", err)
	}
	if err := cmp.Or(w.def.err, checkGID(start.GID)); err != nil {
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
	conn := host.cluster().Conn
	attempt, err := core.StartOnCommit(ctx, start.Outbox, conn, start.GID, func(tx any) (core.Start, error) {
		input, err := start.Save(tx)
		if err != nil {
			return core.Start{}, err
		}
		worker.valueWatcher().See("the input of workflow", w.def.name, input)
		text, err := w.def.encodeInput(input)
		if err != nil {
			return core.Start{}, err
		}
		request := newRootRequest(w.def, start.GID, text, s)
		// Only here, because a repeat must not need the cluster.
		return core.Start{Body: request, Headers: request.BranchHeaders}, verify(ctx)
	})
	if err != nil {
		return nil, err
	}
	h := w.Handle(host, start.GID)
	h.awaitStart = conn.AwaitStart(start.GID, attempt)
	return h, nil
}
