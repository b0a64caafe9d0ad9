package core

// What a barrier and the cluster tell each other, so that a lost record is not taken for a call that never
// came (docs/internals/protocol.md §10.7).

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A receipt is a response header that lists the barrier calls which are on record.
const (
	ReceiptHeader = "Assent-Barrier"
	EmptyReceipt  = "none"
	receiptIDsMax = 16
)

var validReceipt = regexp.MustCompile(`^(?:none|\d\d(?:\.\d\d){0,15})$`)

// IsReceipt reads the header's value as the cluster does.
func IsReceipt(value string) bool { return validReceipt.MatchString(value) }

// VerdictHeader goes with each receipt, and says what the handler gave, whatever a middleware has made of that.
const VerdictHeader = "Assent-Verdict"

var verdictWords = map[Verdict]string{Success: "success", Failure: "refusal", Ongoing: "ongoing", Unknown: "error"}

// Word is the value of [VerdictHeader].
func (v Verdict) Word() string { return verdictWords[v] }

// DeniesSuccess reads that header. An unknown word says nothing.
func DeniesSuccess(word string) bool {
	return word == Failure.Word() || word == Ongoing.Word() || word == Unknown.Word()
}

// WithHints adds the cluster's hints, which parameter returns by name.
func WithHints(branch Branch, parameter func(name string) string) Branch {
	branch.recordedIDs, branch.isPivot = parameter("barrier_ids"), parameter("barrier_pivot") == "1"
	branch.isRetried, branch.isReused = parameter("barrier_retried") == "1", parameter("barrier_reused") == "1"
	branch.isAllUndone = parameter("cleanup_outcome") == "none"
	branch.databaseID = parameter("barrier_db")
	if seconds, err := strconv.ParseUint(parameter("barrier_age"), 10, 31); err == nil {
		branch.age = time.Duration(seconds) * time.Second
	}
	return branch
}

// Age is the time since the first attempt that may have taken effect, or 0 if the cluster has not told it.
func Age(branch *Branch) time.Duration { return branch.age }

// DatabaseID names the database that a check-back is for. It is empty if the sender has not stated that.
func DatabaseID(branch *Branch) string { return branch.databaseID }

// WasRecorded reports whether the action, or an earlier attempt of this call, has recorded the barrier call.
func WasRecorded(branch *Branch, barrierID string) bool {
	return slices.Contains(strings.Split(branch.recordedIDs, "."), barrierID)
}

// IsPivot reports whether a refusal must block delayed attempts, because no compensation will.
func IsPivot(branch *Branch) bool { return branch.isPivot }

type earlyRefusalsKey struct{}

// WithEarlyRefusals makes barriers store a final refusal before the function sees it. Package durable asks for
// that. A handler of the user's own may reuse the refused call's number for a fallback.
func WithEarlyRefusals(ctx context.Context) context.Context {
	return context.WithValue(ctx, earlyRefusalsKey{}, true)
}

// StoresRefusalEarly reports whether that was asked for, and the cluster will not retry the branch's refusal.
func StoresRefusalEarly(ctx context.Context, branch *Branch) bool {
	return IsRefusalFinal(branch) && ctx.Value(earlyRefusalsKey{}) != nil
}

// IsRefusalFinal reports whether the cluster rolls back after the branch's refusal, instead of retrying it.
func IsRefusalFinal(branch *Branch) bool {
	return branch.Op == "try" || branch.Op == "action" && branch.TransType != "msg" && !branch.isRetried
}

// IsReused reports whether the record of the action may be that of an earlier workflow with this gid.
func IsReused(branch *Branch) bool { return branch.isReused }

// NoteStoredRefusal lists a call in the receipt. The cluster trusts a pivot's refusal only then. The
// number stays taken, because its row would refuse a fallback too.
func (s *Scope) NoteStoredRefusal(number int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.refused = append(s.refused, number)
}

// Receipt is final after [Scope.End].
func (s *Scope) Receipt() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	var ids []string
	for _, number := range slices.Sorted(maps.Keys(s.barriers)) {
		if (s.barriers[number] || slices.Contains(s.refused, number)) && len(ids) < receiptIDsMax {
			ids = append(ids, fmt.Sprintf("%02d", number))
		}
	}
	return cmp.Or(strings.Join(ids, "."), EmptyReceipt)
}
