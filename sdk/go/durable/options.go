package durable

import (
	"time"

	"assent.example/assent"
	"assent.example/assent/internal/core"
	"assent.example/assent/workflow"
)

// Each use has its own type of option, so one that does not apply there does not compile. A nil option is skipped.
type (
	DefineOption interface {
		anyOption
		forDefine()
	}
	StartOption interface {
		anyOption
		forStart()
	}
	StepOption interface {
		anyOption
		forStep()
	}
	CallOption interface {
		anyOption
		forCall()
	}
	WaitOption interface {
		anyOption
		forWait()
	}
	ChildOption interface {
		anyOption
		forChild()
	}
	CleanupOption interface {
		anyOption
		forCleanup()
	}
	SendOption interface {
		anyOption
		forSend()
	}
)

type anyOption interface {
	engine() workflow.Option
}

// option fits every use. The result type of its constructor narrows that.
type option struct{ inner workflow.Option }

func (o option) engine() workflow.Option { return o.inner }
func (option) forDefine()                {}
func (option) forStart()                 {}
func (option) forStep()                  {}
func (option) forCall()                  {}
func (option) forWait()                  {}
func (option) forChild()                 {}
func (option) forCleanup()               {}
func (option) forSend()                  {}

func engineOptions[O anyOption](options []O, all ...workflow.Option) []workflow.Option {
	for _, o := range options {
		if any(o) != nil {
			all = append(all, o.engine())
		}
	}
	return all
}

// Timeout bounds one attempt of a step (default: 5 minutes for code, the client's for a call), a wait, or a whole
// workflow, which is then rolled back. Waits and workflows have no default.
func Timeout(d time.Duration) interface {
	DefineOption
	StepOption
	CallOption
	WaitOption
} {
	return option{workflow.Timeout(d)}
}

// Deadline ends a wait at a time.
func Deadline(t time.Time) WaitOption { return option{workflow.Deadline(t)} }

// TryCancelOnTimeout makes the workflow all or nothing. Once a pivot of its family may have succeeded, nothing
// automatic ends it: neither its [Timeout], nor exhausted attempts, nor its parent's rollback. Without it, each of those
// skips the remaining steps of a workflow that has paid. Before cluster version 19, it covers only the timeout.
func TryCancelOnTimeout() DefineOption { return option{workflow.TryCancelOnTimeout()} }

// CancelOnTimeout turns [TryCancelOnTimeout] off under the defaults of 1.0.
func CancelOnTimeout() DefineOption { return option{workflow.CancelOnTimeout()} }

// RetryInterval is the first backoff of callbacks and of the cluster's compensations, in whole seconds.
func RetryInterval(d time.Duration) DefineOption { return option{workflow.RetryInterval(d)} }

// GIDRetention is how long after its end a workflow's gid and outcome are remembered. Children inherit it.
// Default: 90 days, or the cluster's setting if that is longer.
func GIDRetention(d time.Duration) DefineOption { return option{workflow.GIDRetention(d)} }

// ChangedSteps lists the steps that a deploy has changed, removed or inserted on purpose, or from whose result it has
// removed a field. They do not stop older workflows. Their results must still be valid.
func ChangedSteps(names ...string) DefineOption { return option{workflow.ChangedSteps(names...)} }

// StrictErrors keeps a dropped error from counting as a success. Once the function has got the error of a step or a
// child that is not [Optional], it must return, or pass the error to [Flow.Handled]. If it comes to a new step, a commit
// point or a successful end instead, the workflow is rolled back with that error.
func StrictErrors() DefineOption { return option{workflow.StrictErrors()} }

// LenientErrors turns [StrictErrors] off under the defaults of 1.0.
func LenientErrors() DefineOption { return option{workflow.LenientErrors()} }

// StrictPatches keeps code from running a workflow that has taken a patch which the code lacks, as an earlier version
// does during a rolling deploy. The workflow gets stuck instead, also in a rollback. It must be in the earlier version
// already. To remove a patch from running workflows, list "patch:" and its id in [ChangedSteps].
func StrictPatches() DefineOption { return option{workflow.StrictPatches()} }

// LenientPatches turns [StrictPatches] off under the defaults of 1.0.
func LenientPatches() DefineOption { return option{workflow.LenientPatches()} }

// Header adds a header to a call, or to every call, compensation and callback of a workflow. Headers may be stored,
// so put secrets into the client's credentials.
func Header(name, value string) interface {
	DefineOption
	CallOption
} {
	return option{workflow.Header(name, value)}
}

// Retry is the exponential backoff for attempts without a result: InitialInterval (1 second), BackoffCoefficient (2)
// and MaxInterval (5 minutes). MaxAttempts rolls the workflow back when it is reached, unless the step is [Optional].
// By default there is no such limit. A refusal is never retried.
type Retry workflow.Retry

func (r Retry) engine() workflow.Option { return workflow.Retry(r) }
func (Retry) forStep()                  {}
func (Retry) forCall()                  {}

// Optional lets the workflow go on. A step that has used up Retry.MaxAttempts returns an [*ExhaustedError], and is
// compensated alone. A child returns its [*FailedError] even if steps of it stand.
func Optional() interface {
	StepOption
	CallOption
	ChildOption
} {
	return option{workflow.Optional()}
}

// Idempotency asks for the rules of a provider that has idempotency keys and no barrier. The cluster makes the keys,
// and none is sent after its lifetime. A rollback first repeats an action of unknown outcome, and compensates only a
// success. A call is refused only by [RefusedBy] and [Refusals], and the compensation of code must be code too.
//
// Code that has begun keeps its key and its rules when a deploy adds or removes this option.
type Idempotency struct {
	// Lifetime is how long the provider keeps a key. Default: 1 day.
	Lifetime time.Duration
}

