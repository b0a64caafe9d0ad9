package durable

// Turns the arguments of steps into their events, and into the work that the program does for them.

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"assent.example/assent"
	"assent.example/assent/internal/core"
)

const (
	codeTimeout    = 5 * time.Minute
	stepTimeoutMax = 7 * 24 * time.Hour
)

var (
	errNoCode               = errors.New("its code is nil")
	errUnproven             = errors.New(core.NeedsProof + ` with the option Outcome(assent.OutcomeField{Path: "/status", Success: []any{"paid"}}). If the response has no such field, give it SuccessAny2xx()`)
	errUnprovenCompensation = errors.New("its compensation: " + core.NeedsProof + " in Compensation.Outcome. If the response has no such field, set Compensation.SuccessAny2xx")
)

// A step is anything that the function takes under a name.
type step struct {
	name  string
	op    string
	begin *event
	// decode is nil if the step has no value.
	decode decoder
	// work is nil for a timer, a wait and a child.
	work       *work
	isOptional bool
	// isItem says that a slice runs this child, and forwards its result even if that is unrecorded.
	isItem bool
	// slot counts the waits for a repeatable signal from 1.
	slot int
	// values has its payloads, which JSON must keep.
	values []any
	// hasOwnResult says that this program writes the result, from the type that it is read into.
	hasOwnResult bool
	// checkStable is set for code.
	checkStable func(text string) error
	// These say why the call, or its compensation, must not be recorded. A call that is already recorded still runs.
	unproven, unprovenCompensation error

	promise     *promise
	isBegun     bool
	isDelivered bool
}

// hasEffect reports whether a commit point and the workflow's end wait for it.
func (s *step) hasEffect() bool { return s.op == opAction || s.op == opChild }

// work has either a call or code.
type work struct {
	call      *core.Call
	keepsBody bool
	// code returns the data to record.
	code       func(context.Context) (string, error)
	compensate *codeCompensation
	// usesKey says that the code has declared that it takes its idempotency key.
	usesKey bool
	// isUndoneByCall says that the cluster compensates this code, without asking whether it has taken effect.
	isUndoneByCall bool
	// source is the user's function, which errors are attributed to.
	source any
	retry  Retry
	// timeout is 0 for the client's.
	timeout time.Duration
}

type codeCompensation struct {
	// run gets the data of the action's result, or nil.
	run    func(ctx context.Context, data *string) error
	source any
}

func (s *settings) checkStep() error {
	switch {
	case s.isOptional && s.retry.MaxAttempts == 0:
		return errors.New("an Optional step needs Retry.MaxAttempts")
	case s.timeout > stepTimeoutMax:
		return errors.New("its Timeout must be at most 7 days")
	}
	return nil
}

func codeStep[T any](e *execution, name string, code func(context.Context) (T, error), source any, watcher core.ValueWatcher, effect effect, options []StepOption) (*step, error) {
	if code == nil {
		return nil, errNoCode
	}
	s, err := stepSettings(e, effect, options)
	if err != nil {
		return nil, err
	}
	begin := &event{Type: "step", Service: s.service, Fingerprint: fingerprintOf("code", s.idempotency != nil, name) + e.def.removed.stamp}
	if key := s.idempotency; key != nil {
		// Only the program can repeat the action, which a rollback must do first.
		if s.compensation != nil {
			return nil, errors.New("the compensation of code with Idempotency must be code too")
		}
		begin.Type, begin.Idempotency = "keyed_step", key
	}
	if s.compensate != nil {
		begin.Compensation = &request{Idempotency: s.idempotency}
	} else if begin.Compensation, err = s.compensation.request("{}", nil); err != nil {
		return nil, err
	}
	if s.receipt == core.On && s.compensation == nil {
		return nil, errors.New("RequireReceipt is for a call, and neither the step nor its compensation is one")
	}
	s.markReceipts(begin)
	if s.compensation != nil {
		begin.TimeoutMs = e.callTimeoutMs(s)
	}
	run := func(ctx context.Context) (string, error) {
		value, err := code(ctx)
		if err != nil {
			return "", err
		}
		watcher.See("the result of step", name, value)
		return recordOfValue(value), nil
	}
	return &step{
		op: opAction, begin: begin, decode: decoderOf[T](), isOptional: s.isOptional,
		values: []any{s.compensation.payload()}, hasOwnResult: true, checkStable: checkStable[T],
		work: &work{code: run, source: source, compensate: s.compensate, usesKey: s.usesKey || s.idempotency != nil, isUndoneByCall: s.compensation != nil, retry: s.retry, timeout: cmp.Or(s.timeout, codeTimeout)},
	}, s.markEffect(begin, "")
}

