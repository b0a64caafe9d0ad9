package durable

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"assent.example/assent"
	"assent.example/assent/internal/core"
	"assent.example/assent/internal/exchange"
)

const (
	refusalBytesMax = 4096
	detailBytesMax  = 1024
	receiptBytesMax = 64
	// The longest response in which the cluster looks for the id of a payment.
	followedBytesMax = 64 << 10
	backoffJitter    = 0.1
	// The longest backoff that the protocol allows.
	backoffMax = 3650 * 24 * time.Hour

	keyExpired = "was not sent, because its idempotency key has expired by this worker's clock"
	otherRoute = "was not sent, because its idempotency key is on record with another method, origin or path than the code has. Deploy the earlier code, or list the step in ChangedSteps to retry the recorded call"
)

// An attempt runs a step once, or its compensation in code.
type attempt struct {
	def    *definition
	step   *step
	op     string
	branch core.Branch
	// open is the cluster's entry for the step when the attempt began.
	open openStep
	key  *handedKey
	// result is for a compensation: the data of the action's result, or nil.
	result    *string
	isInDoubt bool
	// waited is the time since the run asked for the response that has the key.
	waited time.Duration
	strays *strays
	// stepContext is the hook of the worker, or nil.
	stepContext func(context.Context) context.Context
}

type attemptKey struct{}

// Attempt returns the number of the attempt of a step or its compensation, from 1. It is 0 outside a step.
func Attempt(ctx context.Context) int {
	if a, ok := ctx.Value(attemptKey{}).(*attempt); ok {
		return a.open.Attempts + 1
	}
	return 0
}

type outcome struct {
	core.Response
	// data is the record of a success.
	data string
	trace
}

func (o outcome) delivery() string {
	switch {
	case o.Indirect:
		return "indirect"
	case o.NotSent:
		return "unsent"
	}
	return "sent"
}

func errorKind(err error) string {
	if errors.Is(err, ErrNondeterminism) {
		return "nondeterminism"
	}
	return "exception"
}

// run returns the event that ends the attempt. It does not wait for code that outlasts its timeout.
func (a *attempt) run(ctx context.Context, conn core.Conn) *event {
	started := time.Now()
	if reason := a.whyNotSent(); reason != "" {
		return a.eventOf(outcome{Response: core.Response{Detail: reason, NotSent: true}}, 0)
	}
	timeout := cmp.Or(a.step.work.timeout, conn.CallTimeout())
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	timedOut := outcome{Response: core.Response{Detail: fmt.Sprintf("did not answer within %d ms", timeout.Milliseconds()), ErrorKind: "timeout"}}
	if a.op == opAction && a.step.work.call != nil {
		end := a.call(ctx, conn)
		if end.Verdict == core.Unknown && end.Status == 0 && !end.NotSent && errors.Is(ctx.Err(), context.DeadlineExceeded) {
			end = timedOut
		}
		return a.eventOf(end, time.Since(started))
	}
	ended := make(chan outcome, 1)
	go a.runCode(ctx, ended)
	// A cancelled step is still awaited, so that its compensation does not overtake it.
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	end := timedOut
	select {
	case own := <-ended:
		// Code that takes its context's error for a refusal may have taken effect.
		if own.Verdict != core.Success && context.Cause(ctx) == errLeaseEnded {
			end.Detail = "was cancelled, because " + errLeaseEnded.Error()
		} else if own.Verdict == core.Success || time.Since(started) < timeout {
			end = own
		}
	case <-timer.C:
	}
	return a.eventOf(end, time.Since(started))
}

