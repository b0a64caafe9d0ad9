package assent

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strconv"
	"sync/atomic"
	"time"

	"assent.example/assent/internal/core"
)

const (
	// A branch's id is its parent's, followed by two digits (docs/internals/protocol.md §5.2).
	childrenMax    = 99
	parentBytesMax = 19

	// tccTimeout is the default of a cluster, and of dtm.
	tccTimeout    = 35 * time.Second
	tryBackoffMin = 100 * time.Millisecond
	tryBackoffMax = 2 * time.Second

	notRetried      = "The try is not retried, because its route has sent this client no receipt, so the service may execute every attempt. If the service has a barrier, declare that with UsesBarrier"
	cancelledAdvice = `. A handler or a step goes on under a new gid with a counter, such as DeriveGID(ctx, "booking-2"), once Query shows that this TCC has failed with the outcome none. See "Go on after a cancelled TCC" in the guide`
)

// A TCC is a transaction whose branches are tried by this program, and are then all confirmed or all
// cancelled by the cluster. It is safe for concurrent use.
type TCC struct {
	client  *Client
	gid     string
	parent  string
	headers map[string]string
	// protocol is empty for nested branches, because only the initiator knows it.
	protocol string
	scope    *core.Scope
	// retriesEnd is the latest time at which the retry of a try begins.
	retriesEnd time.Time

	withoutReceipts atomic.Bool
}

// A TCCBranch needs all three URLs. Use [NoCall] where there is nothing to do.
type TCCBranch struct {
	Try, Confirm, Cancel string
	// Payload goes to all three. A []byte is sent as it is, and anything else as JSON.
	Payload any
	// UsesBarrier declares that Try is safe to retry, as it is behind a barrier. It is then retried while its outcome
	// is unknown, until shortly before the transaction's timeout. So is a try that needs a receipt, but only if its
	// route has sent this client a receipt, or if the request was never sent. Any other try is sent once.
	UsesBarrier bool
	// SendOnce turns those retries off.
	SendOnce bool
}

// endOfRetries leaves a tenth of the timeout for the submit.
func endOfRetries(timeout time.Duration) time.Time {
	return time.Now().Add(cmp.Or(timeout, tccTimeout) / 10 * 9)
}

// RunTCC prepares a transaction, and runs fn. If fn returns nil, the cluster confirms all branches. If it
// returns an error or panics, the cluster cancels them. So it does if fn has ignored a failed try, or has not
// waited for one. The error of fn then also matches [ErrOutcomeUnknown] if the abort has failed, or if a branch
// has no Cancel.
//
// After [ErrOutcomeUnknown], [Client.Query] tells the end. A repeat does not: the cluster cannot tell it from
// another TCC with that gid, so it gets [ErrGIDTaken] if the first call has succeeded, with that transaction
// in [Error.Transaction]. It gets [ErrRefused] if that was cancelled, and runs fn if that is still prepared.
func (c *Client) RunTCC(ctx context.Context, gid string, options TxOptions, fn func(ctx context.Context, tcc *TCC) error) error {
	body, err := newTxBody("tcc", gid, options)
	if err != nil {
		return err
	}
	// The cluster aborts if an earlier attempt with this gid has left other branches.
	body.Extra = map[string]string{"branch_count": "0"}
	retriesEnd := endOfRetries(time.Duration(body.TimeoutToFail) * time.Second)
	if err := c.change(ctx, prepare, body); err != nil {
		if e, ok := err.(*Error); ok && (e.Code == "ALREADY_ROLLED_BACK" || e.kind == ErrRefused && e.Transaction.rollsBack()) {
			e.Message += cancelledAdvice
		}
		return err
	}
	tcc := &TCC{client: c, gid: gid, headers: options.Headers, protocol: body.Protocol, scope: new(core.Scope), retriesEnd: retriesEnd}
	tcc.withoutReceipts.Store(body.withoutReceipts)
	hasReturned := false
	defer func() {
		if !hasReturned {
			_ = c.abortAfter(ctx, body, errors.New("the initiator's function did not return")) // The panic goes on.
		}
	}()
	err = tcc.scope.Run(ErrUsage, func() error { return fn(ctx, tcc) })
	hasReturned = true
	if err == nil {
		err = ctx.Err()
	}
	if err != nil {
		return c.abortAfter(ctx, body, err)
	}
	body.Extra["branch_count"] = strconv.Itoa(tcc.scope.Tries())
	// Only a refusal can tell that the branches are undone.
	if err = c.change(ctx, submit, body); err != nil && !errors.Is(err, ErrRefused) {
		return afterEffect(err)
	}
	return err
}

