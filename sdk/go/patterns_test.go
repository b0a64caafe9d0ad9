package assent_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/assenttest"
	"assent.example/assent/durable"
)

func statusOf(t *testing.T, node *assenttest.Node, gid string) assent.Status {
	t.Helper()
	node.Skip(0)
	found, err := node.NewClient(assent.Options{}).Query(t.Context(), gid)
	is(t, err)
	return found.Status
}

// losingReplies returns a client whose first endpoint forwards requests, and loses the responses of a route.
func losingReplies(t *testing.T, node *assenttest.Node, route string) *assent.Client {
	target, _ := url.Parse(node.URL)
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.ModifyResponse = func(r *http.Response) error {
		if strings.HasSuffix(r.Request.URL.Path, route) {
			r.StatusCode = http.StatusBadGateway
		}
		return nil
	}
	return newClient(t, assent.Options{Endpoints: []string{serve(t, proxy.ServeHTTP), node.URL}})
}

func TestSaga(t *testing.T) {
	node := assenttest.Start(t)
	client := node.NewClient(assent.Options{})
	one := func(action string, payload any) assent.Saga {
		return assent.Saga{Steps: []assent.SagaStep{{Action: action, Compensate: assent.NoCall, Payload: payload}}}
	}

	t.Run("runs once for a gid", func(t *testing.T) {
		s := newService(t, nil)
		saga := one(s.url+"/pay", map[string]string{"memo": "<é> FAILURE"})
		saga.Options.WaitResult = true
		is(t, losingReplies(t, node, "submit").SubmitSaga(t.Context(), "a+b &c", saga))
		is(t, client.RunSaga(t.Context(), "a+b &c", saga))
		is(t, client.RunSaga(t.Context(), "a+b &c", one(s.url+"/pay", 2)), assent.ErrGIDTaken)
		is(t, client.SubmitMsg(t.Context(), "a+b &c", assent.Msg{Steps: []assent.MsgStep{{Action: s.url}}}), assent.ErrGIDTaken)
		s.got(t, `/pay {"memo":"<é> FAILURE"}`)
	})

	t.Run("rolls back, with inputs and rules", func(t *testing.T) {
		s := newService(t, map[string]http.HandlerFunc{"/charge": reply(201, `{"id":7}`), "/ship": reply(422, "no stock")})
		saga := assent.Saga{
			Concurrent: true,
			Steps: []assent.SagaStep{
				{Name: "charge", Action: s.url + "/charge", Compensate: s.url + "/refund", CompensateInputs: map[string]assent.Input{"id": {Path: "/id"}}},
				{Name: "ship", Action: s.url + "/ship", Compensate: assent.NoCall, After: []string{"charge"}, Inputs: map[string]assent.Input{"paid": {Step: "charge", Path: "/id"}}},
			},
			Options: assent.TxOptions{Name: "checkout", Labels: map[string]string{"order": "17"}, Outcome: &assent.Outcome{SuccessAny2xx: true, Failure: []int{422}}},
		}
		for range 2 {
			err := client.RunSaga(t.Context(), "back", saga)
			is(t, err, assent.ErrRolledBack)
			var typed *assent.Error
			errors.As(err, &typed)
			refusal := typed.Transaction.Refusal()
			equal(t, [...]any{refusal.Name, refusal.ResponseStatus, refusal.ResponseBody, typed.Transaction.Labels["order"]}, [...]any{"ship", 422, "no stock", "17"})
		}
		s.got(t, "/charge null", `/ship {"paid":7}`, `/refund {"id":7}`)
	})

	t.Run("pays at a provider", func(t *testing.T) {
		var keys atomic.Int32
		s := newService(t, map[string]http.HandlerFunc{
			"/charges": func(w http.ResponseWriter, r *http.Request) {
				if r.Method == http.MethodPut && r.Header.Get("Request-Id") != "" {
					keys.Add(1)
				}
				reply(201, `{"id":"ch_1"}`)(w, r)
			},
			"/payouts":             reply(400, `{"code":"closed"}`),
			"/charges/ch_1/refund": reply(400, `{"code":"already_refunded"}`),
		})
		is(t, client.RunSaga(t.Context(), "keyed", assent.Saga{Steps: []assent.SagaStep{
			{
				Action: s.url + "/charges", Compensate: s.url + "/charges/{id}/refund", Payload: map[string]int{"amount": 5},
				CompensateInputs: map[string]assent.Input{"id": {Path: "/id"}},
				Outcome:          &assent.Outcome{SuccessAny2xx: true}, CompensateOutcome: &assent.Outcome{SuccessAny2xx: true},
				Idempotency: &assent.Idempotency{
					Header: "Request-Id", Lifetime: time.Hour, Method: "PUT", Encoding: "form", LookupURL: s.url + "/keys/{idempotency_key}",
					CompensatePayload: map[string]bool{"all": true}, CompensateEncoding: "json",
					AlreadyUndone: []assent.Refusal{{Status: 400}}, LookupRule: &assent.LookupRule{Result: "/data/0", NotFound: []assent.Refusal{}},
				},
			},
			{
				Action: s.url + "/payouts", Compensate: assent.NoCall, Payload: struct{}{}, Outcome: &assent.Outcome{SuccessAny2xx: true},
				Idempotency: &assent.Idempotency{RefusedBy: []assent.Refusal{{Status: 402}, {Status: 422, AnyAttempt: true}, {Status: 400, Path: "/code", Values: []any{"closed"}}}},
			},
		}}), assent.ErrRolledBack)
		s.got(t, "/charges amount=5", "/payouts {}", `/charges/ch_1/refund {"all":true}`)
		equal(t, keys.Load(), 1)
	})

	t.Run("is not over when the caller stops waiting", func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		s := newService(t, map[string]http.HandlerFunc{"/slow": func(w http.ResponseWriter, _ *http.Request) {
			cancel()
			w.WriteHeader(500)
		}})
		saga := one(s.url+"/slow", nil)
		saga.Options = assent.TxOptions{ParkAfterAttempts: 2, StepTimeouts: map[string]time.Duration{"01": time.Millisecond}}
		is(t, client.RunSaga(ctx, "slow", saga), context.Canceled, assent.ErrOutcomeUnknown)
		node.Skip(time.Hour)
		s.got(t, "/slow null", "/slow null")

		response, err := http.Post(node.URL+"/api/dtmsvr/forceStop", "application/json", strings.NewReader(`{"gid":"slow"}`))
		is(t, err)
		response.Body.Close()
		is(t, client.RunSaga(t.Context(), "slow", saga), assent.ErrRefused, assent.ErrOutcomeUnknown)
	})

	t.Run("rejects mistakes", func(t *testing.T) {
		type lower struct{ amount int }
		for _, saga := range []assent.Saga{
			{},
			{Steps: []assent.SagaStep{{Action: "http://a/pay"}}},
			{Steps: []assent.SagaStep{{Action: assent.NoCall, Compensate: assent.NoCall, After: []string{"typo"}}}},
			{Steps: []assent.SagaStep{{Action: "http://a/pay", Pivot: true, Idempotency: &assent.Idempotency{}}}},
			{Steps: []assent.SagaStep{{Action: "http://a/pay", Compensate: "http://a/refund", Outcome: &assent.Outcome{SuccessAny2xx: true}, Idempotency: &assent.Idempotency{}}}},
			one(assent.NoCall, &lower{amount: 5}),
		} {
			is(t, client.SubmitSaga(t.Context(), "bad", saga), assent.ErrUsage)
		}
		is(t, client.SubmitSaga(t.Context(), "a;b", one(assent.NoCall, nil)), assent.ErrUsage)
		saga := one(assent.NoCall, nil)
		saga.Options.Labels = map[string]string{"not a key": ""}
		is(t, client.SubmitSaga(t.Context(), "bad", saga), assent.ErrInvalidRequest)
	})
}

