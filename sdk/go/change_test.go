package assent_test

import (
	"net/http"
	"testing"

	"assent.example/assent"
)

// Nodes before 0.19 send no code, so the record must tell whether a refused submit was a repeat.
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
