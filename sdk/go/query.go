package assent

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"time"

	"assent.example/assent/internal/core"
)

// A Status is the state of a transaction or a branch.
type Status string

// Only the last two are final.
const (
	StatusPrepared  Status = "prepared"
	StatusSubmitted Status = "submitted"
	StatusAborting  Status = "aborting"
	StatusSucceeded Status = "succeed"
	// StatusFailed means rolled back, except for what is in [Transaction.Effects].
	StatusFailed Status = "failed"
)

var statusTexts = map[Status]string{
	StatusPrepared:  "is prepared",
	StatusSubmitted: "is running",
	StatusAborting:  "is being rolled back",
	StatusSucceeded: "has succeeded",
	StatusFailed:    "was rolled back",
}

// A Transaction is the cluster's record of a gid.
type Transaction struct {
	GID string `json:"gid"`
	// Type is saga, tcc, msg, xa or workflow.
	Type           string            `json:"trans_type"`
	Status         Status            `json:"status"`
	Name           string            `json:"name"`
	Labels         map[string]string `json:"labels"`
	CreateTime     time.Time         `json:"create_time"`
	RollbackReason string            `json:"rollback_reason"`
	// WaitingFor says what must happen next.
	WaitingFor string `json:"waiting_for"`
	// LastError is that of the branch that blocks the transaction, or that caused its rollback.
	LastError string `json:"last_error"`
	// NotUndone has the branches that may have taken effect and were not compensated: after a forced stop all
	// of them, and after a rollback those with an idempotency key.
	NotUndone []string `json:"not_undone"`
	// Branches are in the order of their creation.
	Branches []BranchRecord `json:"branches"`
	// Outcome is set once it rolls back: "none" if nothing of it remains, and else "unknown", with Effects.
	Outcome string   `json:"outcome"`
	Effects []Effect `json:"effects"`
}

const outcomeNone = "none"

// leavesEffects is for a transaction that rolls back. dtm states no outcome, so there it follows from
// the branches.
func (t *Transaction) leavesEffects() bool {
	if t.Outcome != "" {
		return t.Outcome != outcomeNone
	}
	compensations := map[string]BranchRecord{}
	for _, branch := range t.Branches {
		if branch.Op == "compensate" {
			compensations[branch.BranchID] = branch
		}
	}
	// dtm's forced stop ends a transaction without its compensations.
	isMissed := func(undo BranchRecord) bool {
		return undo.URL == "" || t.Status == StatusFailed && undo.Status != StatusSucceeded
	}
	return len(t.NotUndone) > 0 || slices.ContainsFunc(t.Branches, func(branch BranchRecord) bool {
		undo, hasUndo := compensations[branch.BranchID]
		switch {
		case branch.Op == "cancel":
			return isMissed(branch)
		case branch.Op != "action" || branch.URL == "":
			return false
		case branch.Status == StatusPrepared:
			// A finished rollback has skipped the compensations of the steps that never began.
			return hasUndo && undo.URL == "" && (t.Status != StatusFailed || undo.Status == StatusSucceeded)
		}
		return branch.Status == StatusSucceeded && isMissed(undo)
	})
}

// mayMissCancel reports whether a TCC may leave more than its branches without a cancel, as after a forced stop or a
// restore.
func (t *Transaction) mayMissCancel() bool {
	isMissed := func(b BranchRecord) bool { return b.Op == "cancel" && b.URL != "" && b.Status != StatusSucceeded }
	// A long response omits the effects.
	return len(t.NotUndone) > 0 || t.Outcome != "" && len(t.Effects) == 0 ||
		slices.ContainsFunc(t.Effects, func(e Effect) bool { return e.Step == "*" }) ||
		t.Status == StatusFailed && slices.ContainsFunc(t.Branches, isMissed)
}

