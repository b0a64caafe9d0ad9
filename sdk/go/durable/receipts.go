package durable

// Which calls need a receipt (docs/reference/receipts.md).

import "assent.example/assent/internal/core"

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
