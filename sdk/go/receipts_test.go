package assent_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/assenttest"
	"assent.example/assent/internal/core"
)

// once gives the first response without a receipt, as an error handler would, and then a success with one.
func once(status int) http.HandlerFunc {
	var hasAnswered atomic.Bool
	return func(w http.ResponseWriter, r *http.Request) {
		if !hasAnswered.Swap(true) {
			reply(status, `{"code":500}`)(w, r)
			return
		}
		branch, err := assent.BranchFromRequest(r)
		assent.RespondContext(assent.WithBranch(r.Context(), branch), w, err)
	}
}

func TestRequireReceipt(t *testing.T) {
	node := assenttest.Start(t)
	required, yes, no := assent.TxOptions{RequireReceipt: true, GIDRetention: time.Hour}, true, false

	t.Run("a step follows its own option, or else the transaction's", func(t *testing.T) {
		s := newService(t, map[string]http.HandlerFunc{"/a": once(409), "/b": once(200), "/c": once(200), "/d": once(200)})
		is(t, node.NewClient(assent.Options{}).SubmitSaga(t.Context(), "saga", assent.Saga{Options: required, Steps: []assent.SagaStep{
			{Action: s.url + "/a", Compensate: assent.NoCall}, {Action: s.url + "/b", Compensate: assent.NoCall, RequireReceipt: &no},
		}}))
		node.Skip(time.Minute)
		is(t, node.NewClient(assent.Options{}).SubmitMsg(t.Context(), "msg", assent.Msg{Steps: []assent.MsgStep{{Action: s.url + "/c", RequireReceipt: &yes}, {Action: s.url + "/d"}}}))
		node.Skip(time.Minute)
		s.got(t, "/a null", "/a null", "/b null", "/c null", "/c null", "/d null")
	})

	t.Run("a try without one has an unknown outcome", func(t *testing.T) {
		for at, status := range []int{200, 409, 200} {
			s, isOwn := newService(t, map[string]http.HandlerFunc{"/try": once(status), "/cancel": once(200)}), at == 2
			branch := assent.TCCBranch{Try: s.url + "/try", Confirm: s.url + "/confirm", Cancel: s.url + "/cancel"}
			run := func(gid string) error {
				return node.NewClient(assent.Options{}).RunTCC(t.Context(), gid, assent.TxOptions{RequireReceipt: !isOwn}, func(ctx context.Context, tcc *assent.TCC) error {
					if isOwn {
						tcc.RequireReceipt()
					}
					return tcc.Try(ctx, branch, nil)
				})
			}
			err := run(fmt.Sprint("tcc-", at))
			is(t, err, assent.ErrOutcomeUnknown)
			says(t, err, "without the required receipt")
			node.Skip(time.Minute)
			if isOwn {
				s.got(t, "/try null", "/cancel null")
				is(t, run("tcc-again"))
			} else {
				s.got(t, "/try null", "/cancel null", "/cancel null")
			}
		}
	})

	t.Run("a check-back without one delivers nothing", func(t *testing.T) {
		s := newService(t, nil)
		msg := assent.Msg{Options: required, Steps: []assent.MsgStep{{Action: s.url + "/receive"}}, CheckBack: serve(t, reply(200, `{"code":500}`))}
		is(t, node.NewClient(assent.Options{}).DoAndSubmit(t.Context(), "checked", msg, func(context.Context) error { return assent.ErrFailure }), assent.ErrFailure, assent.ErrOutcomeUnknown)
		node.Skip(time.Minute)
		equal(t, statusOf(t, node, "checked"), assent.StatusPrepared)
		s.got(t)
	})
}

func TestOnlyASuccessReportsAMessage(t *testing.T) {
	for receipt, err := range map[string]error{"00": nil, "none": assent.ErrFailure} {
		ctx := assent.WithBranch(t.Context(), &assent.Branch{GID: "g", TransType: "saga", BranchID: "01", Op: "action"})
		core.ScopeFrom(ctx).NoteOtherCommit()
		response := httptest.NewRecorder()
		assent.RespondContext(ctx, response, err)
		equal(t, response.Header().Get(core.ReceiptHeader), receipt)
	}
}
