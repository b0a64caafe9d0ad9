package durable

import (
	"errors"
	"slices"

	"assent.example/assent/internal/core"
)

const typePivot = "pivot_step"

// markEffect adds a Pivot or ReadOnly to a step's event. body is that of a call, which the cluster stores for a
// pivot, to repeat it while the program is down.
func (s *settings) markEffect(begin *event, body string) error {
	switch {
	case s.isPivot && s.trustAnyPage:
		return errors.New("TrustAnyPage is not for a Pivot")
	case s.isPivot:
		begin.Type, begin.Barrier = typePivot, s.usesBarrier
		begin.Payload, begin.Method, begin.Headers = body, s.method, s.header
		begin.RefusedBy, begin.RefusedBy5xx = core.SplitRefusals(s.refusedBy)
	}
	begin.ReadOnly = s.isReadOnly
	return nil
}

func (s *step) isPivot() bool { return s.begin.Type == typePivot }

// checkPivot says why a new pivot must not begin. Like a commit point, it needs the results of the steps that
// a rollback acts on.
func (e *execution) checkPivot() error {
	at := slices.IndexFunc(e.unbegun, (*step).isPivot)
	if at < 0 {
		return nil
	}
	pivot := e.unbegun[at]
	for _, s := range e.steps {
		matters := s.op == opChild || s.isPivot() || (s.op == opAction && s.begin.Compensation != nil)
		if s != pivot && matters && !s.promise.isSeen {
			return usagef("the pivot %s would run beside step %s, and its success commits all earlier steps. Call Get on that future first, or move each branch, with all its steps, into a child workflow", pivot.name, s.name)
		}
	}
	return e.unhandled()
}
