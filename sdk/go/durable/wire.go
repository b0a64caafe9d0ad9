package durable

// The requests of workflows, and their responses (docs/workflow-protocol.md).

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"

	"assent.example/assent"
	"assent.example/assent/internal/core"
)

// The statuses of a workflow, of which a row has prepared, succeed and failed.
const (
	statusPrepared = "prepared"
	statusAborting = "aborting"
	statusSucceed  = "succeed"
	statusFailed   = "failed"
)

// The ops of rows, and of attempts. A cleanup has no row.
const (
	opAction   = "action"
	opRollback = "rollback"
	opChild    = "child"
	opSleep    = "sleep"
	opWait     = "wait"
	opSignal   = "signal"
	opResult   = "result"
	opCleanup  = "cleanup"
)

// An event has the fields of its Type. The cluster reads an absent field as zero.
type event struct {
	Type string `json:"type"`
	Name string `json:"name,omitempty"`

	request
	Fingerprint  string        `json:"fingerprint,omitempty"`
	Compensation *request      `json:"compensation,omitempty"`
	Service      string        `json:"service,omitempty"`
	Start        *startRequest `json:"start,omitempty"`
	Concurrency  int           `json:"concurrency,omitempty"`
	DurationMs   int64         `json:"duration_ms,omitempty"`
	UntilMs      *int64        `json:"until_ms,omitempty"`
	Barrier      bool          `json:"barrier,omitempty"`
	ReadOnly     bool          `json:"read_only,omitempty"`
	// TimeoutMs is for the cluster's own calls for the step.
	TimeoutMs    int64 `json:"timeout_ms,omitempty"`
	KnowsEffects bool  `json:"knows_effects,omitempty"`
	// Slices is set in the first slice of a fan-out, so that the cluster rejects one that its journal cannot hold.
	Slices int `json:"slices,omitempty"`
	// RequireReceipt is for the cluster's own calls of a compensation or a pivot.
	RequireReceipt bool `json:"require_receipt,omitempty"`

	Status  string `json:"status,omitempty"`
	Data    string `json:"data,omitempty"`
	NowMs   int64  `json:"now_ms,omitempty"`
	Receipt string `json:"receipt,omitempty"`

	Op        string `json:"op,omitempty"`
	Detail    string `json:"detail,omitempty"`
	RetryInMs int64  `json:"retry_in_ms,omitempty"`
	NotSent   bool   `json:"not_sent,omitempty"`
	ErrorKind string `json:"error_kind,omitempty"`
	Delivery  string `json:"delivery,omitempty"`
	// Response is the whole body, which names a pending payment.
	Response string `json:"response,omitempty"`
	trace

	// AllOrNothing is for the next generation.
	AllOrNothing *bool `json:"all_or_nothing,omitempty"`

	Steps     []string `json:"steps,omitempty"`
	Result    string   `json:"result,omitempty"`
	Input     string   `json:"input,omitempty"`
	Reason    string   `json:"reason,omitempty"`
	Retries   []string `json:"retries,omitempty"`
	Force     bool     `json:"force,omitempty"`
	Unchecked bool     `json:"unchecked,omitempty"`
}

func (e *event) isResult() bool { return e.Type == "result" || e.Type == "timed_result" }

// A request describes a step or a compensation. Without a URL it is code. All but URL and Payload need
// Idempotency.
type request struct {
	URL         string            `json:"url,omitempty"`
	Payload     string            `json:"payload,omitempty"`
	Idempotency *idempotency      `json:"idempotency,omitempty"`
	Method      string            `json:"method,omitempty"`
	Encoding    string            `json:"encoding,omitempty"`
	Headers     map[string]string `json:"headers,omitempty"`
	Inputs      map[string]string `json:"inputs,omitempty"`
	RefusedBy   []json.RawMessage `json:"refused_by,omitempty"`
	// Outcome is a rule for a provider's response. In an attempt it is a word.
	Outcome any `json:"outcome,omitempty"`

	RefusedBy5xx   string                 `json:"refused_by_5xx,omitempty"`
	UnlistedErrors *assent.UnlistedErrors `json:"unlisted_errors,omitempty"`
	UndoneIf       *assent.UndoneIf       `json:"undone_if,omitempty"`
	// RequiresOwnReceipt is for a compensation whose rule is not that of its event, which hides this field.
	RequiresOwnReceipt *bool `json:"require_receipt,omitempty"`
}

