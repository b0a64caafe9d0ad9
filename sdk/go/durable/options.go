package durable

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"time"
	"unicode/utf8"

	"assent.example/assent"
	"assent.example/assent/internal/core"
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

// Timeout bounds one attempt of a step (default: 5 minutes for code, the client's for a call), a wait, or a whole
// workflow, which is then rolled back. Waits and workflows have no default. A step's also bounds a compensation that
// is a call.
func Timeout(d time.Duration) interface {
	DefineOption
	StepOption
	CallOption
	WaitOption
} {
	return option{"Timeout", func(s *settings) error {
		s.timeout = d
		if s.isWait {
			s.timeout = max(d, time.Millisecond)
		}
		return require(s.timeout >= time.Millisecond, "must be at least 1 ms, and a number without a unit counts nanoseconds")
	}}
}

// Deadline ends a wait at a time.
func Deadline(t time.Time) WaitOption {
	return option{"Deadline", func(s *settings) error {
		s.deadline = t
		return require(!t.IsZero(), "has the zero time")
	}}
}

// CancelOnTimeout lets a [Timeout], exhausted attempts and a parent's rollback end the workflow even after a pivot, and so
// skip its remaining steps. Without it, a workflow is all or nothing: once a pivot of its family may have
// succeeded, an ending waits until the workflow would pay again.
func CancelOnTimeout() DefineOption {
	return plainOption(func(s *settings) { s.cancelsOnTimeout = true })
}

// RetryInterval is the first backoff of callbacks and of the cluster's compensations, in whole seconds.
func RetryInterval(d time.Duration) DefineOption {
	return option{"RetryInterval", func(s *settings) error {
		s.retryInterval = d
		return require(d >= time.Millisecond, "must be at least 1 ms, and a number without a unit counts nanoseconds")
	}}
}

// GIDRetention is how long after its end a workflow's gid and outcome are remembered. Children inherit it.
// Default: 90 days, or the cluster's setting if that is longer.
func GIDRetention(d time.Duration) DefineOption {
	return option{"GIDRetention", func(s *settings) error {
		s.gidRetention = d
		return require(d >= time.Millisecond, "must be at least 1 ms, and a number without a unit counts nanoseconds")
	}}
}

// Restartable allows an operator's "assent txn restart", which runs a rolled-back workflow again under a new gid. The
// application may have done the work in another way since, so the function must first check its own records. Without
// this option, a restarted workflow waits for a deploy that adds it.
func Restartable() DefineOption {
	return plainOption(func(s *settings) { s.isRestartable = true })
}

// ChangedSteps lists the steps that a deploy has changed, removed or inserted on purpose, or from whose result it has
// removed a field. They do not stop older workflows. Their results must still be valid.
//
// A removed patch is listed as "patch:" and its id. A workflow that has run code with an effect before the removal, and
// without that patch, then gets stuck, because it may be on the old path. List such a step if it precedes the patch.
func ChangedSteps(names ...string) DefineOption {
	return plainOption(func(s *settings) { s.changedSteps = append(s.changedSteps, names...) })
}

// Header adds a header to a call, or to every call, compensation and callback of a workflow. Headers may be stored,
// so put secrets into the client's credentials.
func Header(name, value string) interface {
	DefineOption
	CallOption
} {
	return option{"Header", func(s *settings) error {
		if s.header == nil {
			s.header = map[string]string{}
		}
		s.header[http.CanonicalHeaderKey(name)] = value
		return require(name != "", "has no name")
	}}
}

// Retry is the exponential backoff for attempts without a result. A refusal is never retried.
type Retry struct {
	// MaxAttempts rolls the workflow back when it is reached, unless the step is [Optional]. A crash uses up an
	// attempt only if the workflow keeps causing it, but with 1 the step is never repeated. Default: unlimited.
	MaxAttempts int
	// InitialInterval defaults to 1 second.
	InitialInterval time.Duration
	// BackoffCoefficient defaults to 2.
	BackoffCoefficient float64
	// MaxInterval defaults to 5 minutes, or to InitialInterval if that is longer.
	MaxInterval time.Duration
}