// JoinTCC lets the handler of a try add nested branches to its transaction, which must be in this client's
// cluster.
func (c *Client) JoinTCC(ctx context.Context) (*TCC, error) {
	branch, ok := core.BranchFrom(ctx)
	switch {
	case !ok || branch.TransType != "tcc" || branch.Op != "try":
		return nil, usagef("JoinTCC needs the context of a handler that serves a try")
	case len(branch.BranchID) > parentBytesMax:
		return nil, usagef("branch %q is nested too deeply to have children", branch.BranchID)
	}
	return &TCC{client: c, gid: branch.GID, parent: branch.BranchID, scope: core.ScopeFrom(ctx), retriesEnd: endOfRetries(0)}, nil
}

// WithoutReceipts applies that option of [TxOptions] to the later tries. It is for [Client.JoinTCC], which does not
// know the transaction's options.
func (t *TCC) WithoutReceipts() { t.withoutReceipts.Store(true) }

// Try registers a branch, so that it can be cancelled, and then calls its Try, which [TCCBranch] says when to retry. It
// decodes the JSON of the response into reply, unless that is nil. A *[]byte gets the body as it is.
//
// A refusal matches [ErrFailure]. After any error, the transaction can only be cancelled.
func (t *TCC) Try(ctx context.Context, branch TCCBranch, reply any) error {
	number, end, err := t.scope.StartTry()
	if err != nil {
		return usagef("%v", err)
	}
	// It stands if the try panics.
	err = errors.New("the try did not return")
	defer func() { end(err) }()
	err = t.try(ctx, number, branch, reply)
	return err
}

func (t *TCC) try(ctx context.Context, number int, branch TCCBranch, reply any) error {
	if number > childrenMax {
		return usagef("a TCC or a branch of it has at most %d branches", childrenMax)
	}
	try, tryErr := wireURL("Try", branch.Try)
	confirm, confirmErr := wireURL("Confirm", branch.Confirm)
	cancel, cancelErr := wireURL("Cancel", branch.Cancel)
	payload, payloadErr := payloadText("Payload", branch.Payload)
	if err := errors.Join(tryErr, confirmErr, cancelErr, payloadErr); err != nil {
		return err
	}
	isOther := func(address string) bool { return address != "" && !isHTTP(address) }
	if isOther(try) || t.protocol == "http" && (isOther(confirm) || isOther(cancel)) {
		return usagef("Try must be an HTTP URL, and so must Confirm and Cancel unless BranchProtocol is set")
	}
	id := fmt.Sprintf("%s%02d", t.parent, number)
	registration := map[string]any{"gid": t.gid, "trans_type": "tcc", "branch_id": id, "data": wirePayload(payload), "confirm": confirm, "cancel": cancel}
	requiresReceipt := !t.withoutReceipts.Load() && !core.IsListed(t.client.options.WithoutReceipts, try)
	body, err := t.registerAndCall(ctx, registration, branch, core.Call{
		Branch: Branch{GID: t.gid, TransType: "tcc", BranchID: id, Op: "try"},
		URL:    try, Header: t.headers, Body: []byte(payload), RequireReceipt: requiresReceipt,
	})
	if err != nil || reply == nil || try == "" {
		return err
	}
	if raw, ok := reply.(*[]byte); ok {
		*raw = body
	} else if err := core.Unmarshal(bytes.TrimPrefix(body, []byte("\ufeff")), reply); err != nil {
		return fmt.Errorf("assent: the response to the try of branch %s does not fit %T: %v", id, reply, err)
	}
	return nil
}

// registerAndCall registers the branch before each retry too, because that fails once the transaction is cancelled.
func (t *TCC) registerAndCall(ctx context.Context, registration any, branch TCCBranch, call core.Call) ([]byte, error) {
	wantsRetries := !branch.SendOnce && (branch.UsesBarrier || call.RequireReceipt)
	var evidence tryEvidence
	for backoff := tryBackoffMin; ; backoff = min(2*backoff, tryBackoffMax) {
		if err := t.client.do(ctx, http.MethodPost, "registerBranch", registration); err != nil && backoff > tryBackoffMin {
			return nil, afterEffect(err)
		} else if err != nil || call.URL == "" {
			return nil, err
		}
		body, err := t.client.callBranch(ctx, call, &evidence)
		if !wantsRetries || !errors.Is(err, ErrOutcomeUnknown) || ctx.Err() != nil {
			return body, err
		}
		// A service without a barrier would execute the retry too.
		if !branch.UsesBarrier && !evidence.isUnsent && !evidence.hasHandler && !t.client.provenRoutes.has(call.URL) {
			return nil, fmt.Errorf("%w. %s", err, notRetried)
		}
		pause := backoff/2 + rand.N(backoff/2)
		if time.Until(t.retriesEnd) <= pause {
			return nil, err
		}
		sleep(ctx, pause)
	}
}
