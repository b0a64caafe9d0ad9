package assent_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/assenttest"
	"assent.example/assent/durable"
	"assent.example/assent/internal/core"
)

func TestDefaults(t *testing.T) {
	node := assenttest.Start(t)
	plain := assent.Options{Endpoints: []string{node.URL}}
	proven := reply(200, "{}", core.ReceiptHeader, core.EmptyReceipt)

	t.Run("a prefix ends at a boundary", func(t *testing.T) {
		s, options := newService(t, map[string]http.HandlerFunc{"/mail": bare(reply(200, "{}")), "/mailbox": bare(reply(200, "{}"))}), plain
		options.WithoutReceipts = []string{s.url + "/mail"}
		err := newClient(t, options).RunTCC(t.Context(), "listed", assent.TxOptions{}, func(ctx context.Context, tcc *assent.TCC) error {
			is(t, tcc.Try(ctx, assent.TCCBranch{Try: s.url + "/mail?a", Confirm: assent.NoCall, Cancel: assent.NoCall}, nil))
			return tcc.Try(ctx, assent.TCCBranch{Try: s.url + "/mailbox", Confirm: assent.NoCall, Cancel: s.url + "/mailbox/cancel"}, nil)
		})
		says(t, err, "without the required receipt")
		node.Skip(0)
		s.got(t, "/mail null", "/mailbox null", "/mailbox/cancel null")
	})

	t.Run("a schedule must choose its overlap", func(t *testing.T) {
		msg, client := assent.Msg{Steps: []assent.MsgStep{{Action: serve(t, proven)}}}, newClient(t, plain)
		is(t, client.ScheduleMsg(t.Context(), assent.Schedule{ID: "daily", Every: 24 * time.Hour}, msg), assent.ErrUsage)
		is(t, client.ScheduleMsg(t.Context(), assent.Schedule{ID: "daily", Every: 24 * time.Hour, Overlap: assent.OverlapSkip}, msg))
	})

	t.Run("a prefix names one service", func(t *testing.T) {
		errorOfPrefix := func(prefix string) error {
			_, err := durable.NewClient(assent.Options{Endpoints: plain.Endpoints, WithoutReceipts: []string{prefix}})
			return err
		}
		for _, prefix := range []string{"", "http://", "HTTPS:", "/", "*", " http://a", "http://a,http://b"} {
			is(t, errorOfPrefix(prefix), assent.ErrUsage)
		}
		is(t, errorOfPrefix("mail:9000/pkg.Mail/"), nil)
	})
}

type quote struct{ Until time.Time }

func (q quote) Validate() error { return q.ValidateAsOf(time.Now()) }

func (q quote) ValidateAsOf(now time.Time) error {
	if q.Until.Before(now) {
		return errors.New("it has expired")
	}
	return nil
}

func TestARetryIsValidatedAsOfItsFirstAttempt(t *testing.T) {
	handler := durable.VoidHandler(durable.Unsigned{}, func(context.Context, quote) error { return nil })
	payload := `{"Until":"` + time.Now().Add(-time.Hour).Format(time.RFC3339) + `"}`
	for hint, want := range map[string]string{"": "error", "&barrier_age=1800": "error", "&barrier_age=-7200": "error", "&barrier_age=7200": "success"} {
		response := httptest.NewRecorder()
		handler.ServeHTTP(response, httptest.NewRequest("POST", "/?gid=g&trans_type=saga&branch_id=01&op=action"+hint, strings.NewReader(payload)))
		equal(t, response.Header().Get(core.VerdictHeader), want)
	}
}

func TestAHandlerThatWritesItsOwnStatusGetsItsVerdict(t *testing.T) {
	for status, want := range map[int]string{200: "success", 409: "refusal", 425: "ongoing", 500: "error"} {
		branch, response := assent.Branch{GID: "g", TransType: "saga", BranchID: "01", Op: "compensate"}, httptest.NewRecorder()
		core.ServeGuarded(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			assent.InjectReceipt(assent.WithBranch(r.Context(), &branch), w.Header())
			w.WriteHeader(status)
		}), response, httptest.NewRequest("POST", "/", nil), branch)
		equal(t, response.Result().Header.Get(core.VerdictHeader), want)
	}
}

// An envelope gives every response the status 200.
type envelope struct{ http.ResponseWriter }

func (e envelope) WriteHeader(int) { e.ResponseWriter.WriteHeader(http.StatusOK) }

func TestAnEnvelopeCannotMakeASuccess(t *testing.T) {
	var calls atomic.Int32
	debit := durable.VoidHandler(durable.Unsigned{}, func(context.Context, any) error {
		if calls.Add(1) == 1 {
			return io.EOF
		}
		return nil
	})
	url := serve(t, func(w http.ResponseWriter, r *http.Request) { debit.ServeHTTP(envelope{w}, r) })
	node := assenttest.Start(t)
	is(t, node.NewClient(assent.Options{}).SubmitMsg(t.Context(), "g", assent.Msg{Steps: []assent.MsgStep{{Action: url}}}))
	node.Skip(time.Minute)
	equal(t, calls.Load(), 2)
}
