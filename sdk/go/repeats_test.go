package assent_test

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/assenttest"
)

func TestARepeatedGID(t *testing.T) {
	node := assenttest.Start(t)
	client := node.Client
	msgOf := func(s *service, payload int) assent.Msg {
		return assent.Msg{Steps: []assent.MsgStep{{Action: s.url + "/to", Payload: payload}}, CheckBack: s.url + "/check"}
	}
	commit := func(context.Context) error { return nil }
	never := func(context.Context) error { panic("the function ran again") }

	t.Run("settles a message whose outcome was unknown", func(t *testing.T) {
		s := newService(t, nil)
		is(t, client.DoAndSubmit(t.Context(), t.Name(), msgOf(s, 1), func(context.Context) error { return errors.New("lost") }), assent.ErrOutcomeUnknown)
		node.Skip(0)
		is(t, client.DoAndSubmit(t.Context(), t.Name(), msgOf(s, 1), never))
		is(t, client.DoAndSubmit(t.Context(), t.Name(), msgOf(s, 2), never), assent.ErrGIDTaken)
		s.got(t, "/check ", "/to 1")
	})

	t.Run("waits for the delivery only if it is asked to", func(t *testing.T) {
		msg := msgOf(newService(t, nil), 1)
		msg.Delay = time.Hour
		is(t, client.DoAndSubmit(t.Context(), t.Name(), msg, commit))
		is(t, client.DoAndSubmit(t.Context(), t.Name(), msg, never))
		msg.Options.WaitResult = true
		is(t, client.DoAndSubmit(t.Context(), t.Name(), msg, never), assent.ErrRefused, assent.ErrOutcomeUnknown)
		node.Skip(2 * time.Hour)
		is(t, client.DoAndSubmit(t.Context(), t.Name(), msg, never))
	})

	t.Run("is no success after a message without a local transaction", func(t *testing.T) {
		msg := msgOf(newService(t, nil), 1)
		is(t, client.SubmitMsg(t.Context(), t.Name(), assent.Msg{Steps: msg.Steps}))
		is(t, client.DoAndSubmit(t.Context(), t.Name(), msg, never), assent.ErrRefused, assent.ErrOutcomeUnknown)
	})

	t.Run("says that an aborted message needs another gid", func(t *testing.T) {
		msg := msgOf(newService(t, map[string]http.HandlerFunc{"/check": reply(409, "")}), 1)
		says(t, client.DoAndSubmit(t.Context(), t.Name(), msg, commit), "used no barrier")
		err := client.DoAndSubmit(t.Context(), t.Name(), msg, never)
		is(t, err, assent.ErrRefused)
		says(t, err, "needs a new gid")
	})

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
