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

func TestALateCancellation(t *testing.T) {
	scenes(t)("does not pass for a rollback", func(t *testing.T, p *program) {
		w := define(func(flow) error { return nil })
		h := must(w.Start(t.Context(), p.deploy(w), p.gid, void{}))
		must(h.Result(t.Context()))
		if err := h.Cancel(t.Context(), ""); !errors.Is(err, assent.ErrRefused) || !errors.Is(err, assent.ErrOutcomeUnknown) {
			t.Errorf("got %v", err)
		}
	})
}
