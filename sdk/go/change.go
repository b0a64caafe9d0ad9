package assent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"assent.example/assent/internal/core"
)

const (
	prepare = "prepare"
	submit  = "submit"
	abort   = "abort"

	// dtm cannot store more in an SQL database (docs/internals/protocol.md §12.23).
	reasonBytesMax = 1023
)

// The gid exists, and is not rolled back. Anchored, so that a participant's text cannot match.
var wasThere = regexp.MustCompile(`^current status '(succeed|submitted)', cannot `)

type acknowledgement struct {
	Result string `json:"dtm_result"`
	// outcome is stated for an abort, except by dtm.
	outcome string
}

func (c *Client) do(ctx context.Context, method, route string, body any) error {
	_, err := c.doRequest(ctx, method, core.Request{Route: route, Body: body})
	return err
}

// doRequest requires dtm_result, because any server can return 200.
func (c *Client) doRequest(ctx context.Context, method string, request core.Request) (outcome string, err error) {
	var reply acknowledgement
	if err := c.send(ctx, method, request, &reply); err != nil {
		return "", err
	}
	if reply.Result != "SUCCESS" {
		return "", malformed("its dtm_result is not SUCCESS")
	}
	return reply.outcome, nil
}

// change prepares or submits. The cluster refuses the retry of a decided transaction
// (docs/internals/protocol.md §12.41), and a waiting submit that did not succeed at once (§5.4), so only the record
// tells what a refusal means.
func (c *Client) change(ctx context.Context, change string, body txBody) error {
	return conn{c}.Begin(ctx, body.GID, func(origin core.Origin) error {
		sent := c.startOf(body, origin)
		// A call can be retried for longer than the cluster keeps a finished transaction.
		if origin.IsInCall() {
			sent.BranchHeaders = core.Remembered(sent.BranchHeaders)
		}
		err := c.do(ctx, http.MethodPost, change, sent)
		var refusal *Error
		if !errors.As(err, &refusal) || refusal.Status != http.StatusConflict {
			return err
		}
		// Without the record, the refusal stands, and errs on the side of an unknown outcome.
		found, _ := c.query(ctx, body.GID)
		return meaningOf(*refusal, change, body, found)
	})
}

// abortAfter returns cause with the outcome of the TCC. It ignores the caller's cancellation. If the abort
// fails, the cluster's timeout decides.
func (c *Client) abortAfter(ctx context.Context, body txBody, cause error) error {
	ctx, body.RollbackReason = context.WithoutCancel(ctx), cut(cause.Error(), reasonBytesMax)
	outcome, err := c.doRequest(ctx, http.MethodPost, core.Request{Route: abort, Body: body})
	var refusal *Error
	isRefused := errors.As(err, &refusal) && refusal.Status == http.StatusConflict
	if isRefused && refusal.outcome == outcomeNone {
		return cause
	}
	if isRefused || err == nil && outcome != outcomeNone {
		switch found, _ := c.Query(ctx, body.GID); {
		case found.goesForward():
			return &openError{"another call with this gid has submitted the transaction, although this one got", cause}
		case found.rollsBack() && !found.leavesEffects():
			return cause
		case found.rollsBack() && !found.mayMissCancel() && IsFailure(cause):
			return &uncancelled{cause}
		case found.rollsBack():
			err = nil
		}
	}
	if err != nil && core.IsRepeatable(ctx) {
		return &openError{"the abort has failed, so a repeat of the call may commit the transaction, although this one got", cause}
	}
	if err != nil {
		c.options.Logger.WarnContext(ctx, "assent: an abort failed, so the cluster's timeout decides", "gid", body.GID, "error", err)
	}
	if outcome == outcomeNone {
		return cause
	}
	return afterEffect(cause)
}