type idempotency struct {
	Header        string           `json:"header,omitempty"`
	LifetimeMs    int64            `json:"lifetime_ms,omitempty"`
	Lookup        *lookup          `json:"lookup,omitempty"`
	AlreadyUndone []assent.Refusal `json:"already_undone,omitempty"`
	// Follow is for an action, and Compensation for a compensation.
	Follow       *assent.Follow           `json:"follow,omitempty"`
	Compensation assent.CompensationRules `json:"compensation,omitzero"`
}

type lookup struct {
	URL      string `json:"url"`
	SettleMs int64  `json:"settle_ms,omitempty"`
	*assent.LookupRule
}

type row struct {
	Op     string `json:"op"`
	Name   string `json:"name"`
	Status string `json:"status"`
	Data   string `json:"data"`
	// HasCompensation is nil except for an action that is not committed.
	HasCompensation *bool `json:"has_compensation"`
	Committed       bool  `json:"committed"`
	// AwaitsCommit asks the next commit to list the step, to show that it follows the step's pivot.
	AwaitsCommit bool  `json:"awaits_commit"`
	NowMs        int64 `json:"now_ms"`
	// AcceptedMs is that of a signal.
	AcceptedMs int64 `json:"accepted_ms"`
	// isPassed says that a step is on record after this result, so the function has accepted it.
	isPassed bool
	// position counts the steps before this one.
	position int
}

func (r *row) isMarker() bool          { return r.Data == patchFingerprint }
func (r *row) lacksCompensation() bool { return r.HasCompensation != nil && !*r.HasCompensation }

type openStep struct {
	Name string `json:"name"`
	// BranchID is empty if it is the name.
	BranchID string `json:"branch_id"`
	Attempts int    `json:"attempts"`
	// Excused counts the attempts that were lost with a worker, by no fault of the step.
	Excused   int        `json:"excused"`
	RetryInMs int64      `json:"retry_in_ms"`
	Key       *handedKey `json:"idempotency"`
	// BarrierHints go into the query of a call, or into the branch of code.
	BarrierHints map[string]string `json:"barrier_hints"`
	Pivot        bool              `json:"pivot"`
	// Resolve says that the action must have a result before it is compensated.
	Resolve bool `json:"resolve"`
	// Queued says that it waits for a limit of its target.
	Queued bool `json:"queued"`
	// Exhausted says that an optional step is repeated because its key may have been sent, or that its payment
	// is pending, which uses up no attempts.
	Exhausted bool `json:"exhausted"`
}

type handedKey struct {
	Key string `json:"key"`
	// ExpiresInMs counts from the request that the response belongs to.
	ExpiresInMs int64             `json:"expires_in_ms"`
	Header      string            `json:"header"`
	RefusedBy   []json.RawMessage `json:"refused_by"`
	Unlisted    json.RawMessage   `json:"unlisted_errors"`
	Outcome     struct {
		Field json.RawMessage `json:"field"`
	} `json:"outcome"`
	// Follows says that the cluster follows the payment, so it needs the response.
	Follows bool `json:"follows"`
	// Request is as recorded, so that every attempt is the same. It is nil for code.
	Request *struct {
		URL     string            `json:"url"`
		Method  string            `json:"method"`
		Headers map[string]string `json:"headers"`
		Body    string            `json:"body"`
	} `json:"request"`
}

// A runView is what the holder of the lease is told.
type runView struct {
	ScheduledMs int64 `json:"scheduled_ms"`
	// Defaults and ClusterVersion come with the input.
	Defaults       string `json:"defaults"`
	ClusterVersion int    `json:"cluster_version"`

	// Resumed says that the function whose token came with the request goes on. Journal has only its new rows.
	Resumed bool   `json:"resumed"`
	LeaseMs int64  `json:"lease_ms"`
	Input   string `json:"input"`
	StartMs int64  `json:"start_ms"`
	// AcceptedMs is set if the input has waited before the start.
	AcceptedMs int64 `json:"accepted_ms"`
	// NowMs is the time of a node on which a test has skipped some.
	NowMs        int64          `json:"now_ms"`
	Cleanups     []string       `json:"cleanups"`
	Rows         int            `json:"rows"`
	Journal      []*row         `json:"journal"`
	Open         []openStep     `json:"open"`
	TimerInMs    *int64         `json:"timer_in_ms"`
	LateSignals  []string       `json:"late_signals"`
	Compensation *openStep      `json:"compensation"`
	Stalled      []stalledSlice `json:"stalled"`
	Trace        struct {
		Parent string `json:"traceparent"`
		State  string `json:"tracestate"`
	} `json:"trace"`
}

// A stalledSlice has begun all its items, and waits for a few stragglers.
type stalledSlice struct {
	Name    string `json:"name"`
	Running int    `json:"running"`
}

