package core

// The mark of Assent's SDKs, and the rules for receipts (docs/reference/extensions.md).

import (
	"cmp"
	"slices"
	"strings"
)

// Defaults is the value of the mark "defaults", by which the cluster tells Assent's SDKs from dtm's clients.
const Defaults = "1.0"

// A Switch is an option that can also be unset.
type Switch int

const (
	Unset Switch = iota
	On
	Off
)

// Or reports whether the option is on.
func (s Switch) Or(isDefault bool) bool { return s == On || s == Unset && isDefault }

// IsListed reports whether one of the prefixes of the client's WithoutReceipts covers the URL.
func IsListed(prefixes []string, url string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool {
		// http://mail does not cover http://mailbox.
		rest, isCovered := strings.CutPrefix(url, prefix)
		return isCovered && (strings.HasSuffix(prefix, "/") || strings.ContainsAny(cmp.Or(rest, "/")[:1], "/?"))
	})
}

// Marked adds the mark to the headers of a request that starts a transaction.
func Marked(headers map[string]string) map[string]string {
	return withOption(headers, "defaults", Defaults)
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

// NoReceiptFixes says what to do about a call that has succeeded without a receipt.
const NoReceiptFixes = "If the service uses an SDK of Assent, let its gateway forward the header Assent-Barrier. Otherwise list the service in the client's option WithoutReceipts"