// meaningOf returns nil only if the record shows the same transaction in the requested state. The gid
// may belong to another one.
func meaningOf(e Error, change string, body txBody, found *record) error {
	waits, hadDoubt := change == submit && body.WaitResult, e.unknown
	if found != nil {
		e.Transaction = &found.Transaction
	}
	taken := func(format string, args ...any) error {
		e.kind, e.unknown, e.Message = ErrGIDTaken, false, fmt.Sprintf(format, args...)
		if mayBeReordered(body, found) {
			e.unknown = true
			e.Message += ". But the payloads have the same bytes in another order, so it may be this very transaction. Encode protobuf with grpcbranch.Marshal"
		}
		return &e
	}
	if e.kind == ErrGIDTaken {
		return taken("gid %s belongs to another transaction, so this call did nothing: %s", body.GID, e.Message)
	}
	e.unknown = e.outcome != outcomeNone
	if found == nil {
		return &e
	}
	differing, isComplete := compare(body, found)
	if differing != "" {
		return taken("gid %s belongs to a %s with other %s that %s, so this call did nothing", body.GID, found.Type, differing, statusTexts[found.Status])
	}
	// A TCC registers its branches after the prepare, so that has no content to compare.
	isSame := isComplete && (change != prepare || body.Type != "tcc")
	// A prepare alone cannot get past prepared, and a saga starts with its submit.
	if !isSame && wasThere.MatchString(e.Message) && (change == prepare || body.Type == "saga" && !hadDoubt) {
		return taken("gid %s was already used, so this call did nothing. Whether it had the same content cannot be seen (%s)", body.GID, e.Message)
	}
	switch found.Status {
	case StatusSucceeded, StatusSubmitted:
		if change == submit && isSame && (found.Status == StatusSucceeded || !waits) {
			return nil
		}
		e.unknown = true
	case StatusAborting, StatusFailed:
		e.unknown = found.leavesEffects()
		if change == prepare && !e.unknown {
			e.Message = fmt.Sprintf("%s %s %s, so another attempt needs a new gid: %s", found.Type, body.GID, statusTexts[found.Status], found.RollbackReason)
		}
	}
	return &e
}

// compare looks only at the work, because a retry may have other options. It names what differs. The
// record is incomplete if the work is too large for the response.
func compare(body txBody, found *record) (differing string, isComplete bool) {
	switch {
	case body.Type != found.Type:
		return "type", true
	case body.Steps == nil:
		return "", true
	case found.Steps != nil && !slices.EqualFunc(body.Steps, found.Steps, isSameStep):
		return "steps", true
	case found.Payloads == nil:
		return "", false
	case len(found.Payloads) != len(body.Payloads):
		return "payloads", true
	}
	isComplete = found.Steps != nil
	for at, sent := range body.Payloads {
		shown, isShown := found.Payloads[at], true
		if !sent.isText() {
			shown, isShown = found.bytesOfStep(at)
		}
		if isShown && shown != string(sent) {
			return "payloads", true
		}
		isComplete = isComplete && isShown
	}
	return "", isComplete
}

// mayBeReordered reports whether the work differs only in the order of the bytes of gRPC payloads. proto.Marshal
// writes the entries of a map in a random order.
func mayBeReordered(body txBody, found *record) (isReordered bool) {
	if found == nil || body.Type != found.Type || !slices.EqualFunc(body.Steps, found.Steps, isSameStep) {
		return false
	}
	sorted := func(payload string) []byte { return slices.Sorted(slices.Values([]byte(payload))) }
	for at, sent := range body.Payloads {
		shown, isShown := found.bytesOfStep(at)
		if !isShown || shown == string(sent) {
			continue
		}
		if isHTTP(body.Steps[at].Action) || !slices.Equal(sorted(shown), sorted(string(sent))) {
			return false
		}
		isReordered = true
	}
	return isReordered
}

// bytesOfStep reads a payload from the step's branch, because the list of payloads shows only text exactly.
func (r *record) bytesOfStep(at int) (payload string, isShown bool) {
	for _, branch := range r.Branches {
		// The subscribers of a topic have ids such as 01-02.
		if step, _, _ := strings.Cut(branch.BranchID, "-"); step == fmt.Sprintf("%02d", at+1) && branch.Op == "action" {
			return string(branch.Payload), branch.Payload != nil
		}
	}
	return "", false
}

func isSameStep(sent stepBody, shown map[string]json.RawMessage) bool {
	text := func(key string) (value string) {
		_ = json.Unmarshal(shown[key], &value) // It may be absent.
		return value
	}
	// The record shows inputs as JSON text.
	inputs := func(key string) (value map[string]string) {
		_ = json.Unmarshal([]byte(text(key)), &value) // They may be absent.
		return value
	}
	compensate := ""
	if sent.Compensate != nil {
		compensate = *sent.Compensate
	}
	return sent.Action == text("action") && compensate == text("compensate") &&
		maps.Equal(sent.Inputs, inputs("inputs")) && maps.Equal(sent.CompensateInputs, inputs("compensate_inputs"))
}
