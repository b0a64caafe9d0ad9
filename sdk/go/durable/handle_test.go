package durable_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/durable"
)

func TestAWorkflowThatNeverStarted(t *testing.T) {
	scenes(t)("is not found", func(t *testing.T, p *program) {
		w := define(func(flow) error { return nil })
		h := w.Handle(p.deploy(w), p.gid)
		_, ofResult := h.Result(t.Context())
		for _, err := range []error{ofResult, h.Cancel(t.Context(), ""), proceed.Send(t.Context(), h, void{})} {
			var reply *assent.Error
			if !errors.Is(err, assent.ErrNotFound) || !errors.As(err, &reply) || !strings.Contains(err.Error(), "no workflow has the gid "+p.gid) {
				t.Errorf("got %v", err)
			}
		}
	})
}

func TestATimeoutAfterAPivot(t *testing.T) {
	scene := scenes(t)
	for name, option := range map[string]durable.DefineOption{"ends it": durable.CancelOnTimeout(), "lets it book": nil} {
		scene(name, func(t *testing.T, p *program) {
			w := define(func(f flow) error {
				if err := f.Step("pay", p.does("pay"), durable.Pivot{}); err != nil {
					return err
				}
				f.Sleep("settlement", 2*time.Hour)
				return f.Step("book", p.does("book"), durable.CompensateVoid(p.does("unbook")))
			}, durable.Timeout(time.Hour), option)
			h := must(w.Start(t.Context(), p.deploy(w), p.gid, void{}))
			p.node.Skip(3 * time.Hour)
			if _, err := h.Result(t.Context()); (err == nil) != (option == nil) {
				t.Fatalf("got %v", err)
			}
		})
	}
}