type failureView struct {
	Kind    string          `json:"kind"`
	Step    string          `json:"step,omitempty"`
	Reason  string          `json:"reason"`
	Outcome string          `json:"outcome"`
	Effects []assent.Effect `json:"effects,omitempty"`
}

type view struct {
	Workflow       string          `json:"workflow"`
	Status         string          `json:"status"`
	Result         string          `json:"result"`
	Reason         string          `json:"reason"`
	Failure        *failureView    `json:"failure"`
	Cancellation   Cancellation    `json:"cancellation"`
	UntakenSignals []UntakenSignal `json:"untaken_signals"`
	// Generation is 0 in the first run.
	Generation int         `json:"generation"`
	Committed  []string    `json:"committed"`
	WaitingFor string      `json:"waiting_for"`
	Error      string      `json:"error"`
	Run        *runView    `json:"run"`
	History    *runView    `json:"history"`
	Resumption *resumption `json:"resumption"`

	Progress  progressView  `json:"progress"`
	Activity  Activity      `json:"activity"`
	Pending   []pendingView `json:"pending"`
	Cancelled bool          `json:"cancelled"`
}

// A progressView has the version 0 if nothing is published.
type progressView struct {
	Data    string `json:"data"`
	Version int64  `json:"version"`
}

func (v *view) isFinal() bool { return v.Status == statusSucceed || v.Status == statusFailed }

type startRequest struct {
	GID           string            `json:"gid,omitempty"`
	TransType     string            `json:"trans_type"`
	Protocol      string            `json:"protocol"`
	CustomData    string            `json:"custom_data"`
	Callback      string            `json:"query_prepared,omitempty"`
	TimeoutToFail int64             `json:"timeout_to_fail,omitempty"`
	RetryInterval int64             `json:"retry_interval,omitempty"`
	BranchHeaders map[string]string `json:"branch_headers,omitempty"`
	Labels        map[string]string `json:"labels,omitempty"`
	AllOrNothing  bool              `json:"all_or_nothing,omitempty"`
	Run           string            `json:"run,omitempty"`
	Events        []*event          `json:"events,omitempty"`
	Signal        *signalFields     `json:"signal,omitempty"`
}

func newStartRequest(def *definition, gid, input string, s *settings) *startRequest {
	headers := core.WithGIDRetention(def.header, def.gidRetention)
	isAllOrNothing := !def.cancelsOnTimeout
	if isAllOrNothing && def.timeout > 0 {
		headers = core.WithTryCancelOnTimeout(headers)
	}
	return &startRequest{
		GID:       gid,
		TransType: "workflow",
		Protocol:  "http",
		// A name needs no escaping.
		CustomData:    fmt.Sprintf(`{"data":"%s","name":"%s"}`, base64.StdEncoding.EncodeToString([]byte(input)), def.name),
		Callback:      s.callback,
		TimeoutToFail: core.RoundUp(def.timeout, time.Second),
		RetryInterval: core.RoundUp(def.retryInterval, time.Second),
		BranchHeaders: headers,
		Labels:        s.labels,
		AllOrNothing:  isAllOrNothing,
	}
}

// newRememberedRequest is for a workflow whose gid does not follow from a parent's.
func newRememberedRequest(def *definition, gid, input string, s *settings) *startRequest {
	r := newStartRequest(def, gid, input, s)
	// A call can be retried for longer than the cluster keeps a finished workflow.
	if def.gidRetention == 0 {
		r.BranchHeaders = core.Remembered(r.BranchHeaders)
	}
	return r
}

// newRootRequest has the mark "defaults", which a child gets from its parent.
func newRootRequest(def *definition, gid, input string, s *settings) *startRequest {
	r := newRememberedRequest(def, gid, input, s)
	r.BranchHeaders = s.origin.AddTo(core.WithConcurrencyKey(core.Marked(r.BranchHeaders), s.concurrencyKey, s.refuseIfHeld))
	return r
}

func milliseconds(ms int64) time.Duration { return time.Duration(ms) * time.Millisecond }

type checkpointRequest struct {
	GID              string    `json:"gid"`
	Run              string    `json:"run"`
	Seq              int       `json:"seq"`
	Known            int       `json:"known"`
	Generation       int       `json:"generation,omitempty"`
	Events           []*event  `json:"events,omitempty"`
	Unread           *[]string `json:"unread,omitempty"`
	Workflow         string    `json:"workflow,omitempty"`
	Callbacks        []string  `json:"callbacks,omitempty"`
	KnowsGenerations bool      `json:"knows_generations,omitempty"`
	KnowsDefaults    string    `json:"knows_defaults,omitempty"`
	Restartable      bool      `json:"restartable,omitempty"`
	Resumes          string    `json:"resumes,omitempty"`
}

