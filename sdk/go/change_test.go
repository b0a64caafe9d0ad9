package assent_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"

	"assent.example/assent"
	"assent.example/assent/assenttest"
)

// dtm sends no code, so the record must tell whether a refused submit was a repeat.
func TestARefusalIsASuccessOnlyForTheSameWork(t *testing.T) {
	const steps = `"steps":[{"action":"http://a","compensate":"","inputs":"{\"id\":\"x/id\"}"}]`
	saga := assent.Saga{Steps: []assent.SagaStep{{Action: "http://a", Compensate: assent.NoCall, Payload: 1, Inputs: map[string]assent.Input{"id": {Step: "x", Path: "/id"}}}}}
	for record, want := range map[string][]error{
		`"trans_type":"saga",` + steps + `,"payloads":["1"]`:                   nil,
		`"trans_type":"saga",` + steps + `,"payloads":["2"]`:                   {assent.ErrGIDTaken},
		`"trans_type":"saga","steps":[{"action":"http://a"}],"payloads":["1"]`: {assent.ErrGIDTaken},
		`"trans_type":"msg",` + steps + `,"payloads":["1"]`:                    {assent.ErrGIDTaken},
		`"trans_type":"saga",` + steps:                                         {assent.ErrGIDTaken},
		`unreadable`:                                                           {assent.ErrRefused, assent.ErrOutcomeUnknown},
	} {
		node := newService(t, map[string]http.HandlerFunc{
			"/api/dtmsvr/submit": reply(409, `{"message":"current status 'succeed', cannot sumbmit. FAILURE"}`),
			"/api/dtmsvr/query":  reply(200, `{"transaction":{"status":"succeed",`+record+`}}`),
		})
		is(t, newClient(t, assent.Options{Endpoints: []string{node.url}}).SubmitSaga(t.Context(), "g", saga), want...)
	}
	anyServer := newClient(t, assent.Options{Endpoints: []string{serve(t, reply(200, "{}"))}})
	is(t, anyServer.SubmitSaga(t.Context(), "g", saga), assent.ErrOutcomeUnknown)
}

func TestAnAbortedTCCHasTheOutcomeOfTheCluster(t *testing.T) {
	ok, no := newService(t, nil).url, newService(t, map[string]http.HandlerFunc{"/": reply(409, "")}).url
	pay := func(client *assent.Client, cancel string) error {
		return client.RunTCC(t.Context(), assent.NewGID(), assent.TxOptions{}, func(ctx context.Context, tcc *assent.TCC) error {
			is(t, tcc.Try(ctx, assent.TCCBranch{Try: ok, Confirm: ok, Cancel: cancel}, nil))
			return tcc.Try(ctx, assent.TCCBranch{Try: no, Confirm: ok, Cancel: ok}, nil)
		})
	}
	client := assenttest.Start(t).NewClient(assent.Options{})
	is(t, pay(client, ok), assent.ErrFailure)
	onlyRead := pay(client, assent.NoCall)
	is(t, onlyRead, assent.ErrFailure, assent.ErrOutcomeUnknown)
	equal(t, assent.IsFailure(onlyRead), true)
	equal(t, assent.IsFailure(fmt.Errorf("payout: %w", onlyRead)), true)
	equal(t, assent.IsFailure(assent.Fail("%w", errors.Join(onlyRead, assent.ErrOutcomeUnknown))), false)

	// dtm states none.
	for branches, want := range map[string][]error{
		`[{"op":"cancel","url":"http://a"}]`: {assent.ErrFailure},
		`[{"op":"cancel","url":""}]`:         {assent.ErrFailure, assent.ErrOutcomeUnknown},
		`unreadable`:                         {assent.ErrFailure, assent.ErrOutcomeUnknown},
	} {
		success := reply(200, `{"dtm_result":"SUCCESS"}`)
		node := newService(t, map[string]http.HandlerFunc{
			"/api/dtmsvr/prepare": success, "/api/dtmsvr/registerBranch": success, "/api/dtmsvr/abort": success,
			"/api/dtmsvr/query": reply(200, `{"transaction":{"status":"aborting"},"branches":`+branches+`}`),
		})
		is(t, pay(newClient(t, assent.Options{Endpoints: []string{node.url}}), ok), want...)
	}
}

func TestARefusedSubmitHasNoEffectOnlyByEvidence(t *testing.T) {
	saga := assent.Saga{Steps: []assent.SagaStep{{Action: "http://a", Compensate: assent.NoCall}}}
	submit := func(refusal, record string) error {
		node := newService(t, map[string]http.HandlerFunc{"/api/dtmsvr/submit": reply(409, refusal), "/api/dtmsvr/query": reply(200, record)})
		return newClient(t, assent.Options{Endpoints: []string{node.url}}).SubmitSaga(t.Context(), "g", saga)
	}
	const step = `{"transaction":{"trans_type":"saga","status":"failed"},"branches":[
{"op":"action","url":"http://a","status":%q},{"op":"compensate","url":%q,"status":%q}]}`
	is(t, submit(`{"message":"reworded","outcome":"none"}`, ""), assent.ErrRefused)
	is(t, submit(`{"message":"reworded"}`, ""), assent.ErrRefused, assent.ErrOutcomeUnknown)
	is(t, submit(`{}`, fmt.Sprintf(step, "succeed", "http://b", "succeed")), assent.ErrRefused)
	is(t, submit(`{}`, fmt.Sprintf(step, "prepared", "", "prepared")), assent.ErrRefused)
	for name, record := range map[string]string{
		"done for good":    fmt.Sprintf(step, "succeed", "", "succeed"),
		"in doubt":         fmt.Sprintf(step, "prepared", "", "succeed"),
		"stopped by force": fmt.Sprintf(step, "succeed", "http://b", "prepared"),
	} {
		t.Run(name, func(t *testing.T) { is(t, submit(`{}`, record), assent.ErrRefused, assent.ErrOutcomeUnknown) })
	}
}

func TestATCCWhoseTryOnlyReadsRefusesUnlessACancelMayBeMissed(t *testing.T) {
	run := func(transaction string, cause error) error {
		success := reply(200, `{"dtm_result":"SUCCESS"}`)
		node := newService(t, map[string]http.HandlerFunc{
			"/api/dtmsvr/prepare": success, "/api/dtmsvr/abort": success,
			"/api/dtmsvr/query": reply(200, `{"transaction":{"outcome":"unknown",`+transaction+`},"branches":[{"op":"cancel","url":""},{"op":"cancel","url":"http://a"}]}`),
		})
		client := newClient(t, assent.Options{Endpoints: []string{node.url}})
		return client.RunTCC(t.Context(), "g", assent.TxOptions{}, func(context.Context, *assent.TCC) error { return cause })
	}
	const (
		effects  = `,"effects":[{"step":"01"}]`
		aborting = `"status":"aborting"` + effects
	)
	onlyRead := run(aborting, assent.ErrFailure)
	equal(t, assent.IsFailure(onlyRead), true)
	for _, doubt := range []string{`"status":"aborting"`, `"status":"failed"` + effects, aborting + `,"not_undone":["02"]`, `"status":"aborting","effects":[{"step":"*"}]`, `unreadable`} {
		inDoubt := run(doubt, assent.ErrFailure)
		equal(t, assent.IsFailure(inDoubt), false)
		// One TCC inside another.
		equal(t, assent.IsFailure(run(doubt, onlyRead)), false)
		equal(t, assent.IsFailure(assent.Fail("%w", run(aborting, inDoubt))), false)
	}
}
