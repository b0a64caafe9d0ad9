package main

import (
	"cmp"
	"context"
	"database/sql"

	"assent.example/assent"
	"assent.example/assent/barrier"
	"assent.example/assent/durable"
)

// local is the local transaction of a command. Its branch only tells the suite the id.
func (a *app) local(ctx context.Context, tx *sql.Tx, id string, c command) (any, error) {
	return a.business(assent.WithBranch(ctx, &assent.Branch{GID: id, TransType: "msg", BranchID: "00", Op: "msg"}), tx, c.Argument)
}

func (a *app) outbox(c command) *barrier.Outbox[*sql.Tx] {
	if c.CheckBack != "" {
		return a.barrier.Outbox(a.client, c.CheckBack)
	}
	return a.barrier.QueueOutbox(a.client, cmp.Or(c.Queue, a.queue))
}

func (a *app) sendOnCommit(ctx context.Context, c command) (any, error) {
	isRepeat, err := a.outbox(c).SendOnCommit(ctx, c.ID, func(tx *sql.Tx) (assent.Msg, error) {
		payload, err := a.local(ctx, tx, c.ID, c)
		return assent.Msg{Steps: []assent.MsgStep{{Action: c.Action, Payload: payload}}, Options: c.txOptions()}, err
	})
	if isRepeat {
		return "repeated", err
	}
	return "done", err
}

func (a *app) sendInHandler(ctx context.Context, in struct{ ID, Action, CheckBack string }) error {
	derived, err := assent.DeriveGID(ctx, "message")
	if err != nil {
		return err
	}
	_, err = a.barrier.Outbox(a.client, in.CheckBack).SendOnCommit(ctx, cmp.Or(in.ID, derived), func(tx *sql.Tx) (assent.Msg, error) {
		payload, err := a.business(ctx, tx, nil)
		return assent.Msg{Steps: []assent.MsgStep{{Action: in.Action, Payload: payload}}}, err
	})
	return err
}

func (a *app) sagaOnCommit(ctx context.Context, c command) (any, error) {
	handle, err := a.outbox(c).StartOnCommit(ctx, c.GID, func(tx *sql.Tx) (assent.Saga, error) {
		payload, err := a.local(ctx, tx, c.GID, c)
		saga := assent.Saga{Options: c.txOptions()}
		for _, s := range c.Steps {
			s.Payload = payload
			saga.Steps = append(saga.Steps, s.ofSaga())
		}
		return saga, err
	})
	if err != nil || !c.Run {
		return nil, err
	}
	return sagaEnd(handle.Wait(ctx))
}

func (a *app) workflowOnCommit(ctx context.Context, c command) (any, error) {
	handle, err := durable.StartOnCommit(ctx, a.outbox(c), a.program.named(c.Workflow), a.worker, c.GID, func(tx *sql.Tx) (checked, error) {
		input, err := a.local(ctx, tx, c.GID, c)
		return checked{value: input}, err
	}, c.startOptions()...)
	if err != nil || !c.Run {
		return nil, err
	}
	return handle.Result(ctx)
}