func (r Retry) apply(s *settings) error {
	return option{"Retry", func(s *settings) error {
		s.retry = r
		grows := r.BackoffCoefficient == 0 || r.BackoffCoefficient >= 1
		return require(grows && r.MaxAttempts >= 0 && r.InitialInterval >= 0 && r.MaxInterval >= 0,
			"has a negative value, or a BackoffCoefficient below 1")
	}}.apply(s)
}

func (Retry) forStep() {}

func (Retry) forCall() {}

// Optional lets the workflow go on. A step that has used up Retry.MaxAttempts returns an [*ExhaustedError], and is
// compensated alone. A child returns its [*FailedError] even if steps of it stand.
func Optional() interface {
	StepOption
	CallOption
	ChildOption
} {
	return plainOption(func(s *settings) { s.isOptional = true })
}

// Idempotency asks for the rules of a provider that has idempotency keys and no barrier. The cluster makes the keys,
// and none is sent after its lifetime. A rollback first repeats an action of unknown outcome, and compensates only a
// success. A call needs [Outcome] or [SuccessAny2xx], and is refused only by [RefusedBy] and [Refusals]. The
// compensation of code must be code too.
//
// Code that has begun keeps its key and its rules when a deploy adds or removes this option.
type Idempotency struct {
	// Lifetime is how long the provider keeps a key. Default: 1 day.
	Lifetime time.Duration
}

func (i Idempotency) apply(s *settings) error { return CallIdempotency{Lifetime: i.Lifetime}.apply(s) }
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
	// Follow is for a payment that the provider decides later.
	Follow *assent.Follow
}

func (i CallIdempotency) apply(s *settings) error {
	return option{"Idempotency", func(s *settings) error {
		s.idempotency = &idempotency{Header: i.Header, LifetimeMs: core.RoundUp(i.Lifetime, time.Millisecond), Follow: i.Follow}
		s.unlisted = i.UnlistedErrors
		if i.LookupURL != "" || i.LookupSettleTime != 0 || i.LookupRule != nil {
			s.idempotency.Lookup = &lookup{URL: i.LookupURL, SettleMs: core.RoundUp(i.LookupSettleTime, time.Millisecond), LookupRule: i.LookupRule}
		}
		return require(i.Lifetime >= 0 && i.LookupSettleTime >= 0, "has a negative duration")
	}}.apply(s)
}

func (CallIdempotency) forCall() {}

// UsesKey lets code that is compensated in code take its [IdempotencyKey] without [Idempotency]. If the step then has
// no result in a rollback, the rollback waits for an operator, because the provider may have charged.
func UsesKey() StepOption { return plainOption(func(s *settings) { s.usesKey = true }) }

// SafeToRepeat tells assent-vet that a step's code needs neither its [IdempotencyKey] nor a barrier, because a repeat
// is harmless or it sends a stable key of its own. It has no effect at run time, so it does not make a [Pivot]
// repeatable. A handler has [assent.SafeToRepeat].
func SafeToRepeat() StepOption { return plainOption(func(*settings) {}) }

// Service names the URL that a step's code calls, such as https://api.stripe.com. That target is blamed for its
// errors, and its pauses and limits hold the step.
func Service(url string) StepOption {
	return option{"Service", func(s *settings) error {
		s.service = url
		// It is stored and shown, so it has no place for a secret.
		parsed, err := parseHTTP(url)
		return require(err == nil && parsed.User == nil && parsed.RawQuery == "", "must be an HTTP URL without credentials, query or fragment")
	}}
}

// Method is POST, PUT, PATCH or DELETE.
func Method(method string) CallOption {
	return option{"Method", func(s *settings) error {
		s.method = method
		return require(slices.Contains([]string{"POST", "PUT", "PATCH", "DELETE"}, method), "must be POST, PUT, PATCH or DELETE")
	}}
}

// Form sends the payload as application/x-www-form-urlencoded. It needs [Idempotency].
func Form() CallOption {
	return plainOption(func(s *settings) { s.encoding = "form" })
}

// RefusedBy lists statuses that refuse a call, besides 409. With [Idempotency], 409 means that the key is in use, and
// only these refuse. 400, 403, 404, 405, 410, 412, 421 and 422 can also answer the repeat of a success, so they then
// refuse only a first attempt.
func RefusedBy(statuses ...int) CallOption {
	return option{"RefusedBy", func(s *settings) error {
		for _, status := range statuses {
			if status < 400 || status > 599 {
				return errors.New("takes statuses from 400 to 599")
			}
			s.refusedBy = append(s.refusedBy, json.RawMessage(strconv.Itoa(status)))
		}
		return nil
	}}
}

