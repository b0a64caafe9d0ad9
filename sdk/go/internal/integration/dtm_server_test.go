package integration

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/dtm-labs/dtm/client/dtmcli"
	"github.com/jackc/pgx/v5"

	"assent.example/assent"
	"assent.example/assent/durable"
)

// TestADtmServer checks the set-up that the README shows, with a service of each SDK.
func TestADtmServer(t *testing.T) {
	b, mux := pgxBank(t), http.NewServeMux()
	mux.Handle("/check-back", b.CheckBackHandler())
	amounts := map[string]int{"action": 1, "compensate": -1, "try": 10, "confirm": 100, "cancel": -10}
	mux.Handle("/ours", durable.VoidHandler(durable.Unsigned{}, func(ctx context.Context, account string) error {
		branch, _ := assent.BranchFrom(ctx)
		return b.Call(ctx, b.book(account, amounts[branch.Op]))
	}))
	mux.HandleFunc("/dtms/{result}", func(w http.ResponseWriter, r *http.Request) {
		status, body := dtmcli.Result2HttpJSON(map[string]error{"refusal": dtmcli.ErrFailure}[r.PathValue("result")])
		w.WriteHeader(status)
		fmt.Fprint(w, body)
	})
	server := httptest.NewServer(mux)
	defer server.Close()
	ours, succeeds, refuses := server.URL+"/ours", server.URL+"/dtms/success", server.URL+"/dtms/refusal"
	client := must(durable.NewClient(assent.Options{Endpoints: []string{fixtures.Dtm}, WithoutReceipts: []string{server.URL + "/dtms"}}))
	expect := func(t *testing.T, want int) {
		t.Helper()
		for deadline := time.Now().Add(time.Minute); b.balance(t.Name()) != want && time.Now().Before(deadline); {
			time.Sleep(10 * time.Millisecond)
		}
		equal(t, b.balance(t.Name()), want)
	}
	saga := func(t *testing.T, ctx context.Context, second string) error {
		return client.RunSaga(ctx, t.Name(), assent.Saga{Steps: []assent.SagaStep{
			{Action: ours, Compensate: ours, Payload: t.Name()}, {Action: second, Compensate: succeeds},
		}})
	}
	tcc := func(t *testing.T, second string) error {
		return client.RunTCC(t.Context(), t.Name(), assent.TxOptions{}, func(ctx context.Context, tcc *assent.TCC) error {
			is(t, tcc.Try(ctx, assent.TCCBranch{Try: ours, Confirm: ours, Cancel: ours, Payload: t.Name()}, nil), nil)
			return tcc.Try(ctx, assent.TCCBranch{Try: second, Confirm: succeeds, Cancel: succeeds}, nil)
		})
	}

	t.Run("saga", func(t *testing.T) {
		is(t, saga(t, delivery(t, "action"), succeeds), nil)
		is(t, saga(t, t.Context(), succeeds), nil)
		expect(t, 1)
	})
	t.Run("refused-saga", func(t *testing.T) {
		is(t, saga(t, t.Context(), refuses), assent.ErrRolledBack)
		expect(t, 0)
	})
	t.Run("TCC", func(t *testing.T) {
		is(t, tcc(t, succeeds), nil)
		expect(t, 110)
	})
	t.Run("refused-TCC", func(t *testing.T) {
		is(t, tcc(t, refuses), assent.ErrFailure)
		expect(t, 0)
	})
	t.Run("unlisted-try", func(t *testing.T) {
		unlisted := must(durable.NewClient(assent.Options{Endpoints: []string{fixtures.Dtm}}))
		err := unlisted.RunTCC(t.Context(), t.Name(), assent.TxOptions{}, func(ctx context.Context, tcc *assent.TCC) error {
			return tcc.Try(ctx, assent.TCCBranch{Try: succeeds, Confirm: ours, Cancel: ours, Payload: t.Name()}, nil)
		})
		equal(t, strings.Contains(fmt.Sprint(err), "WithoutReceipts"), true)
		status := must(unlisted.Query(t.Context(), t.Name())).Status
		equal(t, status == assent.StatusAborting || status == assent.StatusFailed, true)
	})
	t.Run("message-on-commit", func(t *testing.T) {
		for _, want := range []bool{false, true} {
			equal(t, must(b.Outbox(client, server.URL+"/check-back").SendOnCommit(t.Context(), t.Name(), func(tx pgx.Tx) (assent.Msg, error) {
				return assent.Msg{Steps: []assent.MsgStep{{Action: ours, Payload: t.Name()}}}, b.book(t.Name(), 1000)(tx)
			})), want)
		}
		expect(t, 1001)
	})
}