func TestTCC(t *testing.T) {
	node := assenttest.Start(t)
	run := func(t *testing.T, fn func(context.Context, *assent.TCC) error) error {
		return node.NewClient(assent.Options{}).RunTCC(t.Context(), t.Name(), assent.TxOptions{}, fn)
	}
	at := func(s *service, try string) assent.TCCBranch {
		return assent.TCCBranch{Try: s.url + try, Confirm: s.url + "/confirm", Cancel: s.url + "/cancel", Payload: 1}
	}
	routes := map[string]http.HandlerFunc{"/try": reply(200, `{"Seat":7}`), "/full": reply(409, "full")}

	t.Run("confirms although a response is lost", func(t *testing.T) {
		s := newService(t, routes)
		var held struct{ Seat int }
		fn := func(ctx context.Context, tcc *assent.TCC) error { return tcc.Try(ctx, at(s, "/try"), &held) }
		is(t, losingReplies(t, node, "submit").RunTCC(t.Context(), t.Name(), assent.TxOptions{}, fn))
		equal(t, statusOf(t, node, t.Name()), assent.StatusSucceeded)
		is(t, run(t, fn), assent.ErrGIDTaken)
		equal(t, held.Seat, 7)
		s.got(t, "/try 1", "/confirm 1")
	})

	t.Run("cancels after a refusal", func(t *testing.T) {
		s := newService(t, routes)
		is(t, run(t, func(ctx context.Context, tcc *assent.TCC) error { return tcc.Try(ctx, at(s, "/full"), nil) }), assent.ErrFailure)
		node.Skip(0)
		s.got(t, "/full 1", "/cancel 1")
	})

	t.Run("cancels after a refusal that is ignored", func(t *testing.T) {
		s := newService(t, routes)
		var leaked *assent.TCC
		is(t, run(t, func(ctx context.Context, tcc *assent.TCC) error {
			leaked = tcc
			tcc.Try(ctx, at(s, "/full"), nil)
			return nil
		}), assent.ErrUsage)
		is(t, leaked.Try(t.Context(), at(s, "/try"), nil), assent.ErrUsage)
		node.Skip(0)
		s.got(t, "/full 1", "/cancel 1")
	})

	t.Run("cancels after a panic", func(t *testing.T) {
		defer func() {
			equal(t, recover(), "bug")
			equal(t, statusOf(t, node, t.Name()), assent.StatusFailed)
		}()
		run(t, func(context.Context, *assent.TCC) error { panic("bug") })
	})

	t.Run("nests", func(t *testing.T) {
		s := newService(t, routes)
		outer := at(s, "")
		outer.Try = serve(t, durable.VoidHandler(durable.Unsigned{}, func(ctx context.Context, _ int) error {
			tcc, err := node.NewClient(assent.Options{}).JoinTCC(ctx)
			if err != nil {
				return err
			}
			return tcc.Try(ctx, at(s, "/try"), nil)
		}).ServeHTTP)
		is(t, run(t, func(ctx context.Context, tcc *assent.TCC) error { return tcc.Try(ctx, outer, nil) }))
		node.Skip(0)
		s.got(t, "/try 1", "/confirm 1", "/confirm 1")
	})
}

