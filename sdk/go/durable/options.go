package durable

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"time"
	"unicode/utf8"

	"assent.example/assent"
	"assent.example/assent/internal/core"
)

// An Option configures a workflow, a step, a wait or a request. Each function lists the ones that it takes.
// Any other is an error before anything is done.
type Option interface {
	apply(*settings) error
}

// A use is a set of the places that take options.
type use int

const (
	forDefine use = 1 << iota
	forStart
	forStep
	forCall
	forWait
	forChild
	forSend
	forCleanup
)

// defineSettings are those that a definition keeps.
type defineSettings struct {
	timeout       time.Duration
	retryInterval time.Duration
	gidRetention  time.Duration
	header        map[string]string
	changedSteps  []string
	strictErrors  core.Switch
	strictPatches core.Switch

	allOrNothing core.Switch
	// isSafe says that package durable has defined it.
	isSafe bool
	source any
}

type settings struct {
	use use
	defineSettings

	deadline     time.Time
	retry        Retry
	isOptional   bool
	compensation *Compensation
	compensate   *codeCompensation
	idempotency  *idempotency
	service      string
	isPivot      bool
	usesBarrier  bool
	usesKey      bool
	isReadOnly   bool

	method       string
	encoding     string
	refusedBy    []json.RawMessage
	unlisted     *assent.UnlistedErrors
	outcome      *assent.OutcomeField
	trustAnyPage bool

	receipt core.Switch
	// rules are the client's for a start, and otherwise those of the running workflow.
	rules core.Rules

	gid string
	// callback is a URL, or the address of a queue.
	callback string
	labels   map[string]string
	signalID string

	concurrencyKey  string
	refuseIfHeld    bool
	isGIDRemembered bool
}

func settingsOf(u use, options []Option) (*settings, error) {
	s := &settings{use: u}
	for _, o := range options {
		if o == nil {
			continue
		}
		if err := o.apply(s); err != nil {
			return s, err
		}
	}
	return s, nil
}

type option struct {
	name string
	uses use
	set  func(*settings) error
}

func (o option) apply(s *settings) error {
	if s.use&o.uses == 0 {
		return fmt.Errorf("the option %s does not apply here", o.name)
	}
	if err := o.set(s); err != nil {
		return fmt.Errorf("the option %s %w", o.name, err)
	}
	return nil
}

// plainOption is one that has no invalid value.
func plainOption(name string, uses use, set func(*settings)) Option {
	return option{name, uses, func(s *settings) error {
		set(s)
		return nil
	}}
}

// require returns nil if the condition holds.
func require(condition bool, otherwise string) error {
	if condition {
		return nil
	}
	return errors.New(otherwise)
}

// Timeout bounds one attempt of a step (default: 5 minutes for code, the client's for a call), a wait, or a
// whole workflow, which is then rolled back. Waits and workflows have no default. A wait with a timeout of zero or
// less times out at once.
func Timeout(d time.Duration) Option {
	return option{"Timeout", forDefine | forStep | forCall | forWait, func(s *settings) error {
		s.timeout = d
		if s.use == forWait {
			s.timeout = max(d, time.Millisecond)
		}
		return require(s.timeout >= time.Millisecond, "must be at least 1 ms, and a number without a unit counts nanoseconds")
	}}
}

// Deadline ends a wait at a time.
func Deadline(t time.Time) Option {
	return option{"Deadline", forWait, func(s *settings) error {
		s.deadline = t
		return require(!t.IsZero(), "has the zero time")
	}}
}

// RetryInterval is the first backoff of callbacks and of the cluster's compensations, in whole seconds.
func RetryInterval(d time.Duration) Option {
	return option{"RetryInterval", forDefine, func(s *settings) error {
		s.retryInterval = d
		return require(d >= time.Millisecond, "must be at least 1 ms, and a number without a unit counts nanoseconds")
	}}
}

