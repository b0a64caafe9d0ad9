package assent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"
)

const (
	pollMin = 10 * time.Millisecond
	pollMax = time.Second
)

// A Saga is a list of steps. If one is refused, the cluster compensates those that it has started, in
// reverse order.
type Saga struct {
	Steps []SagaStep
	// Concurrent starts each step as soon as those in its After have succeeded.
	Concurrent bool
	Options    TxOptions
}

// A SagaStep needs an Action and a Compensate.
type SagaStep struct {
	// Name is shown to operators and in a refusal. Inputs and After refer to it.
	Name string
	// Action is a URL, and so is Compensate, which undoes it. Use [NoCall] if there is nothing to undo.
	Action, Compensate string
	// Payload goes to both. A []byte is sent as it is, and anything else as JSON.
	Payload any
	// After names the earlier steps that must succeed first, in a concurrent saga.
	After []string
	// Headers are added to those of the transaction.
	Headers map[string]string
	// Outcome replaces the transaction's rule, and CompensateOutcome replaces both for the compensation.
	// A step with Idempotency needs one for each of its calls.
	Outcome, CompensateOutcome *Outcome
	// Inputs are fields that are added to the payload, for the action and its compensation.
	Inputs map[string]Input
	// CompensateInputs are added for the compensation only. A field is null if the action's result is not
	// known, although it may have run.
	CompensateInputs map[string]Input
	Idempotency      *Idempotency
	// Pivot marks a step that cannot be undone. Once it may have been sent, a rollback first learns its
	// outcome, and after its success the saga only goes forward.
	Pivot bool
	// UsesBarrier says that the service of a Pivot has a barrier. With neither this nor Idempotency, a pivot
	// is sent at most once, and an attempt without a result waits for an operator.
	UsesBarrier bool
	// ReadOnly marks a step without an effect. Like a Pivot, it needs no Compensate.
	ReadOnly bool
	// RequireReceipt replaces the transaction's option for the action and its compensation, unless it is nil.
	RequireReceipt *bool
}

// CancelQueuedSaga ends a saga that still waits for its concurrency key, without any effect. If it has got the key,
// or was restored from a backup, the error matches [ErrRefused].
func (c *Client) CancelQueuedSaga(ctx context.Context, gid, reason string) error {
	body, err := newTxBody("saga", gid, TxOptions{})
	if err != nil {
		return err
	}
	body.RollbackReason = cut(reason, reasonBytesMax)
	return c.do(ctx, http.MethodPost, abort, body)
}

// SubmitSaga returns once the cluster has stored the saga. The gid is its idempotency key: a repeat with
// the same steps succeeds without running them again, and one with other steps gets [ErrGIDTaken].
func (c *Client) SubmitSaga(ctx context.Context, gid string, saga Saga) error {
	body, err := saga.body(gid)
	if err != nil {
		return err
	}
	return c.change(ctx, submit, body)
}

// RunSaga submits a saga, and waits until it has ended or ctx is done. It returns nil only if the saga has
// succeeded.
//
// After [ErrRolledBack] it never will, and [Error.Transaction] has the reason. Compensations are still due
// if ctx was done first. After [ErrOutcomeUnknown] the saga may go on: call RunSaga again with the same gid.
// That is also the error if it has failed with steps that stay done or in doubt, which [Transaction.Effects] lists.
func (c *Client) RunSaga(ctx context.Context, gid string, saga Saga) error {
	// A submit that waits cannot tell a slow service from a cluster that is down.
	saga.Options.WaitResult = false
	var known *Transaction
	if err := c.SubmitSaga(ctx, gid, saga); err != nil {
		var refusal *Error
		// With any other status, the record may be that of another saga.
		if !errors.As(err, &refusal) || refusal.kind != ErrRefused || !refusal.Transaction.rollsBack() {
			return err
		}
		known = refusal.Transaction
	}
	return c.waitForSaga(ctx, gid, known)
}

// waitForSaga follows the start, so none of its errors may say that nothing was done. Known may be nil.
func (c *Client) waitForSaga(ctx context.Context, gid string, known *Transaction) error {
	for pause := pollMin; known == nil || known.Status != StatusSucceeded && known.Status != StatusFailed; pause = min(2*pause, pollMax) {
		sleep(ctx, pause)
		latest, err := c.Query(ctx, gid)
		if err == nil {
			known = latest
		} else if known.rollsBack() {
			break
		} else {
			running := &Error{Message: fmt.Sprintf("saga %s was submitted, but its end is not known: %v", gid, err), Transaction: known, unknown: true}
			if known != nil && known.LastError != "" {
				running.Message += "; the last error of its steps: " + known.LastError
			}
			// Any other kind, such as ErrNotFound, would be taken for the saga's.
			if running.kind = ctx.Err(); errors.Is(err, ErrUnavailable) {
				running.kind = ErrUnavailable
			}
			return running
		}
	}
	reason := strings.TrimSuffix(known.RollbackReason, " FAILURE")
	switch {
	case known.Status == StatusSucceeded:
		return nil
	case known.leavesEffects():
		return &Error{Message: fmt.Sprintf("saga %s has failed, and not all of it is undone: %s", gid, reason), Transaction: known, kind: ErrRefused, unknown: true}
	}
	return &Error{Message: fmt.Sprintf("saga %s %s: %s", gid, statusTexts[known.Status], reason), Transaction: known, kind: ErrRolledBack}
}

func (s Saga) body(gid string) (txBody, error) {
	body, err := newTxBody("saga", gid, s.Options)
	if err != nil {
		return body, err
	}
	if len(s.Steps) == 0 {
		return body, usagef("a saga needs at least one step")
	}
	orders := map[int][]int{}
	for at, step := range s.Steps {
		added, err := body.addStep(MsgStep{Name: step.Name, Action: step.Action, Payload: step.Payload, Headers: step.Headers, Outcome: step.Outcome, Idempotency: step.Idempotency, RequireReceipt: step.RequireReceipt})
		if err != nil {
			return body, err
		}
		added.Pivot, added.Barrier, added.ReadOnly = step.Pivot, step.UsesBarrier, step.ReadOnly
		if step.Compensate == "" && (step.Pivot || step.ReadOnly) {
			step.Compensate = NoCall
		}
		compensate, err := wireURL(fmt.Sprintf("Steps[%d].Compensate", at), step.Compensate)
		if err != nil {
			return body, err
		}
		added.Compensate, added.CompensateOutcome = &compensate, step.CompensateOutcome
		if step.Idempotency != nil && compensate != "" {
			if added.CompensateOutcome, err = step.CompensateOutcome.asProof(fmt.Sprintf("Steps[%d].CompensateOutcome", at)); err != nil {
				return body, err
			}
		}
		if added.Inputs, err = references(step.Inputs); err != nil {
			return body, err
		}
		if added.CompensateInputs, err = references(step.CompensateInputs); err != nil {
			return body, err
		}
		for _, name := range step.After {
			isNamed := func(other SagaStep) bool { return other.Name == name }
			before := slices.IndexFunc(s.Steps[:at], isNamed)
			if name == "" || before < 0 || slices.ContainsFunc(s.Steps[before+1:], isNamed) {
				return body, usagef("Steps[%d].After has %q, which must be the name of exactly one step, before it", at, name)
			}
			orders[at] = append(orders[at], before)
		}
	}
	if body.Concurrent = s.Concurrent; s.Concurrent {
		data, _ := json.Marshal(map[string]any{"concurrent": true, "orders": orders}) // Numbers cannot fail.
		body.CustomData = string(data)
	}
	return body, nil
}
