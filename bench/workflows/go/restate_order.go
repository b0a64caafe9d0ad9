package main

import (
	"errors"
	"time"

	restate "github.com/restatedev/sdk-go"
)

type Orders struct{}

func (Orders) Run(ctx restate.WorkflowContext, order Order) (payment Payment, err error) {
	call := func(effect string) (Payment, error) {
		return restate.Run(ctx, func(restate.RunContext) (Payment, error) {
			payment, err := post(effect, order)
			if errors.Is(err, errDeclined) {
				return payment, restate.ToTerminalError(err)
			}
			return payment, err
		}, restate.WithName(effect))
	}
	defer func() {
		if err != nil {
			_, _ = call("release")
		}
	}()
	if _, err := call("reserve"); err != nil {
		return payment, err
	}
	approval := restate.Promise[Approval](ctx, "approval")
	if first, err := restate.WaitFirst(ctx, approval, restate.After(ctx, 72*time.Hour)); err != nil || first != approval {
		return payment, restate.TerminalErrorf("not approved")
	}
	if decision, err := approval.Result(); err != nil || !decision.Approved {
		return payment, restate.TerminalErrorf("not approved")
	}
	return call("charge")
}

func (Orders) Approve(ctx restate.WorkflowSharedContext, approval Approval) error {
	return restate.Promise[Approval](ctx, "approval").Resolve(approval)
}