// ChangedSteps lists the steps that a deploy has changed, removed or inserted on purpose. They do not stop
// older workflows. Their results must still fit their types.
func ChangedSteps(names ...string) Option {
	return plainOption("ChangedSteps", forDefine, func(s *settings) { s.changedSteps = append(s.changedSteps, names...) })
}

// StrictPatches keeps code from running a workflow that has taken a patch which the code lacks, as an earlier version
// does during a rolling deploy. The workflow gets stuck instead, also in a rollback. It must be in the earlier version
// already. To remove a patch from running workflows, list "patch:" and its id in [ChangedSteps].
func StrictPatches() Option {
	return plainOption("StrictPatches", forDefine, func(s *settings) { s.strictPatches = core.On })
}

// LenientPatches turns [StrictPatches] off under the defaults of 1.0.
func LenientPatches() Option {
	return plainOption("LenientPatches", forDefine, func(s *settings) { s.strictPatches = core.Off })
}

// Header adds a header to a call, or to every call, compensation and callback of a workflow. Those of a
// workflow, and of a call with [Idempotency], are stored. So put secrets into the client's credentials.
func Header(name, value string) Option {
	return option{"Header", forDefine | forCall, func(s *settings) error {
		if s.header == nil {
			s.header = map[string]string{}
		}
		s.header[http.CanonicalHeaderKey(name)] = value
		return require(name != "", "has no name")
	}}
}

// Retry is the exponential backoff for attempts without a result. A refusal is never retried.
type Retry struct {
	// MaxAttempts rolls the workflow back when it is reached, unless the step is [Optional]. Default: unlimited.
	MaxAttempts int
	// InitialInterval defaults to 1 second.
	InitialInterval time.Duration
	// BackoffCoefficient defaults to 2.
	BackoffCoefficient float64
	// MaxInterval defaults to 5 minutes, or to InitialInterval if that is longer.
	MaxInterval time.Duration
}

func (r Retry) apply(s *settings) error {
	return option{"Retry", forStep | forCall, func(s *settings) error {
		s.retry = r
		grows := r.BackoffCoefficient == 0 || r.BackoffCoefficient >= 1
		return require(grows && r.MaxAttempts >= 0 && r.InitialInterval >= 0 && r.MaxInterval >= 0,
			"has a negative value, or a BackoffCoefficient below 1")
	}}.apply(s)
}

// Optional lets the workflow go on. A step that has used up Retry.MaxAttempts returns an [*ExhaustedError],
// and is compensated alone. A child returns its [*FailedError] even if steps of it stand.
func Optional() Option {
	return plainOption("Optional", forStep|forCall|forChild, func(s *settings) { s.isOptional = true })
}

// A Compensation is a call that undoes a step. The cluster makes it in a rollback, even while the program is
// down. All fields but URL and Payload need a [Call] with [Idempotency].
type Compensation struct {
	// URL may have {name} for the input of that name, which is then no field of the payload.
	URL string
	// Payload defaults to the step's.
	Payload any
	// Method defaults to POST.
	Method string
	// Encoding is "json" or "form". It defaults to the step's.
	Encoding string
	// Inputs adds fields to the payload, by JSON Pointers into the action's response: {"charge": "/id"}.
	Inputs map[string]string
	// Outcome repeats the compensation until the field has a value of Success.
	Outcome *assent.OutcomeField
	// AlreadyUndone lists the errors that count as its success.
	AlreadyUndone []assent.Refusal
	// UndoneIf asks whether it has anything to undo, after it was rejected.
	UndoneIf *assent.UndoneIf
}

func (c Compensation) apply(s *settings) error {
	return option{"Compensation", forStep | forCall, func(s *settings) error {
		err := require(s.compensation == nil, "is given twice")
		s.compensation = &c
		return err
	}}.apply(s)
}

// Compensate undoes a step in code. It is retried until it succeeds. It also runs for a step that was
// refused or never began, so it needs a barrier, unless the step has an [Idempotency] key.
//
// It may run after the function has returned, when named results are overwritten and deferred calls have run.
// So take the step's result from [CompensateResult].
func Compensate(code func(context.Context) error) Option {
	return compensateOption(compensationOf(code), code != nil)
}

