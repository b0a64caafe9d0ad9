package assent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"assent.example/assent/internal/core"
)

// A Msg is a list of calls that the cluster repeats until each has succeeded.
type Msg struct {
	Steps []MsgStep
	// Concurrent calls all receivers at once.
	Concurrent bool
	// Delay or DeliverAt holds the message back. The delay is rounded up to whole seconds.
	Delay     time.Duration
	DeliverAt time.Time
	// CheckBack is the URL at which the cluster asks whether the local transaction has committed, if the
	// sender has not said so within Options.Timeout. A barrier's CheckBackHandler serves it.
	CheckBack string
	Options   TxOptions
}

// A MsgStep needs an Action.
type MsgStep struct {
	// Name is shown to operators.
	Name string
	// Action is a URL, or a [Topic].
	Action string
	// Payload is sent as it is if it is a []byte, and otherwise as JSON.
	Payload any
	// Headers are added to those of the transaction.
	Headers map[string]string
	// Outcome replaces the transaction's rule.
	Outcome     *Outcome
	Idempotency *Idempotency
	// RequireReceipt replaces the transaction's option, unless it is nil.
	RequireReceipt *bool
}

// SubmitMsg sends a message that depends on no local transaction, or one that [Client.PrepareMsg] has
// prepared. The gid is its idempotency key.
func (c *Client) SubmitMsg(ctx context.Context, gid string, msg Msg) error {
	body, err := msg.body(gid)
	if err != nil {
		return err
	}
	// The check-back may deliver a prepared message. Only a refusal can tell that it will not.
	if err = c.change(ctx, submit, body); err != nil && msg.CheckBack != "" && !errors.Is(err, ErrRefused) && !errors.Is(err, ErrGIDTaken) {
		return afterEffect(err)
	}
	return err
}

// PrepareMsg stores a message, which is sent after [Client.SubmitMsg] or a successful check-back. Most
// senders want SendOnCommit of a barrier's Outbox.
func (c *Client) PrepareMsg(ctx context.Context, gid string, msg Msg) error {
	body, err := msg.preparedBody(gid)
	if err != nil {
		return err
	}
	return c.change(ctx, prepare, body)
}

// DoAndSubmit sends a message if, and only if, a local transaction commits. It prepares the message, and
// runs fn, which must make that transaction through a barrier, with the context that it gets.
//
// The message follows the transaction, whatever fn returns. In doubt the barrier's table decides, now or at
// the cluster's check-back. An error that comes after a commit, or that leaves it open, matches
// [ErrOutcomeUnknown], and [IsFailure] is false for it.
//
// The gid is the idempotency key of both: if this message was sent before, the result is nil, and fn does not
// run. If fn commits nothing, the message is aborted, and another attempt needs a new gid.
//
// Without Options.WaitResult, the result is also nil if fn has used no barrier of this module and
// msg.CheckBack cannot be reached from here. The message is then left to the cluster's check-back.
//
// Deprecated: Use SendOnCommit of a barrier's Outbox, whose id no failed attempt uses up, and which also works in a
// handler or a step.
func (c *Client) DoAndSubmit(ctx context.Context, gid string, msg Msg, fn func(ctx context.Context) error) error {
	err := c.doAndSubmit(ctx, gid, msg, fn)
	if enclosing := core.ScopeFrom(ctx); enclosing != nil && err == nil {
		enclosing.NoteOtherCommit()
	}
	return err
}

