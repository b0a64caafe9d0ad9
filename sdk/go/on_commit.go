package assent

// The cluster's side of messages and starts on commit. Package barrier has the local transaction.

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"assent.example/assent/internal/core"
)

const (
	// A prepare holds a connection and locks, and a submit delays a caller who needs no answer.
	attemptRequestTimeout = 5 * time.Second
	resubmitTimeout       = 2 * time.Second
)

// A SagaHandle reaches a saga that was started on commit. It is safe for concurrent use.
type SagaHandle struct {
	client     *Client
	gid        string
	awaitStart func(context.Context) error
}

// GID returns the saga's id.
func (h *SagaHandle) GID() string { return h.gid }

// Wait waits for the saga's start and then for its end, and has the results of [Client.RunSaga]. If the saga cannot
// start, because another transaction has taken its gid, the error matches [ErrRefused] and [ErrOutcomeUnknown].
func (h *SagaHandle) Wait(ctx context.Context) error {
	if err := h.awaitStart(ctx); err != nil {
		return err
	}
	return h.client.waitForSaga(ctx, h.gid, nil)
}

func (c conn) SagaHandle(gid, attempt string) any {
	return &SagaHandle{c.Client, gid, c.AwaitStart(gid, attempt)}
}

func (conn) CheckOnCommit(id, checkBack string) error {
	if checkBack == "" || checkBack == NoCall {
		return usagef("an outbox needs the URL of its barrier's CheckBackHandler")
	}
	_, err := wireURL("the check-back", checkBack)
	return errors.Join(checkGID(id), err)
}

func (c conn) PrepareAttempt(ctx context.Context, id, gid, checkBack, databaseID string, origin core.Origin, content any) (core.EndAttempt, error) {
	if msg, isMessage := content.(Msg); isMessage && msg.CheckBack != "" && msg.CheckBack != checkBack {
		return nil, usagef("a message on commit has the check-back of its outbox, so leave Msg.CheckBack empty")
	}
	route, body, err := c.attemptRequest(id, gid, core.CheckBackAddress(checkBack, databaseID), origin, content)
	if err != nil {
		return nil, err
	}
	end := c.prepares.begin()
	err = c.doBriefly(ctx, attemptRequestTimeout, route, body)
	var outage *error
	if failure := err; isOutage(ctx, err) {
		outage = &failure
	}
	if end(outage); err != nil {
		return nil, notPrepared(ctx, id, route, err)
	}
	return func(ctx context.Context, hasCommitted bool) {
		change, request := submit, any(bareMessage(gid))
		if !hasCommitted {
			change = abort
		} else if route == prepare {
			request = body
		}
		if err := c.doBriefly(ctx, attemptRequestTimeout, change, request); err != nil {
			c.options.Logger.WarnContext(ctx, "assent: the "+change+" of a message failed, so its check-back decides", "gid", gid, "error", err)
		}
	}, nil
}

func (c conn) attemptRequest(id, gid, checkBack string, origin core.Origin, content any) (route string, body any, err error) {
	if msg, isMessage := content.(Msg); isMessage {
		msg.CheckBack = checkBack
		prepared, err := msg.body(gid)
		return prepare, c.startOf(prepared, origin), errors.Join(err, msg.Options.checkOnCommit())
	}
	start, startRoute := content.(core.Start), "startWorkflow"
	if saga, isSaga := start.Body.(Saga); isSaga {
		startRoute, start.Headers = submit, saga.Options.Headers
		submitted, problem := saga.body(id)
		start.Body, err = c.startOf(submitted, origin), errors.Join(problem, saga.Options.checkOnCommit())
	}
	// The check-back gets the application's headers, but not the start's options.
	headers := maps.Clone(start.Headers)
	maps.DeleteFunc(headers, func(name, _ string) bool { return strings.HasPrefix(strings.ToLower(name), "assent-") })
	return "prepareStart", map[string]any{
		"gid": gid, "query_prepared": checkBack,
		// A stray 200 must not start what has never committed.
		"branch_headers": core.WithRequiredReceipt(core.Marked(headers)),
		"start":          map[string]any{"route": startRoute, "body": start.Body},
	}, err
}