// An Effect is a step of a failed transaction that has taken effect, or may have, and was not undone.
type Effect struct {
	// GID is the transaction's, or that of a child workflow.
	GID string `json:"gid"`
	// Step is its name in a workflow, or else its branch id. "*" stands for all steps of that gid.
	Step string `json:"step"`
	// State is "done" or "in_doubt".
	State string `json:"state"`
}

// A BranchRecord is one op of a branch, such as a step's action.
type BranchRecord struct {
	BranchID string `json:"branch_id"`
	Op       string `json:"op"`
	// Name is that of the step.
	Name   string `json:"name"`
	URL    string `json:"url"`
	Status Status `json:"status"`
	// Payload is nil if it is too large for the response.
	Payload []byte `json:"bin_data"`
	// Committed says that a commit point has made this step of a workflow final.
	Committed       bool      `json:"committed"`
	AttemptCount    int       `json:"attempt_count"`
	LastError       string    `json:"last_error"`
	NextAttemptTime time.Time `json:"next_attempt_time"`
	// ResponseStatus and ResponseBody are of the response with which it failed. The body is cut after
	// 1 KiB, and is empty without the permission to read payloads.
	ResponseStatus int    `json:"response_status"`
	ResponseBody   string `json:"response_body"`
}

// Message returns the text that the handler has passed to [Fail], or else the ResponseBody.
func (b *BranchRecord) Message() string { return core.MessageIn(b.ResponseBody) }

func (t *Transaction) goesForward() bool {
	return t != nil && (t.Status == StatusSubmitted || t.Status == StatusSucceeded)
}

func (t *Transaction) rollsBack() bool {
	return t != nil && (t.Status == StatusAborting || t.Status == StatusFailed)
}

// docs/internals/protocol.md §5.12.
var refusingURL = regexp.MustCompile(`^url:(\S*) return failed:`)

// Refusal returns the action whose service made a saga roll back. It is nil if none has refused, as after
// a timeout.
func (t *Transaction) Refusal() *BranchRecord {
	// Several steps of a concurrent saga can refuse. The reason names the one that decided.
	deciding := refusingURL.FindStringSubmatch(t.RollbackReason)
	var first *BranchRecord
	for at := range t.Branches {
		branch := &t.Branches[at]
		if branch.Op != "action" || branch.Status != StatusFailed {
			continue
		}
		if deciding != nil && branch.URL == deciding[1] {
			return branch
		}
		if first == nil {
			first = branch
		}
	}
	return first
}

// Query returns the record of a gid, or [ErrNotFound].
func (c *Client) Query(ctx context.Context, gid string) (*Transaction, error) {
	if err := checkGID(gid); err != nil {
		return nil, err
	}
	found, err := c.query(ctx, gid)
	if err != nil {
		return nil, err
	}
	return &found.Transaction, nil
}

// A record also has the work of a transaction, unless that is too large for the response.
type record struct {
	Transaction
	Steps    []map[string]json.RawMessage `json:"steps"`
	Payloads []string                     `json:"payloads"`
	Omitted  []string                     `json:"omitted"`
	// IsStartRefused says that the gid which this message should start was taken after its prepare.
	IsStartRefused bool `json:"start_refused"`
}

func (c *Client) query(ctx context.Context, gid string) (*record, error) {
	var reply struct {
		Transaction json.RawMessage
		Branches    []BranchRecord
	}
	if err := c.send(ctx, http.MethodGet, core.Request{Route: "query?gid=" + url.QueryEscape(gid)}, &reply); err != nil {
		return nil, err
	}
	if string(reply.Transaction) == "null" {
		return nil, &Error{Status: http.StatusOK, Message: fmt.Sprintf("there is no transaction with the gid %q", gid), kind: ErrNotFound}
	}
	var found record
	if json.Unmarshal(reply.Transaction, &found) != nil || statusTexts[found.Status] == "" {
		return nil, malformed("it has no transaction")
	}
	found.Branches = reply.Branches
	if slices.Contains(found.Omitted, "not_undone") {
		found.NotUndone = []string{"more branches than the response has room for"}
	}
	return &found, nil
}
