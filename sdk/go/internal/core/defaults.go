package core

// The defaults of 1.0, and the rules for receipts that they turn on (docs/reference/extensions.md).

import (
	"cmp"
	"slices"
	"strings"
)

// LatestDefaults are the newest that this SDK knows.
const LatestDefaults = "1.0"

// A Switch is a single option. Unless it is set, the defaults decide.
type Switch int

const (
	Unset Switch = iota
	On
	Off
)

// SwitchOf takes the two fields of an option. It is Off if both are set, which the caller rejects.
func SwitchOf(isOn, isOff bool) Switch {
	switch {
	case isOff:
		return Off
	case isOn:
		return On
	}
	return Unset
}

// Or reports whether the option is on.
func (s Switch) Or(isDefault bool) bool { return s == On || s == Unset && isDefault }

// Rules are what a client's options say about its transactions.
type Rules struct {
	// Defaults is empty for a program, or a transaction, that has not chosen any.
	Defaults string
	// WithoutReceipts has the URL prefixes of services that send none.
	WithoutReceipts []string
}

// HasDefaults reports whether the defaults of 1.0 apply.
func (r Rules) HasDefaults() bool { return r.Defaults != "" }

// RequiresReceipt decides for a call that has neither an idempotency key nor an option of its own.
func (r Rules) RequiresReceipt(url string, ofTransaction Switch) bool {
	return ofTransaction.Or(r.HasDefaults()) && !slices.ContainsFunc(r.WithoutReceipts, func(prefix string) bool {
		// http://mail does not cover http://mailbox.
		rest, isCovered := strings.CutPrefix(url, prefix)
		return isCovered && (strings.HasSuffix(prefix, "/") || strings.ContainsAny(cmp.Or(rest, "/")[:1], "/?"))
	})
}

// Mark tells the cluster with which defaults a transaction begins, so that it keeps them through a deploy.
func (r Rules) Mark(headers map[string]string) map[string]string {
	if !r.HasDefaults() {
		return headers
	}
	return withOption(headers, "defaults", r.Defaults)
}

// WithoutReceipts adds the services whose responses count without a receipt.
func WithoutReceipts(headers map[string]string, prefixes []string) map[string]string {
	if len(prefixes) == 0 {
		return headers
	}
	return withOption(headers, "without_receipts", prefixes)
}

// WithRememberedRollback has the gid remembered for 90 days if the transaction fails.
func WithRememberedRollback(headers map[string]string) map[string]string {
	return withOption(headers, "remember_rollback", true)
}

// NoReceiptFixes says what to do about a call that keeps succeeding without a receipt.
const NoReceiptFixes = "If the service uses an SDK of Assent, let its gateway forward the header Assent-Barrier. Otherwise list the service in the client's option WithoutReceipts"
