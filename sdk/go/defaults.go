package assent

import (
	"regexp"
	"slices"
	"unicode/utf8"

	"assent.example/assent/internal/core"
)

// Defaults name the release whose defaults a program has chosen. Single options override them.
type Defaults string

// Defaults1_0 turns on every safe behaviour, and needs cluster version 19:
//
//   - Workflows are all or nothing, and their errors and patches are strict. ContinueAsNew rejects an input that
//     changes each time that it is read.
//   - Calls, compensations and check-backs need a receipt, unless their step has an idempotency key or is read-only,
//     or their service is in Options.WithoutReceipts. A try that needs a receipt is retried.
//   - A workflow retries a provider's 2xx that does not fit the call's result type, unless the call has an Outcome.
//   - Ids are required, and a schedule needs an Overlap. A rolled-back gid is remembered for 90 days.
//
// A transaction keeps the defaults with which it began. Pass the same value to barrier.WithDefaults.
const Defaults1_0 Defaults = core.LatestDefaults

const (
	withoutReceiptsMax      = 32
	withoutReceiptsCharsMax = 256
)

// A bare scheme would cover every service, and a pattern or a list none. gRPC has no scheme.
var invalidPrefix = regexp.MustCompile(`^([A-Za-z][A-Za-z0-9+.-]*:/*)?$|^/|[\s\v\pZ,*]`)

func rulesOf(o Options) (core.Rules, error) {
	isInvalid := func(prefix string) bool {
		return invalidPrefix.MatchString(prefix) || !utf8.ValidString(prefix) || utf8.RuneCountInString(prefix) > withoutReceiptsCharsMax
	}
	switch {
	case o.Defaults != "" && o.Defaults != Defaults1_0:
		return core.Rules{}, usagef("Defaults must be assent.Defaults1_0, got %q", o.Defaults)
	case len(o.WithoutReceipts) > withoutReceiptsMax || slices.ContainsFunc(o.WithoutReceipts, isInvalid):
		return core.Rules{}, usagef("WithoutReceipts has at most %d URL prefixes of 1 to %d characters, each with a host, and without whitespace, commas or *", withoutReceiptsMax, withoutReceiptsCharsMax)
	case o.RequireIDs && o.OptionalIDs:
		return core.Rules{}, usagef("RequireIDs and OptionalIDs contradict each other")
	}
	return core.Rules{Defaults: string(o.Defaults), WithoutReceipts: slices.Clone(o.WithoutReceipts)}, nil
}

func (o TxOptions) receipts() core.Switch { return core.SwitchOf(o.RequireReceipt, o.WithoutReceipts) }

// under returns the body of a request that can create the transaction.
func (t txBody) under(rules core.Rules) txBody {
	t.BranchHeaders = core.WithoutReceipts(rules.Mark(t.BranchHeaders), rules.WithoutReceipts)
	if t.receipts.Or(rules.HasDefaults()) {
		t.BranchHeaders = core.WithRequiredReceipt(t.BranchHeaders)
	}
	if rules.HasDefaults() && t.Type != "msg" && !t.hasRetention {
		t.BranchHeaders = core.WithRememberedRollback(t.BranchHeaders)
	}
	return t
}
