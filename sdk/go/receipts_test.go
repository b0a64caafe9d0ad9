package assent_test

import (
	"context"
	"fmt"
	"net/http"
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
			bare(reply(status, `{"code":500}`))(w, r)
			return
		}
		branch, err := assent.BranchFromRequest(r)
		assent.RespondContext(assent.WithBranch(r.Context(), branch), w, err)
	}
}

func TestReceipts(t *testing.T) {
	node := assenttest.Start(t)
	// The test kit's client would fail the test for the missing receipts.
	client, yes, no := newClient(t, assent.Options{Endpoints: []string{node.URL}}), true, false

	t.Run("a step follows its own option, or else the transaction's", func(t *testing.T) {
		s := newService(t, map[string]http.HandlerFunc{"/a": once(409), "/b": once(200), "/c": once(409), "/d": once(200)})
		is(t, client.SubmitSaga(t.Context(), "saga", assent.Saga{Steps: []assent.SagaStep{
			{Action: s.url + "/a", Compensate: assent.NoCall}, {Action: s.url + "/b", Compensate: assent.NoCall, RequireReceipt: &no},
		}}))
		node.Skip(time.Minute)
		is(t, client.SubmitSaga(t.Context(), "without", assent.Saga{Options: assent.TxOptions{WithoutReceipts: true}, Steps: []assent.SagaStep{
			{Action: s.url + "/c", Compensate: assent.NoCall, RequireReceipt: &yes}, {Action: s.url + "/d", Compensate: assent.NoCall},
		}}))
		node.Skip(time.Minute)
		s.got(t, "/a null", "/a null", "/b null", "/c null", "/c null", "/d null")
	})

	try := func(branch assent.TCCBranch) error {
		branch.Confirm, branch.Cancel = assent.NoCall, assent.NoCall
		return client.RunTCC(t.Context(), assent.NewGID(), assent.TxOptions{}, func(ctx context.Context, tcc *assent.TCC) error {
			return tcc.Try(ctx, branch, nil)
		})
	}
	for name, c := range map[string]struct {
		status    int
		branch    assent.TCCBranch
		isRetried bool
	}{
		"is sent once after a success without one": {200, assent.TCCBranch{}, false},
		"is retried if it declares a barrier":      {200, assent.TCCBranch{UsesBarrier: true}, true},
		"is sent once after a refusal without one": {409, assent.TCCBranch{}, false},
		"is not retried with SendOnce":             {409, assent.TCCBranch{UsesBarrier: true, SendOnce: true}, false},
	} {
		t.Run("a try "+name, func(t *testing.T) {
			s := newService(t, map[string]http.HandlerFunc{"/try": once(c.status)})
			c.branch.Try = s.url + "/try"
			if err := try(c.branch); c.isRetried {
				is(t, err)
				s.got(t, "/try null", "/try null")
			} else {
				is(t, err, assent.ErrOutcomeUnknown)
				says(t, err, "without the required receipt")
				s.got(t, "/try null")
			}
		})
	}

	t.Run("a try is retried with no count on a route that has sent one, until 1,024 others have", func(t *testing.T) {
		var strays atomic.Int32
		gateway := func(w http.ResponseWriter, _ *http.Request) {
			if strays.Add(-1) >= 0 {
				w.Header().Del(core.ReceiptHeader)
			}
		}
		s := newService(t, map[string]http.HandlerFunc{"/try": gateway, "/other": gateway})
		after := func(count int32, path string) error {
			strays.Store(count)
			return try(assent.TCCBranch{Try: s.url + path})
		}
		is(t, after(0, "/try"))
		is(t, after(4, "/try"))
		is(t, after(1, "/try?service=other"), assent.ErrOutcomeUnknown)
		is(t, after(1, "/other"), assent.ErrOutcomeUnknown)
		for n := range 1024 {
			core.Of(client).Call(t.Context(), core.Call{URL: fmt.Sprint(s.url, "/", n)})
		}
		is(t, after(1, "/try"), assent.ErrOutcomeUnknown)
	})

	t.Run("a check-back without one delivers nothing", func(t *testing.T) {
		s := newService(t, nil)
		msg := assent.Msg{Steps: []assent.MsgStep{{Action: s.url + "/receive"}}, CheckBack: serve(t, reply(200, `{"code":500}`))}
		is(t, client.PrepareMsg(t.Context(), "checked", msg))
		node.Skip(time.Minute)
		found, err := client.Query(t.Context(), "checked")
		is(t, err)
		equal(t, found.Status, assent.StatusPrepared)
		s.got(t)
	})
}
