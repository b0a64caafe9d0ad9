package main

// The statements call and code.

import (
	"context"

	"assent.example/assent"
	"assent.example/assent/durable"
)

func (s statement) retry() durable.Retry {
	return durable.Retry{MaxAttempts: s.Retry.MaxAttempts, InitialInterval: s.Retry.InitialMs.duration()}
}

func (s statement) isAny2xx(field *assent.OutcomeField) bool {
	return s.Idempotency != nil && field == nil && !s.Unproven
}

func (in *interpreter) call(s statement) future {
	payload, effect, options := in.value(s.Payload), in.callEffect(s), s.callOptions()
	switch {
	case !s.Result:
		return erased(durable.CallAsync[durable.Void](in.flow, s.Name, s.URL, payload, effect, options...))
	// Without a type of the service's own, the SDK decides what becomes of a number.
	case s.Unchecked:
		return erased(durable.CallAsync[any](in.flow, s.Name, s.URL, payload, effect, options...))
	}
	return erased(durable.CallAsync[checked](in.flow, s.Name, s.URL, payload, effect, options...))
}

func (in *interpreter) callEffect(s statement) durable.CallEffect {
	switch undo := s.Compensate; {
	case undo != nil:
		var undone []assent.Refusal
		for _, r := range undo.AlreadyUndone {
			undone = append(undone, assent.Refusal(r))
		}
		return durable.Compensation{
			URL: undo.URL, Payload: in.value(undo.Payload), Inputs: undo.Inputs, AlreadyUndone: undone,
			Outcome: undo.Field, SuccessAny2xx: s.isAny2xx(undo.Field), Follow: undo.Follow,
		}
	case s.Pivot:
		return durable.Pivot{UsesBarrier: s.Barrier}
	case s.ReadOnly:
		return durable.ReadOnly{}
	}
	return durable.NoCompensation{}
}

func (s statement) callOptions() []durable.CallOption {
	options := []durable.CallOption{
		s.retry(),
		when(s.Optional, durable.Optional()),
		when(s.TimeoutMs > 0, durable.Timeout(s.TimeoutMs.duration())),
		when(s.Method != "", durable.Method(s.Method)),
		when(s.Encoding == "form", durable.Form()),
		when(is(s.RequireReceipt, true), durable.RequireReceipt()),
		when(is(s.RequireReceipt, false), durable.WithoutReceipt()),
		when(s.isAny2xx(s.Field), durable.SuccessAny2xx()),
		when(s.TrustAnyPage, durable.TrustAnyPage()),
	}
	for name, value := range s.Headers {
		options = append(options, durable.Header(name, value))
	}
	if key := s.Idempotency; key != nil {
		options = append(options, durable.CallIdempotency{Header: key.Header, Lifetime: key.LifetimeMs.duration(), LookupURL: key.Lookup.URL, LookupRule: key.Lookup.LookupRule, Follow: s.Follow})
	}
	if field := s.Field; field != nil {
		options = append(options, durable.Outcome(*field))
	}
	for _, r := range s.RefusedBy {
		options = append(options, when(r.Path == "", durable.RefusedBy(r.Status)), when(r.Path != "", durable.Refusals(assent.Refusal(r))))
	}
	return options
}

func (in *interpreter) code(s statement) future {
	argument, hasKey := in.value(s.Argument), s.UsesKey || s.Idempotency != nil
	code := func(ctx context.Context) (any, error) { return runAttempt(ctx, s.URL, argument, hasKey) }
	options := []durable.StepOption{
		s.retry(),
		when(s.Optional, durable.Optional()),
		when(s.TimeoutMs > 0, durable.Timeout(s.TimeoutMs.duration())),
	}
	if key := s.Idempotency; key != nil {
		options = append(options, durable.Idempotency{Lifetime: key.LifetimeMs.duration()})
	}
	switch undo := s.Compensate; {
	case undo != nil && undo.IsCode:
		return erased(durable.StepAsync(in.flow, s.Name, code, durable.Compensate(func(ctx context.Context, result *any) error {
			_, err := runAttempt(ctx, undo.URL, result, hasKey)
			return err
		}), options...))
	case undo != nil:
		return erased(durable.StepAsync(in.flow, s.Name, code, durable.CompensateAt(undo.URL, in.value(undo.Payload)), options...))
	case s.Pivot:
		return erased(durable.StepAsync(in.flow, s.Name, code, durable.Pivot{UsesBarrier: s.Barrier}, options...))
	case s.ReadOnly:
		return erased(durable.StepAsync(in.flow, s.Name, code, durable.ReadOnly{}, options...))
	}
	return erased(durable.StepAsync(in.flow, s.Name, code, durable.NoCompensation{}, options...))
}