// CompensateResult is [Compensate] with the step's result. That is nil if none is on record, although the
// step may have taken effect.
func CompensateResult[T any](code func(ctx context.Context, result *T) error) Option {
	run := func(ctx context.Context, data *string) error {
		if data == nil {
			return code(ctx, nil)
		}
		result, err := decode[T](*data)
		if err = excuse(err, true, true); err != nil {
			return usagef("the step's result does not fit its type: %v", err)
		}
		return code(ctx, &result)
	}
	return compensateOption(&codeCompensation{run: run, source: code, result: reflect.TypeFor[T]()}, code != nil)
}

func compensationOf(code func(context.Context) error) *codeCompensation {
	return &codeCompensation{run: func(ctx context.Context, _ *string) error { return code(ctx) }, source: code}
}

func compensateOption(c *codeCompensation, hasCode bool) Option {
	return option{"Compensate", forStep, func(s *settings) error {
		err := require(hasCode && s.compensate == nil, "is nil, or is given twice")
		s.compensate = c
		return err
	}}
}

// Idempotency is for a service with idempotency keys and no barrier, such as a payment provider. The action
// and its compensation each get a key. A rollback finds out the action's outcome first, and compensates only
// a success. Code gets its key from [IdempotencyKey].
type Idempotency struct {
	// Lifetime is how long the provider keeps a key. Past that, an unknown outcome is not repeated. Default: 1 day.
	Lifetime time.Duration
	// Header is for a call. Default: Idempotency-Key.
	Header string
	// LookupURL is for a call. A rollback asks there by GET, instead of repeating an action of unknown outcome.
	// {idempotency_key} stands for the action's key.
	LookupURL string
	// LookupRule says how its response is read. Nil has the defaults.
	LookupRule *assent.LookupRule
	// LookupSettleTime is how long after the rollback began "not found" counts. Default: 5 minutes.
	LookupSettleTime time.Duration
	// UnlistedErrors is for a call. It lets errors that no refusal lists refuse a first attempt.
	UnlistedErrors *assent.UnlistedErrors
}

func (i Idempotency) apply(s *settings) error {
	return option{"Idempotency", forStep | forCall, func(s *settings) error {
		s.idempotency = &idempotency{Header: i.Header, LifetimeMs: core.RoundUp(i.Lifetime, time.Millisecond)}
		s.unlisted = i.UnlistedErrors
		if i.LookupURL != "" || i.LookupSettleTime != 0 || i.LookupRule != nil {
			s.idempotency.Lookup = &lookup{URL: i.LookupURL, SettleMs: core.RoundUp(i.LookupSettleTime, time.Millisecond), LookupRule: i.LookupRule}
		}
		return require(i.Lifetime >= 0 && i.LookupSettleTime >= 0, "has a negative duration")
	}}.apply(s)
}

// Service names the URL that a step's code calls, such as https://api.stripe.com. That target is blamed for
// its errors, and its pauses and limits hold the step.
func Service(url string) Option {
	return option{"Service", forStep, func(s *settings) error {
		s.service = url
		// It is stored and shown, so it has no place for a secret.
		parsed, err := parseHTTP(url)
		return require(err == nil && parsed.User == nil && parsed.RawQuery == "", "must be an HTTP URL without credentials, query or fragment")
	}}
}

// Method is POST, PUT, PATCH or DELETE.
func Method(method string) Option {
	return option{"Method", forCall, func(s *settings) error {
		s.method = method
		return require(slices.Contains([]string{"POST", "PUT", "PATCH", "DELETE"}, method), "must be POST, PUT, PATCH or DELETE")
	}}
}

// Form sends the payload as application/x-www-form-urlencoded. It needs [Idempotency].
func Form() Option {
	return plainOption("Form", forCall, func(s *settings) { s.encoding = "form" })
}

