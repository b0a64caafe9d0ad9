package assent_test

import (
	"context"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/durable"
)

func TestASagaThatDoesNotEndNamesItsLastError(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	var queries atomic.Int32
	node := newService(t, map[string]http.HandlerFunc{
		"/api/dtmsvr/submit": reply(200, `{"dtm_result":"SUCCESS"}`),
		"/api/dtmsvr/query": func(w http.ResponseWriter, r *http.Request) {
			if queries.Add(1) == 2 {
				cancel()
			}
			reply(200, `{"transaction":{"status":"submitted","last_error":"answered 404"}}`)(w, r)
		},
	})
	saga := assent.Saga{Steps: []assent.SagaStep{{Action: "http://a/typo", Compensate: assent.NoCall}}}
	err := newClient(t, assent.Options{Endpoints: []string{node.url}}).RunSaga(ctx, "g", saga)
	is(t, err, context.Canceled, assent.ErrOutcomeUnknown)
	says(t, err, "answered 404")
}

// dtmcli takes seconds, and 30 is also a time.Duration.
func TestADurationWithoutAUnit(t *testing.T) {
	client, steps := newClient(t, assent.Options{TotalTimeout: time.Millisecond}), []assent.MsgStep{{Action: "http://a"}}
	for _, msg := range []assent.Msg{
		{Steps: steps, Delay: 86400},
		{Steps: steps, Options: assent.TxOptions{Timeout: 30}},
		{Steps: steps, Options: assent.TxOptions{CallTimeout: 30}},
		{Steps: steps, Options: assent.TxOptions{RetryInterval: 30}},
		{Steps: steps, Options: assent.TxOptions{StepTimeouts: map[string]time.Duration{"01": 30}}},
		{Steps: []assent.MsgStep{{Action: "http://a", Idempotency: &assent.Idempotency{Lifetime: 86400}}}},
		{Steps: []assent.MsgStep{{Action: "http://a", Idempotency: &assent.Idempotency{LookupSettleTime: 300}}}},
	} {
		err := client.SubmitMsg(t.Context(), "g", msg)
		is(t, err, assent.ErrUsage)
		says(t, err, "time.Second")
	}
	_, err := durable.NewClient(assent.Options{Endpoints: []string{"http://a"}, TotalTimeout: 30})
	says(t, err, "TotalTimeout")
}

func TestAMessageWithAKeyNeedsAnOutcome(t *testing.T) {
	client := newClient(t, assent.Options{TotalTimeout: time.Millisecond})
	for _, outcome := range []*assent.Outcome{nil, {IgnoreWords: true}} {
		step := assent.MsgStep{Action: "http://a", Outcome: outcome, Idempotency: &assent.Idempotency{}}
		err := client.SubmitMsg(t.Context(), "g", assent.Msg{Steps: []assent.MsgStep{step}})
		is(t, err, assent.ErrUsage)
		says(t, err, "Outcome is missing")
	}
}
