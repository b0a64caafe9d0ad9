package assent_test

import (
	"context"
	"net/http"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/assenttest"
)

func TestBytesThatAreNoText(t *testing.T) {
	node := assenttest.Start(t)
	// The protobuf messages for 150 and 151, which look the same as text.
	const amount, other = "\x08\x96\x01", "\x08\x97\x01"
	saga := func(action, payload string) assent.Saga {
		return assent.Saga{Steps: []assent.SagaStep{{Action: action, Compensate: action, Payload: []byte(payload)}}}
	}

	t.Run("arrive as they are, and tell a repeat from another saga", func(t *testing.T) {
		s := newService(t, map[string]http.HandlerFunc{"/refuse": func(w http.ResponseWriter, r *http.Request) {
			if r.FormValue("op") == "action" {
				w.WriteHeader(http.StatusConflict)
			}
		}})
		for range 2 {
			is(t, node.NewClient(assent.Options{}).RunSaga(t.Context(), "paid", saga(s.url+"/pay", amount)))
			is(t, node.NewClient(assent.Options{}).RunSaga(t.Context(), "refused", saga(s.url+"/refuse", amount)), assent.ErrRolledBack)
		}
		is(t, node.NewClient(assent.Options{}).RunSaga(t.Context(), "paid", saga(s.url+"/pay", other)), assent.ErrGIDTaken)
		is(t, node.NewClient(assent.Options{}).RunSaga(t.Context(), "refused", saga(s.url+"/refuse", other)), assent.ErrGIDTaken)
		s.got(t, "/pay "+amount, "/refuse "+amount, "/refuse "+amount)
	})

	t.Run("reach a confirm", func(t *testing.T) {
		s := newService(t, nil)
		is(t, node.NewClient(assent.Options{}).RunTCC(t.Context(), "tcc", assent.TxOptions{WaitResult: true}, func(ctx context.Context, tcc *assent.TCC) error {
			return tcc.Try(ctx, assent.TCCBranch{Try: s.url + "/try", Confirm: s.url + "/confirm", Cancel: assent.NoCall, Payload: []byte(amount)}, nil)
		}))
		s.got(t, "/try "+amount, "/confirm "+amount)
	})

	t.Run("are rejected by a schedule, which stores text", func(t *testing.T) {
		says(t, node.NewClient(assent.Options{}).ScheduleSaga(t.Context(), assent.Schedule{ID: "daily", Every: 24 * time.Hour, Overlap: assent.OverlapSkip}, saga(down(), amount)), "must be UTF-8")
	})
}