// placeholderAsKey repeats a check of the cluster, which does not see the payload of a call without a key.
var placeholderAsKey = regexp.MustCompile(`(?i)(?:key|id|token|nonce|ref|reference|number|no)"\s*:\s*"[^"]*\{idempotency_key\}`)

func callStep[T any](e *execution, target string, payload any, effect effect, options []CallOption) (*step, error) {
	s, err := stepSettings(e, effect, options)
	if err == nil {
		err = s.checkCall()
	}
	if err != nil {
		return nil, err
	}
	parsed, err := parseHTTP(target)
	if err != nil {
		return nil, err
	}
	body, err := bodyOf(payload, "{}")
	if err != nil {
		return nil, err
	}
	var fingerprinted any = json.RawMessage(body)
	if preset, ok := payload.(core.FingerprintedPayload); ok {
		fingerprinted = preset.Fingerprinted
	}
	canonical, err := encodeCanonical(fingerprinted)
	if err != nil {
		return nil, err
	}
	method, hasResult := cmp.Or(s.method, http.MethodPost), !isVoid[T]()
	// Without host and query, which differ between environments and hold credentials.
	content := fmt.Sprintf("%s %s %t %s", method, parsed.EscapedPath(), hasResult, canonical)
	begin := &event{Type: "step", request: request{URL: target}, Fingerprint: fingerprintOf("call", s.idempotency != nil, content)}
	var keyed *request
	if s.idempotency != nil {
		begin.Type, keyed = "keyed_step", &begin.request
		*keyed = request{
			URL: target, Payload: body, Idempotency: s.idempotency, Method: s.method, Encoding: s.encoding,
			Headers: s.header, UnlistedErrors: s.unlisted, Outcome: outcomeRule(s.outcome),
		}
		keyed.RefusedBy, keyed.RefusedBy5xx = core.SplitRefusals(s.refusedBy)
	} else if strings.Contains(body, "{idempotency_key}") && placeholderAsKey.MatchString(body) {
		return nil, errors.New("the payload has {idempotency_key} as a key, but its step has no idempotency, so every call would send that same text")
	}
	if begin.Compensation, err = s.compensation.request(body, keyed); err != nil {
		return nil, err
	}
	s.markReceipts(begin)
	if keyed != nil || s.isPivot || s.compensation != nil {
		begin.TimeoutMs = e.callTimeoutMs(s)
	}
	header := map[string]string{}
	maps.Copy(header, e.def.header)
	maps.Copy(header, s.header)
	call := &core.Call{
		Method: method, URL: target, Header: header, Body: []byte(body), RefusedBy: s.refusedBy, TrustAnyPage: s.trustAnyPage,
		RequireReceipt: begin.RequireReceipt, ReadOnly: s.isReadOnly, NeedsProof: s.needsProof(target),
	}
	undo := s.compensation
	keepsBody := hasResult || (undo != nil && (len(undo.Inputs) > 0 || undo.hasRules()))
	taken := &step{
		op: opAction, begin: begin, decode: bodyDecoderOf[T](), isOptional: s.isOptional, values: []any{payload, s.compensation.payload()},
		work: &work{call: call, keepsBody: keepsBody, retry: s.retry, timeout: s.timeout},
	}
	if keyed != nil && s.outcome == nil && !s.isAny2xx {
		taken.unproven = errUnproven
	}
	if keyed != nil && undo != nil && undo.Outcome == nil && !undo.SuccessAny2xx {
		taken.unprovenCompensation = errUnprovenCompensation
	}
	return taken, s.markEffect(begin, body)
}

// callTimeoutMs bounds the calls that the cluster makes for a step.
func (e *execution) callTimeoutMs(s *settings) int64 {
	return core.RoundUp(min(cmp.Or(s.timeout, e.callTimeout), stepTimeoutMax), time.Millisecond)
}

