package barrier

import (
	"assent.example/assent"
	"assent.example/assent/internal/core"
)

// WithDefaults is the client's option Defaults for a barrier, which has no client. It turns on [WithStrictErrors], and lets
// a backlog of calls wait outside the pool, whose size must be set by now. assenttest.CheckHandler then also demands receipts, and
// looks for lost updates. The empty value means no defaults, as it does for a client.
func WithDefaults(defaults assent.Defaults) Option { return func(o *options) { o.defaults = defaults } }

func (b *Barrier[Tx]) applyDefaults(o options) {
	b.hasDefaults = o.defaults != ""
	b.isStrict = o.strictErrors.Or(b.hasDefaults)
	if b.hasDefaults && o.defaults != core.LatestDefaults {
		b.invalid = usagef("WithDefaults takes assent.Defaults1_0, got %q", o.defaults)
	}
}

// warnOfMissingDefaults is for an outbox, the only part of a barrier that has a client.
func (b *Barrier[Tx]) warnOfMissingDefaults(conn core.Conn) {
	if b.hasDefaults || !conn.Rules().HasDefaults() {
		return
	}
	b.warning.Do(func() {
		conn.Logger().Warn("assent: the client has the defaults of 1.0, but this barrier lacks them. Add barrier.WithDefaults(assent.Defaults1_0)", "barrier", b.name)
	})
}