func (c *Client) doAndSubmit(ctx context.Context, gid string, msg Msg, fn func(ctx context.Context) error) error {
	body, err := msg.preparedBody(gid)
	if err != nil {
		return err
	}
	if err := c.change(ctx, prepare, body); err != nil {
		if e, ok := err.(*Error); ok && e.wasSent && (!body.WaitResult || e.Transaction.Status == StatusSucceeded) {
			return nil
		}
		return err
	}
	branch := &Branch{GID: gid, TransType: "msg", BranchID: "00", Op: "msg"}
	inBranch := core.WithBranch(ctx, branch)
	scope := core.ScopeFrom(inBranch)
	err = scope.Run(ErrUsage, func() error { return fn(inBranch) })

	// The message must follow the local transaction, even if the caller has gone.
	ctx = context.WithoutCancel(ctx)
	local := scope.Local()
	hasBarrier := local.CheckBack != nil || local.HasOthers
	switch verdict := c.checkBack(ctx, local, core.Call{Branch: *branch, Method: http.MethodGet, URL: msg.CheckBack, Header: msg.Options.Headers, RequireReceipt: c.rules.RequiresReceipt(msg.CheckBack, body.receipts)}); {
	case verdict == nil:
		return afterCommit(errors.Join(err, c.change(ctx, submit, body)))
	case IsFailure(verdict):
		if err == nil && !hasBarrier {
			err = usagef("the function used no barrier with its context, so the check-back finds no local transaction, and the message is aborted")
		} else if err == nil {
			err = usagef("the function returned nil although its local transaction has not committed, so the message is aborted")
		}
		if err = c.abortAfter(ctx, body, err); local.HasOthers {
			return afterEffect(err)
		}
		return err
	default:
		c.options.Logger.WarnContext(ctx, "assent: a check-back failed, so the cluster will make it", "gid", gid, "error", verdict)
		// With a barrier of its own, a sender need not reach its check-back.
		if !hasBarrier && err == nil && !msg.Options.WaitResult {
			return nil
		}
		if !hasBarrier && IsFailure(err) {
			return afterEffect(err) // An earlier call with this gid may have committed.
		}
		const undecided = "it is not known whether the local transaction has committed, and the cluster will check back"
		if err == nil {
			return fmt.Errorf("%w: %s", ErrOutcomeUnknown, undecided)
		}
		return &openError{undecided, err}
	}
}

// checkBack returns nil if the local transaction has committed, and a failure if it now never will. A
// refusal by fn does not settle that: another call with the same gid may have committed.
func (c *Client) checkBack(ctx context.Context, local core.Local, call core.Call) error {
	if local.Committed {
		return nil
	}
	if local.CheckBack != nil {
		limited, cancel := context.WithTimeout(ctx, c.options.CallTimeout)
		defer cancel()
		if err := local.CheckBack(limited); err == nil || IsFailure(err) {
			return err
		}
	}
	_, err := c.callBranch(ctx, call)
	return err
}

func afterCommit(err error) error {
	if err == nil {
		return nil
	}
	return &openError{"the local transaction has committed, but then", err}
}

// An openError wraps another, but hides the kinds that mean "nothing was done", because callers act on them.
type openError struct {
	context string
	cause   error
}

func (e *openError) Error() string {
	return fmt.Sprintf("%v: %s: %v", ErrOutcomeUnknown, e.context, e.cause)
}

func (e *openError) Is(target error) bool {
	switch target {
	case ErrOutcomeUnknown:
		return true
	case ErrFailure, ErrGIDTaken, ErrNotFound, ErrRolledBack:
		return false
	}
	return errors.Is(e.cause, target)
}

func (e *openError) As(target any) bool { return errors.As(e.cause, target) }

func (m Msg) preparedBody(gid string) (txBody, error) {
	// Without one, the timeout would deliver the message.
	if m.CheckBack == "" || m.CheckBack == NoCall {
		return txBody{}, usagef("a message that is prepared needs a CheckBack URL")
	}
	if core.IsQueue(m.CheckBack) {
		return txBody{}, usagef("CheckBack is a URL. For a check-back through a queue, use SendOnCommit of a barrier's QueueOutbox")
	}
	return m.body(gid)
}

func (m Msg) body(gid string) (txBody, error) {
	body, err := newTxBody("msg", gid, m.Options)
	switch err = cmp.Or(err, checkDuration("Delay", m.Delay)); {
	case err != nil:
		return body, err
	case len(m.Steps) == 0:
		return body, usagef("a message needs at least one step")
	case m.Delay > 0 && !m.DeliverAt.IsZero():
		return body, usagef("a message takes a Delay or DeliverAt, but not both")
	case m.Delay > 0:
		body.CustomData = fmt.Sprintf(`{"delay":%d}`, core.RoundUp(m.Delay, time.Second))
	case !m.DeliverAt.IsZero():
		body.CustomData = fmt.Sprintf(`{"deliver_at":%d}`, m.DeliverAt.UnixMilli())
	}
	body.Concurrent = m.Concurrent
	if m.CheckBack != "" {
		if body.QueryPrepared, err = wireURL("CheckBack", m.CheckBack); err != nil {
			return body, err
		}
	}
	for _, step := range m.Steps {
		if _, err := body.addStep(step); err != nil {
			return body, err
		}
	}
	return body, nil
}