func (a *attempt) eventOf(end outcome, took time.Duration) *event {
	name, receipt := a.step.name, truncate(end.Receipt, receiptBytesMax)
	// The cluster learns from a call's receipt that its route sends receipts. The empty one of code is worth its record
	// only if a compensation, a poll or a pivot's repeat can follow.
	if receipt == core.EmptyReceipt && a.step.work.call == nil && a.step.begin.Compensation == nil && !a.step.isPivot() && end.Verdict != core.Ongoing {
		receipt = ""
	}
	switch {
	case end.Verdict == core.Success && a.op == opRollback:
		return &event{Type: "compensated", Name: name, Receipt: receipt}
	case end.Verdict == core.Success:
		return &event{Type: "result", Name: name, Status: statusSucceed, Data: end.data, Receipt: receipt}
	case end.Verdict == core.Failure:
		body := truncate(strings.TrimSpace(end.Body), refusalBytesMax)
		return &event{Type: "result", Name: name, Status: statusFailed, Data: stepFailure{Status: end.Status, Body: &body}.String(), Receipt: receipt}
	}
	word, detail, kind, delivery := "unknown", end.Detail, cmp.Or(end.ErrorKind, "other"), end.delivery()
	if end.Verdict == core.Ongoing {
		word, detail, kind, delivery = "ongoing", end.Body, "", ""
	}
	var response string
	if end.Verdict == core.Ongoing && a.isFollowed() && len(end.Body) <= followedBytesMax {
		response = end.Body
	}
	return &event{
		Type: "attempt", Name: name, Op: a.op, request: request{Outcome: word}, trace: end.trace, Receipt: receipt,
		Detail:     truncate(detail, detailBytesMax),
		DurationMs: took.Milliseconds(),
		RetryInMs:  max(1, a.backoff().Milliseconds(), end.RetryAfter.Milliseconds()),
		NotSent:    (a.key != nil || a.step.isPivot()) && end.NotSent,
		ErrorKind:  kind,
		Delivery:   delivery,
		Response:   response,
	}
}

func (a *attempt) isFollowed() bool { return a.key != nil && a.key.Follows }

func (a *attempt) runCode(ctx context.Context, ended chan<- outcome) {
	w := a.step.work
	source := w.source
	var end *outcome
	endWatch := a.strays.watch()
	defer func() {
		if end == nil {
			err := panicError(recover())
			err = cmp.Or(endWatch(), err)
			end = &outcome{Response: core.Response{Detail: errorDetail(err), ErrorKind: errorKind(err)}, trace: traceOf(err, nil)}
		}
		ended <- *end
	}()
	ctx = context.WithValue(core.WithBranch(ctx, &a.branch), attemptKey{}, a)
	core.ScopeFrom(ctx).Watch()
	own := ctx
	if a.stepContext != nil {
		if own = a.stepContext(ctx); core.ScopeFrom(own) != core.ScopeFrom(ctx) {
			panic("StepContext must return a context that is derived from its argument")
		}
	}
	var data string
	var err error
	if a.op == opAction {
		data, err = w.code(own)
	} else {
		source = w.compensate.source
		err = w.compensate.run(own, a.result)
	}
	// Fail the attempt if a goroutine has misused the flow (strays.go). Once a result is recorded, a replay skips the
	// code, and the work that the SDK has blocked would never be done.
	if stray := endWatch(); stray != nil {
		err = stray
	}
	err = checkedError(err)
	if misuse := core.ScopeFrom(ctx).End(); misuse != nil && err == nil {
		err = usagef("%v", misuse)
	}
	// A read-only step has no effect, so its refusal counts even if other errors are joined with it.
	if a.step.begin.ReadOnly && isMixedRefusal(err) {
		err = assent.Fail("%w", err)
	}
	err = core.ScopeFrom(ctx).Settle(err)
	if err == nil {
		err = a.checkDoubt()
	}
	switch {
	case err == nil:
		end = &outcome{Response: core.Response{Verdict: core.Success}, data: data}
	// A compensation must succeed, so it is retried after a refusal too.
	case a.op == opAction && assent.IsFailure(err) && !isMisuse(err):
		end = &outcome{Response: core.Response{Verdict: core.Failure, Body: err.Error()}}
	case errors.Is(err, assent.ErrOngoing):
		end = &outcome{Response: core.Response{Verdict: core.Ongoing, Body: err.Error()}}
	case a.op == opAction && isMixedRefusal(err):
		end = &outcome{Response: core.Response{Detail: errorDetail(fmt.Errorf("%s%w", core.MixedRefusal, err)), ErrorKind: errorKind(err)}, trace: traceOf(err, source)}
	default:
		end = &outcome{Response: core.Response{Detail: errorDetail(err), ErrorKind: errorKind(err)}, trace: traceOf(err, source)}
	}
	end.Receipt = core.ScopeFrom(ctx).Receipt()
}

