package assent

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"assent.example/assent/internal/core"
)

// Each retry prepares the numbered gids again. After so many, each attempt has a random one.
const numberedGIDsMax = 16

// A gidState is what a prepare has learned about a message's gid.
type gidState int

const (
	gidOpen gidState = iota
	gidAborted
	// gidEnded has been submitted.
	gidEnded
	// gidOther was prepared with other content by an earlier attempt, which may have committed.
	gidOther
)

type triedGID struct {
	gid   string
	state gidState
}

// DoAndSubmitWithin is [Client.DoAndSubmit] for a handler or a step. The message commits with the first barrier call
// that fn makes with the context that it gets. That call is the branch's own, so it happens once, and the branch's
// compensation undoes it. Take the gid from [DeriveGID].
//
// Fn runs in every retry of the branch, and its barrier call is skipped once it has committed. If the message of a
// failed attempt was aborted, or has another payload, the retry sends under another gid with the same prefix. An action
// that comes after its compensation sends nothing. Return any error, so that the branch is refused or retried.
//
// Deprecated: Use SendOnCommit of a barrier's Outbox.
func (c *Client) DoAndSubmitWithin(ctx context.Context, gid string, msg Msg, fn func(ctx context.Context) error) error {
	if branch, ok := core.BranchFrom(ctx); !ok || branch.Op == "msg" || core.MessageFrom(ctx) != nil {
		return usagef("DoAndSubmitWithin needs the context of a handler or a step, outside any other message")
	}
	body, err := msg.preparedBody(gid)
	if err != nil {
		return err
	}
	tried, err := c.prepareOpenGID(ctx, &body)
	if err != nil {
		return needsRetry(err)
	}
	message := &core.PendingMessage{GID: body.GID, HasEnded: tried[len(tried)-1].state == gidEnded}
	if err := fn(core.WithMessage(ctx, message)); err != nil {
		return err
	}
	if !message.WasTried() {
		return usagef("the function has made no barrier call with its context, so nothing is sent")
	}
	for _, one := range slices.Backward(tried) {
		if one.state == gidEnded {
			return nil
		}
		switch hasCommitted, err := message.HasCommitted(ctx, one.gid); {
		case err != nil:
			return needsRetry(err)
		case !hasCommitted:
		case one.state == gidOpen:
			return needsRetry(c.change(ctx, submit, body))
		case one.state == gidOther:
			return needsRetry(c.submitEarlier(ctx, one.gid))
		case core.ScopeFrom(ctx).Compensated() == nil:
			return needsRetry(fmt.Errorf(`the message %s has committed, but was aborted, so nothing has sent it. Its check-back must read the database of the function's first barrier call. Send it by hand, and use "assent txn resolve"`, one.gid))
		}
	}
	// Without a commit, as after the compensation, the check-back aborts the message.
	return nil
}

// submitEarlier submits the content that an earlier attempt has prepared, unless its check-back has just done so.
func (c *Client) submitEarlier(ctx context.Context, gid string) error {
	err := c.do(ctx, http.MethodPost, submit, bareMessage(gid))
	if e, ok := err.(*Error); ok && wasThere.MatchString(e.Message) {
		return nil
	}
	return err
}

// prepareOpenGID prepares the first gid that this attempt can use, which is the last one that it returns. An abort
// proves only that its own attempt has not committed, because the branch's row decides what happens once.
func (c *Client) prepareOpenGID(ctx context.Context, body *txBody) (tried []triedGID, err error) {
	first := core.Branch{GID: body.GID, BranchID: "00", Op: "msg"}
	for count := 1; count <= numberedGIDsMax+1; count++ {
		state, err := stateAfter(c.change(ctx, prepare, *body))
		if tried = append(tried, triedGID{body.GID, state}); err != nil || state == gidOpen || state == gidEnded {
			return tried, err
		}
		if body.GID = derivedGID(&first, strconv.Itoa(count)); count == numberedGIDsMax {
			body.GID = derivedGID(&first, NewGID())
		}
	}
	return nil, fmt.Errorf("assent: a new gid for %s was rejected", first.GID)
}

// stateAfter returns the error of a prepare, unless that says what has become of the gid.
func stateAfter(err error) (gidState, error) {
	var e *Error
	if !errors.As(err, &e) {
		return gidOpen, err
	}
	found := e.Transaction
	isOther := e.kind == ErrGIDTaken && found != nil && found.Type == "msg"
	switch {
	case e.wasSent:
		return gidOpen, nil
	case e.Code == "ALREADY_SUCCEEDED" || isOther && found.goesForward():
		return gidEnded, nil
	case isOther && found.Status == StatusPrepared:
		return gidOther, nil
	case e.Code == "ALREADY_ROLLED_BACK" || found.rollsBack() && (e.kind == ErrRefused && !e.unknown || isOther && !found.leavesEffects()):
		return gidAborted, nil
	}
	return gidOpen, err
}

// needsRetry keeps an error of the message from passing for the branch's refusal.
func needsRetry(err error) error {
	if err == nil {
		return nil
	}
	return &openError{"the message needs a retry of this call", err}
}
