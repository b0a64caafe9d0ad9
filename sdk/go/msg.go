package assent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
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
	// Outcome replaces the transaction's rule. A step with Idempotency needs it.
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

// PrepareMsg stores a message, which is sent after [Client.SubmitMsg] or a successful check-back. It is
// for a local transaction under another barrier, such as dtm's on Redis. Other senders use SendOnCommit of an Outbox.
func (c *Client) PrepareMsg(ctx context.Context, gid string, msg Msg) error {
	body, err := msg.preparedBody(gid)
	if err != nil {
		return err
	}
	return c.change(ctx, prepare, body)
}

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
