package durable

// Which calls need a receipt (docs/reference/receipts.md).

import "assent.example/assent/internal/core"

// parkingVersion is the cluster version from which a call is parked whatever its workflow's mark.
const parkingVersion = 20

var errNotFinalized = usagef(`the workflow began without the mark "defaults", so below cluster version %d a call that succeeds without a receipt would be repeated without limit. Upgrade all nodes, and run "assent upgrade finalize"`, parkingVersion)

// parksWithoutReceipt reports whether the cluster stops a call of this workflow that succeeds without a receipt.
func (v *runView) parksWithoutReceipt() bool {
	return v.Defaults != "" || v.ClusterVersion >= parkingVersion
}

// requiresReceipt decides for a step's call, or for that of its compensation.
func (s *settings) requiresReceipt(url string) bool {
	return s.idempotency == nil && s.receipt.Or(!s.isReadOnly && !core.IsListed(s.withoutReceipts, url))
}

func (s *settings) needsProof(url string) bool {
	return s.isReadOnly && s.idempotency == nil && s.receipt.Or(!core.IsListed(s.withoutReceipts, url))
}

// markReceipts sets the rule of the step's call, or else of its compensation's, which the cluster applies to both by default.
func (s *settings) markReceipts(begin *event) {
	undo := begin.Compensation
	isUndoneByCall := undo != nil && undo.URL != ""
	if begin.URL != "" {
		begin.RequireReceipt = s.requiresReceipt(begin.URL)
	} else if isUndoneByCall {
		begin.RequireReceipt = s.requiresReceipt(undo.URL)
	}
	if isUndoneByCall && s.requiresReceipt(undo.URL) != begin.RequireReceipt {
		differing := !begin.RequireReceipt
		undo.RequiresOwnReceipt = &differing
	}
}