// Senders with a barrier are tested in internal/integration.
func TestMsg(t *testing.T) {
	node := assenttest.Start(t)
	client := node.NewClient(assent.Options{})

	t.Run("goes to a topic after its delay", func(t *testing.T) {
		s := newService(t, nil)
		is(t, client.Subscribe(t.Context(), "paid", s.url+"/a", ""))
		is(t, client.Subscribe(t.Context(), "paid", s.url+"/b", ""))
		is(t, client.Unsubscribe(t.Context(), "paid", s.url+"/b"))
		steps := []assent.MsgStep{{Action: assent.Topic("paid"), Payload: 1}}
		is(t, client.SubmitMsg(t.Context(), "delayed", assent.Msg{Steps: steps, Delay: 72 * time.Hour}))
		is(t, client.SubmitMsg(t.Context(), "dated", assent.Msg{Steps: steps, DeliverAt: node.Now().Add(72 * time.Hour)}))
		is(t, client.DeleteTopic(t.Context(), "paid"))
		node.Skip(71 * time.Hour)
		s.got(t)
		node.Skip(2 * time.Hour)
		s.got(t, "/a 1", "/a 1")
	})

	t.Run("is sent once by a submit after its prepare", func(t *testing.T) {
		s := newService(t, nil)
		msg := assent.Msg{Steps: []assent.MsgStep{{Action: s.url + "/to", Payload: 1}}, CheckBack: s.url + "/check"}
		is(t, client.PrepareMsg(t.Context(), "prepared", msg))
		equal(t, statusOf(t, node, "prepared"), assent.StatusPrepared)
		is(t, client.SubmitMsg(t.Context(), "prepared", msg))
		node.Skip(time.Hour)
		is(t, client.SubmitMsg(t.Context(), "prepared", msg))
		is(t, client.PrepareMsg(t.Context(), "prepared", msg), assent.ErrRefused, assent.ErrOutcomeUnknown)
		msg.Steps[0].Payload = 2
		is(t, client.PrepareMsg(t.Context(), "prepared", msg), assent.ErrGIDTaken)
		s.got(t, "/to 1")
	})

	t.Run("needs another gid once its check-back has aborted it", func(t *testing.T) {
		s := newService(t, map[string]http.HandlerFunc{"/check": reply(409, "")})
		msg := assent.Msg{Steps: []assent.MsgStep{{Action: s.url + "/to"}}, CheckBack: s.url + "/check"}
		is(t, client.PrepareMsg(t.Context(), "aborted", msg))
		node.Skip(time.Hour)
		err := client.PrepareMsg(t.Context(), "aborted", msg)
		is(t, err, assent.ErrRefused)
		says(t, err, "needs a new gid")
		s.got(t, "/check ")
	})

	t.Run("is checked back if its sender is gone", func(t *testing.T) {
		s := newService(t, nil)
		msg := assent.Msg{Steps: []assent.MsgStep{{Action: s.url + "/to"}}}
		is(t, client.PrepareMsg(t.Context(), "gone", msg), assent.ErrUsage)
		msg.CheckBack = s.url + "/check"
		is(t, client.PrepareMsg(t.Context(), "gone", msg))
		is(t, newClient(t, assent.Options{TotalTimeout: time.Millisecond}).SubmitMsg(t.Context(), "gone", msg), assent.ErrUnavailable, assent.ErrOutcomeUnknown)
		node.Skip(time.Hour)
		s.got(t, "/check ", "/to null")
	})
}
