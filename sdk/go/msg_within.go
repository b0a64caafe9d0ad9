package assent

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"assent.example/assent/internal/core"
)

// Each check-back that finds no commit uses up one gid.
const messageGIDsMax = 1000

// DoAndSubmitWithin is [Client.DoAndSubmit] for a handler or a step. The message commits with the first barrier call
// that fn makes with the context that it gets. That call is the branch's own, so it happens once, and the branch's
// compensation undoes it. Take the gid from [DeriveGID].
//
// Fn runs in every retry of the branch, and its barrier call is skipped once it has committed. If the check-back has
// aborted the message of a failed attempt, the retry sends it under another gid with the same prefix. An action that
// comes after its compensation sends nothing. Return any error, so that the branch is refused or retried.
func (c *Client) DoAndSubmitWithin(ctx context.Context, gid string, msg Msg, fn func(ctx context.Context) error) error {
	if branch, ok := core.BranchFrom(ctx); !ok || branch.Op == "msg" || core.MessageFrom(ctx) != nil {
		return usagef("DoAndSubmitWithin needs the context of a handler or a step, outside any other message")
	}
	body, err := msg.preparedBody(gid)
	if err != nil {
		return err
	}
	hasEnded, err := c.prepareOpenGID(ctx, &body)
	if err != nil {
		return needsRetry(err)
	}
	message := &core.PendingMessage{GID: body.GID}
	if err := fn(core.WithMessage(ctx, message)); err != nil {
		return err
	}
	wasTried, readRow := message.State()
	switch {
	case !wasTried:
		return usagef("the function has made no barrier call with its context, so nothing is sent")
	case hasEnded || readRow == nil:
		return nil
	}
	// Without a commit, as after the compensation, the check-back aborts the message.
	if hasCommitted, err := readRow(ctx); err != nil || !hasCommitted {
		return needsRetry(err)
	}
	return needsRetry(c.change(ctx, submit, body))
}

// prepareOpenGID prepares the first gid that is not aborted. An abort proves only that its own attempt has not
// committed, because the branch's row decides what happens once.
func (c *Client) prepareOpenGID(ctx context.Context, body *txBody) (hasEnded bool, err error) {
	first := core.Branch{GID: body.GID, BranchID: "00", Op: "msg"}
	for count := 1; count <= messageGIDsMax; count++ {
		err := c.change(ctx, prepare, *body)
		var e *Error
		switch {
		case !errors.As(err, &e):
			return false, err
		case e.wasSent || e.Code == "ALREADY_SUCCEEDED":
			return !e.wasSent, nil
		case e.Code != "ALREADY_ROLLED_BACK" && (e.unknown || e.kind != ErrRefused || !e.Transaction.rollsBack()):
			return false, err
		}
		body.GID = derivedGID(&first, strconv.Itoa(count))
	}
	return false, fmt.Errorf("assent: %s was aborted %d times", first.GID, messageGIDsMax)
}

// needsRetry keeps an error of the message from passing for the branch's refusal.
func needsRetry(err error) error {
	if err == nil {
		return nil
	}
	return &openError{"the message needs a retry of this call", err}
}