// Refusals is [RefusedBy] for a provider whose errors differ by a field. It needs [Idempotency].
func Refusals(refusals ...assent.Refusal) CallOption {
	return option{"Refusals", func(s *settings) error {
		for _, refusal := range refusals {
			text, err := marshal(refusal)
			if err != nil {
				return fmt.Errorf("is invalid: %w", err)
			}
			s.refusedBy = append(s.refusedBy, json.RawMessage(text))
		}
		return nil
	}}
}

// Outcome lets a field of the response decide what a 2xx means. It needs [Idempotency].
func Outcome(field assent.OutcomeField) CallOption {
	return plainOption(func(s *settings) { s.outcome = &field })
}

// SuccessAny2xx replaces [Outcome] for a response that has no field to prove its success, like a 204. The 200 of a
// gateway's error then counts too. It needs [Idempotency].
func SuccessAny2xx() CallOption { return plainOption(func(s *settings) { s.isAny2xx = true }) }

// TrustAnyPage lets an HTML page, or any response behind a redirect, decide a call. It may be a login page.
func TrustAnyPage() CallOption {
	return plainOption(func(s *settings) { s.trustAnyPage = true })
}

// A ReceiptOption is for a call, for code that has [CompensateAt], and for [Flow.CallOnRollback].
type ReceiptOption interface {
	CallOption
	StepOption
	CleanupOption
}

// RequireReceipt demands a receipt where none is needed otherwise: of a [ReadOnly] call, or of a service in the client's
// WithoutReceipts. It also covers a compensation or a cleanup that is a call.
func RequireReceipt() ReceiptOption {
	return plainOption(func(s *settings) { s.receipt = core.On })
}

// WithoutReceipt lets a response count without the receipt that Assent's handlers send, for a service that uses no SDK
// of Assent.
func WithoutReceipt() ReceiptOption {
	return plainOption(func(s *settings) { s.receipt = core.Off })
}

// GID is the id of a child. By default it is made of the parent's gid and the step's name.
func GID(gid string) ChildOption {
	return option{"GID", func(s *settings) error {
		s.gid = gid
		return require(checkGID(gid) == nil, "must be UTF-8 text without line breaks or semicolons")
	}}
}

// Queue names the queue of the workers that run a workflow. A child defaults to its parent's queue or callback.
func Queue(name string) interface {
	StartOption
	ChildOption
} {
	return option{"Queue", func(s *settings) error {
		return cmp.Or(core.CheckQueueName(name), s.setCallback(core.QueueAddress(name)))
	}}
}

// Callback is the URL of the workers that run a workflow, if they poll no [Queue].
func Callback(url string) interface {
	StartOption
	ChildOption
} {
	return option{"Callback", func(s *settings) error {
		_, err := parseHTTP(url)
		return cmp.Or(require(err == nil, "must be an HTTP URL"), s.setCallback(url))
	}}
}

// Labels lets operators search for a workflow.
func Labels(labels map[string]string) interface {
	StartOption
	ChildOption
} {
	return plainOption(func(s *settings) { s.labels = maps.Clone(labels) })
}

// SignalID makes a repeatable signal arrive only once, however often it is sent. Use a webhook's event id.
func SignalID(id string) SendOption {
	return option{"SignalID", func(s *settings) error {
		s.signalID = id
		return require(id != "", "is empty")
	}}
}

// ConcurrencyKey, such as "account:42", makes the workflows, sagas and messages that share it run one at a time, in
// the order of their acceptance. A child runs under the key of its root.
func ConcurrencyKey(key string) StartOption {
	return option{"ConcurrencyKey", func(s *settings) error {
		s.concurrencyKey = key
		return require(key != "" && utf8.ValidString(key), "is empty or not UTF-8")
	}}
}

// RefuseIfHeld makes Start return [assent.ErrKeyHeld] instead of waiting for the [ConcurrencyKey].
func RefuseIfHeld() StartOption {
	return plainOption(func(s *settings) { s.refuseIfHeld = true })
}
