package durable_test

import (
	"errors"
	"strings"
	"testing"

	"assent.example/assent"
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