// RefusedBy lists statuses that refuse a call, besides 409. With [Idempotency], 409 means that the key is in
// use, and only these refuse. 400, 403, 404, 405, 410, 412, 421 and 422 can also answer the repeat of a
// success, so they then refuse only a first attempt.
func RefusedBy(statuses ...int) Option {
	return option{"RefusedBy", forCall, func(s *settings) error {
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
func Refusals(refusals ...assent.Refusal) Option {
	return option{"Refusals", forCall, func(s *settings) error {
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
func Outcome(field assent.OutcomeField) Option {
	return plainOption("Outcome", forCall, func(s *settings) { s.outcome = &field })
}

// TrustAnyPage lets an HTML page, or any response behind a redirect, decide a call. It may be a login page.
func TrustAnyPage() Option {
	return plainOption("TrustAnyPage", forCall, func(s *settings) { s.trustAnyPage = true })
}

// RequireReceipt makes a success or a refusal of a call, and of a compensation or a cleanup that is a call, count only
// with the receipt that Assent's handlers send. A 200 from an error handler or a login page is then retried. It needs
// cluster version 18.
func RequireReceipt() Option {
	return plainOption("RequireReceipt", forCall|forStep|forCleanup, func(s *settings) { s.receipt = core.On })
}

// WithoutReceipt turns [RequireReceipt] off under the defaults of 1.0, for a service that uses no SDK of Assent.
func WithoutReceipt() Option {
	return plainOption("WithoutReceipt", forCall|forStep|forCleanup, func(s *settings) { s.receipt = core.Off })
}

// GID is the id of a child. By default it is made of the parent's gid and the step's name.
func GID(gid string) Option {
	return option{"GID", forChild, func(s *settings) error {
		s.gid = gid
		return require(checkGID(gid) == nil, "must be UTF-8 text without line breaks or semicolons")
	}}
}

// Queue names the queue of the workers that run a workflow. A child defaults to its parent's queue or callback.
// It needs cluster version 19.
func Queue(name string) Option {
	return option{"Queue", forStart | forChild, func(s *settings) error {
		return cmp.Or(core.CheckQueueName(name), s.setCallback(core.QueueAddress(name)))
	}}
}

// Callback is the URL of the workers that run a workflow, if they poll no [Queue].
func Callback(url string) Option {
	return option{"Callback", forStart | forChild, func(s *settings) error {
		_, err := parseHTTP(url)
		return cmp.Or(require(err == nil, "must be an HTTP URL"), s.setCallback(url))
	}}
}

func (s *settings) setCallback(address string) error {
	isMixed := s.callback != "" && core.IsQueue(s.callback) != core.IsQueue(address)
	s.callback = address
	return require(!isMixed, "is one too many: a workflow has a Queue or a Callback, but not both")
}

// Labels lets operators search for a workflow.
func Labels(labels map[string]string) Option {
	return plainOption("Labels", forStart|forChild, func(s *settings) { s.labels = maps.Clone(labels) })
}

// SignalID makes a repeatable signal arrive only once, however often it is sent. Use a webhook's event id.
func SignalID(id string) Option {
	return option{"SignalID", forSend, func(s *settings) error {
		s.signalID = id
		return require(id != "", "is empty")
	}}
}

// ConcurrencyKey, such as "account:42", makes the workflows, sagas and messages that share it run one at a time, in
// the order of their acceptance. A child runs under the key of its root.
func ConcurrencyKey(key string) Option {
	return option{"ConcurrencyKey", forStart, func(s *settings) error {
		s.concurrencyKey = key
		return require(key != "" && utf8.ValidString(key), "is empty or not UTF-8")
	}}
}

// RefuseIfHeld makes Start return [assent.ErrKeyHeld] instead of waiting for the [ConcurrencyKey].
func RefuseIfHeld() Option {
	return plainOption("RefuseIfHeld", forStart, func(s *settings) { s.refuseIfHeld = true })
}