func (s *settings) checkCall() error {
	isRule := func(refusal json.RawMessage) bool { return refusal[0] == '{' }
	switch {
	case s.idempotency != nil && s.trustAnyPage:
		return errors.New("TrustAnyPage is not for a step with Idempotency")
	case s.idempotency != nil && s.receipt == core.On:
		return errors.New("RequireReceipt is not for a step with Idempotency, because a provider sends no receipt")
	case s.idempotency == nil && (s.encoding != "" || s.outcome != nil || s.isAny2xx || slices.ContainsFunc(s.refusedBy, isRule)):
		return errors.New("the options Form, Outcome, SuccessAny2xx and Refusals need Idempotency")
	case s.outcome != nil && s.isAny2xx, s.compensation != nil && s.compensation.Outcome != nil && s.compensation.SuccessAny2xx:
		return errors.New("a call takes an Outcome or SuccessAny2xx, but not both")
	}
	return nil
}

// parseHTTP does not repeat the URL in its error, because it may hold a secret.
func parseHTTP(text string) (*url.URL, error) {
	parsed, err := url.Parse(text)
	if err != nil || (parsed.Scheme != "http" && parsed.Scheme != "https") || parsed.Host == "" || strings.Contains(text, "#") {
		return nil, errors.New("its URL must be an HTTP URL without a fragment")
	}
	return parsed, nil
}

func bodyOf(payload any, absent string) (string, error) {
	if payload == nil {
		return absent, nil
	}
	if _, isBytes := payload.([]byte); isBytes {
		return "", errors.New("a []byte payload would be sent as base64. Use json.RawMessage")
	}
	body, err := marshal(payload)
	if err != nil {
		return "", fmt.Errorf("its payload is not JSON: %w", err)
	}
	return body, nil
}

func outcomeRule(field *assent.OutcomeField) any {
	if field == nil {
		return nil
	}
	return map[string]assent.OutcomeField{"field": *field}
}

func (c *Compensation) payload() any {
	if c == nil {
		return nil
	}
	return c.Payload
}

func (c *Compensation) hasRules() bool {
	return c.Follow != nil || c.Implied != nil || c.Fallback != nil
}

// request returns nil for a nil compensation. keyed is the action, if that has an idempotency key.
func (c *Compensation) request(stepBody string, keyed *request) (*request, error) {
	if c == nil {
		return nil, nil
	}
	if c.URL == "" {
		return nil, errors.New("its compensation has no URL")
	}
	payload, err := bodyOf(c.Payload, stepBody)
	if err != nil {
		return nil, fmt.Errorf("its compensation: %w", err)
	}
	if keyed == nil {
		if c.Method != "" || c.Encoding != "" || c.Inputs != nil || c.Outcome != nil || c.SuccessAny2xx || c.AlreadyUndone != nil || c.UndoneIf != nil || c.hasRules() {
			return nil, errors.New("all fields of a Compensation but URL and Payload need a call with Idempotency")
		}
		return &request{URL: c.URL, Payload: payload}, nil
	}
	key := *keyed.Idempotency
	key.Lookup, key.Follow, key.AlreadyUndone = nil, nil, slices.Clone(c.AlreadyUndone)
	key.Compensation = assent.CompensationRules{Follow: c.Follow, Implied: c.Implied, Fallback: c.Fallback}
	return &request{
		URL: c.URL, Payload: payload, Idempotency: &key, Method: c.Method, Encoding: cmp.Or(c.Encoding, keyed.Encoding),
		Inputs: maps.Clone(c.Inputs), Outcome: outcomeRule(c.Outcome), Headers: keyed.Headers, UndoneIf: c.UndoneIf,
	}, nil
}

func codeCleanup(code func(context.Context) error) (*step, error) {
	if code == nil {
		return nil, errNoCode
	}
	return &step{
		op: opCleanup, begin: &event{Type: opCleanup, Compensation: &request{}},
		work: &work{compensate: compensationOf(code), timeout: codeTimeout},
	}, nil
}

func callCleanup(e *execution, target string, payload any, options []CleanupOption) (*step, error) {
	s, err := applyAll(&settings{withoutReceipts: e.withoutReceipts}, options)
	call, problem := (&Compensation{URL: target, Payload: payload}).request("{}", nil)
	begin := &event{Type: opCleanup, Compensation: call}
	s.markReceipts(begin)
	return &step{op: opCleanup, begin: begin, values: []any{payload}}, cmp.Or(err, problem)
}

// markerStep records a patch as a step that does nothing, and that the function does not wait for.
func markerStep(id string) *step {
	name := markerPrefix + id
	return &step{
		name: name, op: opAction, begin: &event{Type: "step", Name: name, Fingerprint: patchFingerprint},
		work:    &work{code: func(context.Context) (string, error) { return "", nil }, timeout: codeTimeout},
		promise: &promise{isSeen: true},
	}
}
