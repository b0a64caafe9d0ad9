package barrier

import (
	"errors"

	"assent.example/assent/internal/core"
)

// WithStrictErrors keeps a dropped error from counting as a success. After a call has failed, also with a refusal,
// the handler or step must return an error, retry the call, or pass its error to [Handled]. Otherwise any other
// barrier call gets assent.ErrUsage, and so does a return of nil.
//
// The errors of such a barrier are wrapped, so test them with [errors.Is] and [errors.As].
func WithStrictErrors() Option { return func(o *options) { o.strictErrors = core.On } }

// WithLenientErrors turns [WithStrictErrors] off under [WithDefaults].
func WithLenientErrors() Option { return func(o *options) { o.strictErrors = core.Off } }

// Handled says that the function goes on after this error of a barrier call on purpose, as after an optional
// write. It is needed only with [WithDefaults] or [WithStrictErrors].
func Handled(err error) {
	if strict := (*core.StrictError)(nil); errors.As(err, &strict) {
		strict.IsHandled.Store(true)
	}
}

func (b *Barrier[Tx]) tracked(err error) error {
	if err == nil || !b.isStrict {
		return err
	}
	return &core.StrictError{Err: err}
}
