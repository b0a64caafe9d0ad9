package durable

// The idempotency key of a step in code. Without the rules of a provider, a rollback does not find out whether an
// attempt without a result has taken effect, so its compensation could miss a charge. A crash leaves no record of
// whether the code has read its key, so a step must declare that beforehand.

import (
	"context"
	"runtime"
)

const (
	undeclaredKey  = "reads its idempotency key, so its compensation could miss a charge whose response is lost. Give it the option Idempotency, with which a rollback first learns the outcome, or else UsesKey"
	uncheckedDoubt = `the step has no result, but may have taken effect under its idempotency key. Check that at the provider, and use "assent txn resolve". With the option Idempotency, a rollback finds that out by itself`
)

// IdempotencyKey returns the key that the code of a step, a compensation or a cleanup passes to a provider. It is the
// same in every attempt, and the compensation has another. It panics with any other context.
//
// A step that has a compensation needs [Idempotency] or [UsesKey] for it. Otherwise the calling goroutine ends
// without the key, and the attempt is retried with an error that says so.
func IdempotencyKey(ctx context.Context) string {
	a, ok := ctx.Value(attemptKey{}).(*attempt)
	if !ok {
		panic("IdempotencyKey needs the context that the code of a step or a compensation gets")
	}
	if a.key != nil {
		return a.key.Key
	}
	if a.op == opAction && (a.mayMissCharge() || a.step.work.isUndoneByCall) && !a.step.work.usesKey {
		// A panic in a goroutine of the step would end the process.
		a.strays.note(usagef("step %s %s", a.step.name, undeclaredKey))
		runtime.Goexit()
	}
	return stepKey(a.def.name, a.branch.GID, a.branch.BranchID, a.op)
}

// mayMissCharge holds for code that is compensated in code, without the rules of a provider.
func (a *attempt) mayMissCharge() bool {
	return a.key == nil && a.step.op == opAction && a.step.work.compensate != nil
}

// checkDoubt fails a compensation that has returned although its step may have charged a provider without a recorded
// result. A barrier does not help, because it knows only its own database.
func (a *attempt) checkDoubt() error {
	if a.isInDoubt && a.mayMissCharge() && a.step.work.usesKey {
		return usagef("%s", uncheckedDoubt)
	}
	return nil
}

// isInDoubt reports whether the step was not refused, and its compensation gets no result.
func (e *execution) isInDoubt(name string) bool {
	result := e.journal.results[name]
	isRefused := result != nil && result.Status == statusFailed && parseFailure(result.Data).Attempts == nil
	return !isRefused && e.resultData(name) == nil
}