type signalFields struct {
	Name string `json:"name"`
	ID   string `json:"id,omitempty"`
	Data string `json:"data"`
}

type signalRequest struct {
	signalFields
	GID              string `json:"gid"`
	Workflow         string `json:"workflow"`
	Run              string `json:"run,omitempty"`
	Resumes          string `json:"resumes,omitempty"`
	KnowsGenerations bool   `json:"knows_generations"`
	KnowsDefaults    string `json:"knows_defaults"`
}

// Each request in flight takes a connection. Requests for a lease have their own bound, because they wait longer for a
// node that hangs, and must not keep a live run from renewing its lease.
const (
	leaseRequestsMax = 32
	checkpointsMax   = 96
)

type wire struct {
	core.Conn
	// Semaphores, which only a worker's wire has.
	leaseRequests, checkpoints chan struct{}
}

func newWorkerWire(client *assent.Client) wire {
	return wire{core.Of(client), make(chan struct{}, leaseRequestsMax), make(chan struct{}, checkpointsMax)}
}

func (w wire) start(ctx context.Context, r *startRequest) (*view, error) {
	v, err := w.send(ctx, core.Request{Route: "startWorkflow", Body: r})
	if errors.Is(err, assent.ErrGIDTaken) || errors.Is(err, assent.ErrRefused) {
		return nil, &classified{assent.ErrGIDTaken, fmt.Sprintf(
			"gid %s belongs to another transaction, or to this workflow with another input. Nothing was started", r.GID)}
	}
	return v, inTermsOfStep(err, r.Events)
}

func (w wire) signalWithStart(ctx context.Context, r *startRequest) error {
	_, err := w.send(ctx, core.Request{Route: "signalWithStartWorkflow", Body: r})
	if errors.Is(err, assent.ErrGIDTaken) {
		return &classified{assent.ErrGIDTaken, fmt.Sprintf("gid %s belongs to another transaction. Nothing was started or signalled", r.GID)}
	}
	return err
}

func (w wire) checkpoint(ctx context.Context, r checkpointRequest, timeout time.Duration) (*view, error) {
	inFlight := w.checkpoints
	if r.Seq == 0 {
		r.KnowsGenerations, r.KnowsDefaults = true, core.Defaults
		inFlight = w.leaseRequests
	}
	if inFlight != nil {
		select {
		case inFlight <- struct{}{}:
			defer func() { <-inFlight }()
		case <-ctx.Done(): // The client reports it.
		}
	}
	v, err := w.send(ctx, core.Request{Route: "checkpointWorkflow", Body: r, AttemptTimeout: timeout})
	return v, inTermsOfStep(err, r.Events)
}

func (w wire) signal(ctx context.Context, r signalRequest) (*view, error) {
	r.KnowsGenerations, r.KnowsDefaults = true, core.Defaults
	return w.send(ctx, core.Request{Route: "signalWorkflow", Body: r})
}

// query adds the parameter flag=true, unless flag is empty. Other parameters may precede the flag.
func (w wire) query(ctx context.Context, gid, flag string) (*view, error) {
	request := core.Request{Route: "queryWorkflow?gid=" + url.QueryEscape(gid)}
	if strings.HasSuffix(flag, "wait") {
		// A retry does not wait: a healthy node could hold it until TotalTimeout is over.
		request.RetryRoute = request.Route
	}
	if flag != "" {
		request.Route += "&" + flag + "=true"
	}
	return w.send(ctx, request)
}

func (w wire) send(ctx context.Context, r core.Request) (*view, error) {
	var v view
	if err := w.Send(ctx, r, &v); err != nil {
		return nil, err
	}
	if v.Status == "" {
		return nil, &classified{assent.ErrOutcomeUnknown, "no workflow in the response to " + r.Route}
	}
	return &v, nil
}

var aboutEvent = regexp.MustCompile(`events\[(\d+)\]`)

// inTermsOfStep names the step that the cluster's error is about.
func inTermsOfStep(err error, events []*event) error {
	if !errors.Is(err, assent.ErrInvalidRequest) {
		return err
	}
	if match := aboutEvent.FindStringSubmatch(err.Error()); match != nil {
		if at, _ := strconv.Atoi(match[1]); at < len(events) && events[at].Name != "" {
			return fmt.Errorf("step %s: %w", events[at].Name, err)
		}
	}
	return err
}
