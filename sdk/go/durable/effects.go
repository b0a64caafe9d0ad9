package durable

import (
	"cmp"
	"context"
	"errors"

	"assent.example/assent"
	"assent.example/assent/internal/core"
)

// An Effect says what a rollback does about a [Step] with a result of type T. It is [Compensate] with a function that
// takes a *T, [CompensateAt], [Pivot], [ReadOnly] or [NoCompensation].
type Effect[T any] interface {
	CodeCompensation[T] | URLCompensation | Pivot | ReadOnly | NoCompensation
	effect
}

// A VoidEffect is the [Effect] of a [Flow.Step], which has [CompensateVoid] instead of Compensate.
type VoidEffect interface {
	effect
	ofVoidStep()
}

// A CallEffect is the [Effect] of a [Call], which has a [Compensation] instead of Compensate.
type CallEffect interface {
	effect
	ofCall()
}

type effect interface {
	apply(*settings) error
}

// stepSettings adds up the effect and the options of a step.
func stepSettings[O anyOption](e *execution, effect effect, options []O) (*settings, error) {
	if effect == nil {
		return nil, errors.New("its effect is nil. Give it a compensation, Pivot, ReadOnly or NoCompensation")
	}
	s, err := applyAll(&settings{withoutReceipts: e.withoutReceipts}, options)
	return s, cmp.Or(effect.apply(s), err, s.checkStep())
}

var errNoCompensationCode = errors.New("the code of its compensation is nil")

// A CodeCompensation is the result of [Compensate].
type CodeCompensation[T any] struct {
	code func(context.Context, *T) error
}

// Compensate undoes a step in code, and is retried until it succeeds. It gets the step's recorded result. Take
// everything else from the workflow's input, because the function may have returned by then.
//
// It also runs for a step that was refused, never began, or lost its result. The result is then nil although the step
// may have taken effect, so the code needs a barrier. With [Idempotency], a rollback finds out the outcome first, and
// compensates only a success.
func Compensate[T any](code func(ctx context.Context, result *T) error) CodeCompensation[T] {
	return CodeCompensation[T]{code}
}

func (c CodeCompensation[T]) apply(s *settings) error {
	if c.code == nil {
		return errNoCompensationCode
	}
	s.compensate = &codeCompensation{source: c.code, run: func(ctx context.Context, data *string) error {
		if data == nil {
			return c.code(ctx, nil)
		}
		result, err := decode[T](*data)
		if err = excuse(err, true, true); err != nil {
			return usagef("the step's result does not fit its type: %v", err)
		}
		return c.code(ctx, &result)
	}}
	return nil
}

// CompensateVoid is [Compensate] for a step without a result.
func CompensateVoid(code func(context.Context) error) VoidEffect { return voidCompensation(code) }

type voidCompensation func(context.Context) error

func (c voidCompensation) apply(s *settings) error {
	if c == nil {
		return errNoCompensationCode
	}
	s.compensate = compensationOf(c)
	return nil
}

func compensationOf(code func(context.Context) error) *codeCompensation {
	return &codeCompensation{run: func(ctx context.Context, _ *string) error { return code(ctx) }, source: code}
}

func (voidCompensation) ofVoidStep() {}

// A URLCompensation is the result of [CompensateAt].
type URLCompensation struct {
	url     string
	payload any
}

// CompensateAt undoes a step by posting the payload, which must not be nil. The cluster makes that call, even while
// the program is down, and also for a step that was refused or never began.
func CompensateAt(url string, payload any) URLCompensation { return URLCompensation{url, payload} }

func (c URLCompensation) apply(s *settings) error {
	if text, err := core.Marshal(c.payload); err == nil && string(text) == "null" {
		return errors.New("its compensation has no payload, which a service could take for a refund of 0")
	}
	return Compensation{URL: c.url, Payload: c.payload}.apply(s)
}

func (URLCompensation) ofVoidStep() {}
func (URLCompensation) ofCall()     {}

// A Compensation is [CompensateAt] for a [Call]. All fields but URL and Payload need [Idempotency].
type Compensation struct {
	// URL may have {name} for the input of that name, which is then no field of the payload.
	URL string
	// Payload defaults to the step's.
	Payload any
	// Method defaults to POST.
	Method string
	// Encoding is "json" or "form". It defaults to the step's.
	Encoding string
	// Inputs adds fields to the payload, by JSON Pointers into the action's response: {"charge": "/id"}. With the token *,
	// the compensation is made once for each item of that array.
	Inputs map[string]string
	// Outcome repeats the compensation until the field has a value of Success. With [Idempotency], it needs this
	// or SuccessAny2xx, which is for a response without such a field.
	Outcome       *assent.OutcomeField
	SuccessAny2xx bool
	// AlreadyUndone lists the errors that count as its success.
	AlreadyUndone []assent.Refusal
	// UndoneIf asks whether it has anything to undo, after it was rejected.
	UndoneIf *assent.UndoneIf
	// Follow is for a refund that the provider decides later. The rollback waits for its result.
	Follow   *assent.Follow
	Implied  assent.ImpliedFields
	Fallback *assent.Fallback
}

func (c Compensation) apply(s *settings) error {
	s.compensation = &c
	return nil
}

func (Compensation) ofCall() {}

// A Pivot cannot be undone, as a payout cannot. Once it may have been sent, a rollback first learns its outcome. Its
// success commits it and all steps before it, also in parent workflows.
//
// It is repeated only with [Idempotency] or UsesBarrier. Otherwise it runs at most once, and an attempt without a
// result waits for an operator.
type Pivot struct {
	// UsesBarrier says that its code or service uses a barrier.
	UsesBarrier bool
}

func (p Pivot) apply(s *settings) error {
	s.isPivot, s.usesBarrier = true, p.UsesBarrier
	return nil
}

func (Pivot) ofVoidStep() {}
func (Pivot) ofCall()     {}

// ReadOnly is a step without an effect, so it never makes the outcome of a failed workflow unknown.
type ReadOnly struct{}

func (ReadOnly) apply(s *settings) error {
	s.isReadOnly = true
	return nil
}

func (ReadOnly) ofVoidStep() {}
func (ReadOnly) ofCall()     {}

// NoCompensation is an effect that may stay when the steps before it are undone, such as an e-mail. A failed workflow
// lists it among its Effects.
type NoCompensation struct{}

func (NoCompensation) apply(*settings) error { return nil }
func (NoCompensation) ofVoidStep()           {}
func (NoCompensation) ofCall()               {}
