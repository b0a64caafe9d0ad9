package assent_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/assenttest"
	"assent.example/assent/internal/core"
)

func TestARepeatedGID(t *testing.T) {
	node := assenttest.Start(t)
	client := node.NewClient(assent.Options{})
	t.Run("reports no cancelled TCC after a twin has submitted it", func(t *testing.T) {
		s := newService(t, nil)
		try := func(ctx context.Context, tcc *assent.TCC) error {
			return tcc.Try(ctx, assent.TCCBranch{Try: s.url + "/try", Confirm: s.url + "/confirm", Cancel: s.url + "/cancel", Payload: 1}, nil)
		}
		is(t, client.RunTCC(t.Context(), t.Name(), assent.TxOptions{}, func(ctx context.Context, _ *assent.TCC) error {
			is(t, client.RunTCC(ctx, t.Name(), assent.TxOptions{}, try))
			return assent.Fail("no funds any more")
		}), assent.ErrOutcomeUnknown)
		node.Skip(0)
		s.got(t, "/try 1", "/confirm 1")
	})
}

func TestAGIDThatAHandlerStartsIsRemembered(t *testing.T) {
	node := assenttest.Start(t, "--retention.finishedMs", "86400000", "--retention.purgeIntervalMs", "100")
	client, s := node.NewClient(assent.Options{}), newService(t, nil)
	inHandler := assent.WithBranch(t.Context(), &assent.Branch{GID: "g", TransType: "saga", BranchID: "01", Op: "action"})
	saga := func(ctx context.Context, gid string, options assent.TxOptions) error {
		return client.RunSaga(ctx, gid, assent.Saga{Steps: []assent.SagaStep{{Action: s.url, Compensate: s.url}}, Options: options})
	}
	starts := map[string]func() error{
		"saga": func() error { return saga(inHandler, "saga", assent.TxOptions{}) },
		"options": func() error {
			return saga(inHandler, "options", assent.TxOptions{Headers: map[string]string{"assent-options": `{"name":"a"}`}})
		},
		"msg": func() error {
			return client.SubmitMsg(inHandler, "msg", assent.Msg{Steps: []assent.MsgStep{{Action: s.url}}})
		},
		"tcc": func() error {
			return client.RunTCC(inHandler, "tcc", assent.TxOptions{}, func(context.Context, *assent.TCC) error { return nil })
		},
	}
	for _, start := range starts {
		is(t, start())
	}
	node.Skip(time.Minute)
	is(t, saga(t.Context(), "outside", assent.TxOptions{}))
	node.Skip(3 * 24 * time.Hour)
	// The records are deleted in the background, the oldest first.
	for deadline := time.Now().Add(30 * time.Second); ; time.Sleep(5 * time.Millisecond) {
		if _, err := client.Query(t.Context(), "outside"); errors.Is(err, assent.ErrNotFound) {
			break
		} else if time.Now().After(deadline) {
			t.Fatalf("got %v, want ErrNotFound", err)
		}
	}
	for name, start := range starts {
		if err := start(); !errors.Is(err, assent.ErrAlreadyEnded) {
			t.Errorf("a repeat of %s got %v", name, err)
		}
	}
}

// delivery returns the context of one more attempt of the same call.
func delivery(t *testing.T) context.Context {
	return assent.WithBranch(t.Context(), &assent.Branch{GID: "g", TransType: "saga", BranchID: "01", Op: "action"})
}

func TestInAHandlerAnotherAttemptMayPay(t *testing.T) {
	commit := func(context.Context, *assent.TCC) error { return nil }
	client := assenttest.Start(t).NewClient(assent.Options{})
	is(t, client.RunTCC(delivery(t), "tcc", assent.TxOptions{}, commit))
	is(t, client.RunTCC(delivery(t), "tcc", assent.TxOptions{}, commit), assent.ErrGIDTaken, assent.ErrOutcomeUnknown)
	is(t, client.RunTCC(t.Context(), "tcc", assent.TxOptions{}, commit), assent.ErrGIDTaken)

	refuse := func(context.Context, *assent.TCC) error { return assent.Fail("no funds") }
	is(t, client.RunTCC(delivery(t), "refused", assent.TxOptions{}, refuse), assent.ErrFailure)
	for _, denied := range []string{"prepare", "abort"} {
		client := newClient(t, assent.Options{Endpoints: []string{serve(t, func(w http.ResponseWriter, r *http.Request) {
			if strings.HasSuffix(r.URL.Path, denied) {
				reply(401, `{"message":"the token has expired"}`)(w, r)
			} else {
				reply(200, `{"dtm_result":"SUCCESS"}`)(w, r)
			}
		})}})
		is(t, client.RunTCC(delivery(t), "tcc", assent.TxOptions{}, refuse), assent.ErrOutcomeUnknown)
		equal(t, errors.Is(client.RunTCC(t.Context(), "tcc", assent.TxOptions{}, refuse), assent.ErrOutcomeUnknown), denied == "abort")
	}
}

func TestInAHandlerAnotherAttemptMayTrigger(t *testing.T) {
	for status, code := range map[int]string{404: "NO_SUCH_THING", 422: "NOT_POSSIBLE", 400: "BAD_REQUEST"} {
		rejection := reply(status, `{"code":"`+code+`","message":"no"}`)
		schedule := newClient(t, assent.Options{Endpoints: []string{serve(t, rejection)}}).Schedule("bonus")
		_, err := schedule.TriggerWithID(delivery(t), "a")
		equal(t, errors.Is(err, assent.ErrOutcomeUnknown), status != 400)
		equal(t, errors.Is(err, assent.ErrNotFound), status == 404)
		_, err = schedule.TriggerWithID(t.Context(), "a")
		equal(t, err != nil && !errors.Is(err, assent.ErrOutcomeUnknown), true)
	}
}

func TestATriggerInAHandlerNeedsAnID(t *testing.T) {
	schedule := newClient(t, assent.Options{Endpoints: []string{serve(t, reply(200, `{"gid":"bonus-1"}`))}}).Schedule("bonus")
	_, err := schedule.Trigger(delivery(t))
	is(t, err, assent.ErrUsage, assent.ErrOutcomeUnknown)
	says(t, err, "TriggerWithID")
	says(t, err, "let its open calls finish")
	_, err = schedule.Trigger(t.Context())
	is(t, err)
}

func TestWorkThatOutlivesItsCallIsRememberedOnlyAfterAFailure(t *testing.T) {
	asks := make(chan bool, 1)
	client := newClient(t, assent.Options{Endpoints: []string{serve(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		asks <- strings.Contains(string(body), "gid_retention_ms_min")
		reply(200, `{"dtm_result":"SUCCESS"}`)(w, r)
	})}})
	for _, end := range []error{nil, errors.New("lost")} {
		ctx := assent.WithBranch(t.Context(), &assent.Branch{GID: "g", TransType: "saga", BranchID: "01", Op: "action"})
		_ = core.ScopeFrom(ctx).Settle(end)
		is(t, client.SubmitMsg(ctx, "msg", assent.Msg{Steps: []assent.MsgStep{{Action: "http://127.0.0.1:1"}}}))
		equal(t, <-asks, end != nil)
	}
}