func (i Idempotency) engine() workflow.Option { return workflow.Idempotency{Lifetime: i.Lifetime} }
func (Idempotency) forStep()                  {}
func (Idempotency) forCall()                  {}

// CallIdempotency is [Idempotency] with the fields that only a call has.
type CallIdempotency struct {
	// Lifetime is how long the provider keeps a key. Past that, an unknown outcome is not repeated. Default: 1 day.
	Lifetime time.Duration
	// Header carries the key. Default: Idempotency-Key.
	Header string
	// LookupURL is where a rollback asks by GET, instead of repeating an action of unknown outcome.
	// {idempotency_key} stands for the action's key.
	LookupURL string
	// LookupRule says how its response is read. Nil has the defaults.
	LookupRule *assent.LookupRule
	// LookupSettleTime is how long after the rollback began "not found" counts. Default: 5 minutes.
	LookupSettleTime time.Duration
	// UnlistedErrors lets errors that no refusal lists refuse a first attempt.
	UnlistedErrors *assent.UnlistedErrors
}

func (i CallIdempotency) engine() workflow.Option { return workflow.Idempotency(i) }
func (CallIdempotency) forCall()                  {}

// UsesKey lets code that is compensated in code take its [IdempotencyKey] without [Idempotency]. If the step then has
// no result in a rollback, and its compensation makes no barrier call, the rollback waits for an operator, because the
// provider may have charged.
func UsesKey() StepOption { return option{core.UsesKey.(workflow.Option)} }

// SafeToRepeat tells assent-vet that a step's code needs neither its [IdempotencyKey] nor a barrier, because a repeat
// is harmless or it sends a stable key of its own. It has no effect at run time, so it does not make a [Pivot]
// repeatable. A handler has [assent.SafeToRepeat].
func SafeToRepeat() StepOption { return option{} }

// Service names the URL that a step's code calls, such as https://api.stripe.com. That target is blamed for its
// errors, and its pauses and limits hold the step.
func Service(url string) StepOption { return option{workflow.Service(url)} }

// Method is POST, PUT, PATCH or DELETE.
func Method(method string) CallOption { return option{workflow.Method(method)} }

// Form sends the payload as application/x-www-form-urlencoded. It needs [Idempotency].
func Form() CallOption { return option{workflow.Form()} }

// RefusedBy lists statuses that refuse a call, besides 409. With [Idempotency], 409 means that the key is in use, and
// only these refuse. 400, 403, 404, 405, 410, 412, 421 and 422 can also answer the repeat of a success, so they then
// refuse only a first attempt.
func RefusedBy(statuses ...int) CallOption { return option{workflow.RefusedBy(statuses...)} }

// Refusals is [RefusedBy] for a provider whose errors differ by a field. It needs [Idempotency].
func Refusals(refusals ...assent.Refusal) CallOption { return option{workflow.Refusals(refusals...)} }

// Outcome lets a field of the response decide what a 2xx means. It needs [Idempotency].
func Outcome(field assent.OutcomeField) CallOption { return option{workflow.Outcome(field)} }

// TrustAnyPage lets an HTML page, or any response behind a redirect, decide a call. It may be a login page.
func TrustAnyPage() CallOption { return option{workflow.TrustAnyPage()} }

// A ReceiptOption is for a call, for code that has [CompensateAt], and for [Flow.CallOnRollback].
type ReceiptOption interface {
	CallOption
	StepOption
	CleanupOption
}

// RequireReceipt makes a success or a refusal of a call, and of a compensation or a cleanup that is a call, count only
// with the receipt that Assent's handlers send. A 200 from an error handler or a login page is then retried. It needs
// cluster version 18.
func RequireReceipt() ReceiptOption { return option{workflow.RequireReceipt()} }

// WithoutReceipt turns [RequireReceipt] off under the defaults of 1.0, for a service that uses no SDK of Assent.
func WithoutReceipt() ReceiptOption { return option{workflow.WithoutReceipt()} }

// GID is the id of a child. By default it is made of the parent's gid and the step's name.
func GID(gid string) ChildOption { return option{workflow.GID(gid)} }

// Queue names the queue of the workers that run a workflow. A child defaults to its parent's queue or callback.
// It needs cluster version 19.
func Queue(name string) interface {
	StartOption
	ChildOption
} {
	return option{workflow.Queue(name)}
}

// Callback is the URL of the workers that run a workflow, if they poll no [Queue].
func Callback(url string) interface {
	StartOption
	ChildOption
} {
	return option{workflow.Callback(url)}
}

// Labels lets operators search for a workflow.
func Labels(labels map[string]string) interface {
	StartOption
	ChildOption
} {
	return option{workflow.Labels(labels)}
}

// SignalID makes a repeatable signal arrive only once, however often it is sent. Use a webhook's event id.
func SignalID(id string) SendOption { return option{workflow.SignalID(id)} }

// ConcurrencyKey, such as "account:42", makes the workflows, sagas and messages that share it run one at a time, in
// the order of their acceptance. A child runs under the key of its root.
func ConcurrencyKey(key string) StartOption { return option{workflow.ConcurrencyKey(key)} }

// RefuseIfHeld makes Start return [assent.ErrKeyHeld] instead of waiting for the [ConcurrencyKey].
func RefuseIfHeld() StartOption { return option{workflow.RefuseIfHeld()} }