func (o TxOptions) checkOnCommit() error {
	if o.WaitResult || o.RefuseIfHeld {
		return usagef("a transaction on commit can have neither WaitResult nor RefuseIfHeld, because their results come after the commit")
	}
	return nil
}

// notPrepared reports a failed prepare. Its outcome is certain: whatever has become of the request, the local
// transaction rolls back.
func notPrepared(ctx context.Context, id, route string, err error) error {
	var cause *Error
	if !errors.As(err, &cause) {
		return err
	}
	e := Error{Status: cause.Status, Code: cause.Code, kind: cause.kind}
	e.Message = fmt.Sprintf("nothing has committed, and a retry with the id %s is safe: %s", id, cause.Message)
	switch isStart := route != prepare; {
	case isStart && (e.kind == ErrGIDTaken || e.kind == ErrRefused || e.kind == ErrAlreadyEnded):
		e.kind, e.Message = ErrGIDTaken, fmt.Sprintf("nothing has committed, because gid %s belongs to another transaction: %s", id, cause.Message)
	case e.kind == context.DeadlineExceeded && ctx.Err() == nil:
		e.kind = ErrUnavailable
	}
	// Another attempt of a handler or a step may commit, so the error must not justify a fallback.
	e.unknown = core.ScopeFrom(ctx) != nil
	return &e
}

func bareMessage(gid string) map[string]string {
	return map[string]string{"gid": gid, "trans_type": "msg"}
}

// doBriefly gives each endpoint half of the time, so that one hung node cannot use it up.
func (c *Client) doBriefly(ctx context.Context, timeout time.Duration, route string, body any) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	_, err := c.doRequest(ctx, http.MethodPost, core.Request{Route: route, Body: body, AttemptTimeout: timeout / 2})
	return err
}

func (c conn) Resubmit(ctx context.Context, id, gid string, age int64) error {
	ctx, cancel := context.WithTimeout(ctx, resubmitTimeout)
	defer cancel()
	var reply struct {
		Transaction struct{ Status string }
		Gaps        []struct {
			MinAge int64 `json:"min_age"`
			MaxAge int64 `json:"max_age"`
		} `json:"restore_gaps"`
	}
	// Without the cluster, the check-back delivers.
	_ = c.send(ctx, http.MethodGet, core.Request{Route: "query?gid=" + url.QueryEscape(gid)}, &reply)
	// The submit of a gid that the cluster has forgotten would create an empty message.
	if gid != id && reply.Transaction.Status == string(StatusPrepared) {
		_ = c.doBriefly(ctx, resubmitTimeout, submit, bareMessage(gid))
	}
	for _, gap := range reply.Gaps {
		if age < 0 || gap.MinAge <= age && age <= gap.MaxAge {
			return fmt.Errorf("%w: the local transaction with the id %s has committed, but the cluster was restored from a backup that lacks %s, so its content may never have run. Reconcile it by hand", ErrOutcomeUnknown, id, gid)
		}
	}
	return nil
}

func (c conn) AwaitStart(gid, attempt string) func(context.Context) error {
	var hasStarted atomic.Bool
	never := func(format string, args ...any) error {
		return &Error{Message: fmt.Sprintf(format, args...), kind: ErrRefused, unknown: true}
	}
	return func(ctx context.Context) error {
		if attempt == "" {
			return never("%s was never started, because the barrier has skipped that call", gid)
		}
		for pause := pollMin; !hasStarted.Load(); pause = min(2*pause, pollMax) {
			switch found, err := c.query(ctx, attempt); {
			// The cluster forgets only a message that has ended.
			case errors.Is(err, ErrNotFound) || err == nil && found.Status == StatusSucceeded:
				hasStarted.Store(true)
			case err != nil:
				return &openError{"the local transaction has committed, but the start of " + gid + " is not known", err}
			case found.IsStartRefused:
				return never("the local transaction has committed, but %s has not started: another transaction has taken its gid", gid)
			case found.Status == StatusFailed:
				return never("the local transaction has committed, but %s has not started: the message %s was stopped", gid, attempt)
			default:
				sleep(ctx, pause)
			}
		}
		return nil
	}
}
