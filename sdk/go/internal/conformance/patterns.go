package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"time"

	"assent.example/assent"
)

func (c command) txOptions() assent.TxOptions {
	return assent.TxOptions{
		Name: c.Name, Labels: c.Labels, Headers: c.Headers, WaitResult: c.WaitResult, RetryLimit: c.RetryLimit,
		ConcurrencyKey: c.ConcurrencyKey, RefuseIfHeld: c.RefusesIfHeld,
		WithoutReceipts: is(c.RequireReceipt, false),
		Timeout:         c.TimeoutMs.duration(), RetryInterval: c.RetryIntervalMs.duration(),
	}
}

func (s step) ofSaga() assent.SagaStep {
	built := assent.SagaStep{
		Name: s.Name, Action: s.Action, Compensate: cmp.Or(s.Compensate, assent.NoCall), Payload: s.Payload, After: s.After, RequireReceipt: s.RequireReceipt,
		Inputs: map[string]assent.Input{}, CompensateInputs: map[string]assent.Input{},
	}
	for field, input := range s.Inputs {
		built.Inputs[field] = input
	}
	for field, path := range s.CompensateInputs {
		built.CompensateInputs[field] = assent.Input{Path: path}
	}
	if s.Outcome != nil {
		built.Outcome = &assent.Outcome{Success: s.Outcome.Success, Failure: s.Outcome.Failure}
	}
	if s.Idempotency != nil {
		built.Idempotency = &assent.Idempotency{Header: s.Idempotency.Header}
		if any2xx := (&assent.Outcome{SuccessAny2xx: true}); !s.Unproven {
			built.Outcome, built.CompensateOutcome = cmp.Or(built.Outcome, any2xx), when(s.Compensate != "", any2xx)
		}
		for _, r := range s.RefusedBy {
			built.Idempotency.RefusedBy = append(built.Idempotency.RefusedBy, assent.Refusal(r))
		}
	}
	return built
}

func (a *app) saga(ctx context.Context, c command) (any, error) {
	saga := assent.Saga{Concurrent: c.Concurrent, Options: c.txOptions()}
	for _, s := range c.Steps {
		saga.Steps = append(saga.Steps, s.ofSaga())
	}
	if !c.Run {
		return nil, a.client.SubmitSaga(ctx, c.GID, saga)
	}
	return sagaEnd(a.client.RunSaga(ctx, c.GID, saga))
}

func sagaEnd(err error) (any, error) {
	var end *assent.Error
	if errors.Is(err, assent.ErrRefused) && errors.As(err, &end) && end.Transaction != nil && len(end.Transaction.Effects) > 0 {
		return object{"status": "stopped"}, nil
	}
	if !errors.Is(err, assent.ErrRolledBack) || !errors.As(err, &end) {
		return object{"status": "succeeded"}, err
	}
	rolledBack := object{"status": "rolled-back"}
	if refused := end.Transaction.Refusal(); refused != nil {
		rolledBack["refusal"] = object{"step": refused.Name, "status": refused.ResponseStatus, "body": refused.ResponseBody}
	}
	return rolledBack, nil
}

func (a *app) tcc(ctx context.Context, c command) (any, error) {
	var responses []json.RawMessage
	err := a.client.RunTCC(ctx, c.GID, c.txOptions(), func(ctx context.Context, tcc *assent.TCC) error {
		for _, b := range c.Branches {
			branch := assent.TCCBranch{Try: b.Try, Confirm: b.Confirm, Cancel: b.Cancel, Payload: b.Payload, UsesBarrier: b.Barrier}
			var response json.RawMessage
			if err := tcc.Try(ctx, branch, &response); err != nil && !c.IgnoresErrors {
				return err
			}
			responses = append(responses, response)
		}
		if c.Fail != "" {
			return assent.Fail("%s", c.Fail)
		}
		return nil
	})
	return responses, err
}

func (a *app) message(ctx context.Context, c command) error {
	msg := assent.Msg{Delay: c.DelayMs.duration(), Options: c.txOptions()}
	for _, s := range c.Steps {
		msg.Steps = append(msg.Steps, assent.MsgStep{Action: s.Action, Payload: s.Payload})
	}
	return a.client.SubmitMsg(ctx, c.GID, msg)
}

func (a *app) operateSchedule(ctx context.Context, c command) (any, error) {
	schedule := a.client.Schedule(c.ID)
	switch c.Action {
	case "pause":
		return nil, schedule.Pause(ctx, "")
	case "resume":
		return nil, schedule.Resume(ctx)
	case "trigger":
		return schedule.Trigger(ctx)
	case "delete":
		return nil, schedule.Delete(ctx)
	case "backfill":
		found, err := schedule.Backfill(ctx, assent.Backfill{From: time.UnixMilli(c.FromMs), To: time.UnixMilli(c.ToMs), IncludeInDoubt: true})
		occurrences := []object{}
		for _, one := range found {
			occurrences = append(occurrences, object{"gid": one.GID, "state": one.State})
		}
		return occurrences, err
	}
	d, err := schedule.Describe(ctx)
	return object{"state": d.State, "nextMs": d.NextMs, "started": d.Counts.Started}, err
}