func (a *attempt) call(ctx context.Context, conn core.Conn) outcome {
	call := *a.step.work.call
	if a.key != nil && a.key.Request != nil {
		call = a.recordedCall()
	}
	call.Branch, call.BarrierHints, call.Pivot = a.branch, a.open.BarrierHints, a.open.Pivot || a.step.isPivot()
	call.RequireReceipt = call.RequireReceipt || call.NeedsProof && !a.hasTellingType()
	end := outcome{Response: conn.Call(ctx, call)}
	if end.Verdict == core.Success && (a.step.work.keepsBody || a.isFollowed()) {
		end.data = recordOfBody(end.Body)
		if err := a.misfitOf(call, end); err != nil {
			kind := "no_receipt"
			if call.Provider || call.ReadOnly {
				kind = "bad_answer"
			}
			detail := fmt.Sprintf("answered %d with a body that does not fit its type (%v): %s", end.Status, err, strings.TrimSpace(end.Body))
			return outcome{Response: core.Response{Detail: detail, ErrorKind: kind, RetryAfter: end.RetryAfter, Receipt: end.Receipt}}
		}
	}
	return end
}

// hasTellingType reports whether the result's type rejects an empty object, and so a gateway's body.
func (a *attempt) hasTellingType() bool {
	if !a.step.work.keepsBody {
		return false
	}
	_, err := a.step.decode("{}")
	return err != nil
}

// misfitOf says why a 2xx does not count. Without a receipt or a field to check, only the result's type tells a
// service's success from the 200 of its gateway. A read and a call with a key are retried. Any other is parked,
// because the type may be what is wrong, and each retry would then repeat the effect.
func (a *attempt) misfitOf(sent core.Call, end outcome) error {
	isProven := sent.Field != nil || !sent.Provider && !sent.ReadOnly && core.IsReceipt(end.Receipt)
	if isProven || strings.HasPrefix(end.data, unrecordedPrefix) {
		return nil
	}
	_, err := a.step.decode(end.data)
	return err
}

// fixedHeaders decide how a provider reads a request, so a repeat has the recorded ones, or none.
var fixedHeaders = map[string]bool{"Content-Type": true, "Stripe-Version": true, "Square-Version": true}

// recordedCall takes only the headers from today's code, as credentials rotate, unless they are meant for
// another origin.
func (a *attempt) recordedCall() core.Call {
	recorded, current := a.key.Request, a.step.work.call
	header := map[string]string{}
	for name, value := range recorded.Headers {
		header[http.CanonicalHeaderKey(name)] = value
	}
	if routeOf(recorded.URL).origin == routeOf(current.URL).origin {
		for name, value := range current.Header {
			if !fixedHeaders[name] && !strings.EqualFold(name, a.key.Header) {
				header[name] = value
			}
		}
	}
	var firstOnly []int
	for _, refusal := range current.RefusedBy {
		if status, _ := strconv.Atoi(string(refusal)); core.RefusesOnlyFirst(status) && a.key.Unlisted == nil {
			firstOnly = append(firstOnly, status)
		}
	}
	return core.Call{
		Method: recorded.Method, URL: recorded.URL, Header: header, Body: []byte(recorded.Body),
		Provider: true, RefusedBy: a.key.RefusedBy, UnlistedErrors: a.key.Unlisted, FirstOnly: firstOnly, Field: a.key.Outcome.Field,
	}
}

// whyNotSent is empty if the attempt may be made.
func (a *attempt) whyNotSent() string {
	call := a.step.work.call
	switch {
	case a.key == nil:
		return ""
	case a.waited >= milliseconds(a.key.ExpiresInMs):
		return keyExpired
	case a.key.Request == nil || call == nil || a.def.isWaived(a.step.name):
		return ""
	// Any client of the cluster can write a record, but only the code decides where this program's credentials go.
	case a.key.Request.Method != call.Method || routeOf(a.key.Request.URL) != routeOf(call.URL):
		return otherRoute
	}
	return ""
}

// A route is a URL without its query.
type route struct{ origin, path string }

func routeOf(text string) route {
	parsed, err := url.Parse(text)
	if err != nil {
		return route{origin: text}
	}
	return route{exchange.Origin(parsed), cmp.Or(parsed.EscapedPath(), "/")}
}

// backoff has a hash as its jitter, so that a test repeats exactly.
func (a *attempt) backoff() time.Duration {
	retry := a.step.work.retry
	initial := cmp.Or(retry.InitialInterval, time.Second)
	limit := min(backoffMax, cmp.Or(retry.MaxInterval, max(initial, 5*time.Minute)))
	full := min(float64(limit), float64(initial)*math.Pow(cmp.Or(retry.BackoffCoefficient, 2), float64(a.open.Attempts)))
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %s %d", a.branch.GID, a.step.name, a.open.Attempts+1))
	return time.Duration(full * (1 - backoffJitter*float64(binary.BigEndian.Uint16(sum[:]))/0xffff))
}
