package durable

// What a rollback needs of a replay: the compensations in code, and those that a deploy has added.

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"assent.example/assent"
)

// reach returns the step, or nil. In a rollback, steps that were inserted before it never ran, so they
// get zero values to let the function get there.
func (e *execution) reach(name string) *step {
	if e.journal.isRollingBack {
		e.skipTo(name, func(s *step) bool { return !s.isBegun })
	}
	return e.find(name)
}

// resultData is nil if the step has no result on record.
func (e *execution) resultData(name string) *string {
	result := e.journal.results[name]
	if result == nil || result.Status != statusSucceed || strings.HasPrefix(result.Data, unrecordedPrefix) {
		return nil
	}
	data := result.Data
	return &data
}

// checkCompensable says why today's code cannot compensate the step.
func (e *execution) checkCompensable(due *openStep) error {
	s := e.reach(due.Name)
	var what string
	switch {
	case s == nil || s.work == nil || (s.work.compensate == nil && !due.Resolve):
		what = "the function does not reach the compensation of step " + due.Name
	case due.Key != nil && s.begin.Idempotency == nil:
		// Without its key, a repeat would do the work twice.
		what = fmt.Sprintf("step %s has begun with an idempotency key, and has none now", due.Name)
	// A cleanup has no row that would place it before or after a patch.
	case s.op == opCleanup:
		return e.checkPatches(nil)
	default:
		if data := e.resultData(s.name); data != nil {
			value, _ := s.decode(*data) // The compensation reports that error.
			return cmp.Or(s.checkResultStable(e.journal.results[s.name]), e.checkResultFields(s, *data, value))
		}
		return nil
	}
	if e.ending.isBroken() {
		return e.ending.err
	}
	return e.nondeterminism("%s. Deploy the earlier code, or do it by hand and mark it as done", what)
}

// mayLackCompensation reports whether a deploy may have added one that is in no checkpoint yet.
func (e *execution) mayLackCompensation() bool {
	return len(e.additions) > 0 || len(e.unreachedWithoutCompensation()) > 0
}

func (e *execution) unreachedWithoutCompensation() []string {
	var names []string
	for _, r := range e.journal.steps {
		if r.lacksCompensation() && !r.isMarker() && e.find(r.Name) == nil {
			names = append(names, r.Name)
		}
	}
	return names
}

// checkCompensations says why the rollback must not end with the compensations that are on record.
func (e *execution) checkCompensations() error {
	// An inserted step may have begun, and gets no result any more.
	for _, name := range e.unreachedWithoutCompensation() {
		e.skipTo(name, func(*step) bool { return true })
	}
	if e.unrecordable != nil {
		return e.unrecordable
	}
	cause := ""
	if e.ending.isBroken() {
		if len(e.additions) > 0 {
			return e.ending.err
		}
		cause = fmt.Sprintf(" (%v)", e.ending.err)
	}
	for _, name := range e.unreachedWithoutCompensation() {
		if !e.def.isWaived(name) {
			return e.nondeterminism("step %s has no compensation on record, and the function does not get there to show whether it has one now%s. %s", name, cause, wayOut)
		}
	}
	return nil
}

// commit passes a commit point. It has no row, so a deploy can add, move or remove one. It never waits,
// because that could change the order in which a replay gets its results.
func (e *execution) commit() error {
	e.checkStray()
	e.checkUnwinding("flow.Commit")
	if e.journal.isRollingBack || e.skipped > 0 {
		return e.unhandled()
	}
	if e.ending != nil {
		e.park()
	}
	for _, s := range e.steps {
		if s.hasEffect() && !s.promise.isSeen {
			e.stop(usagef("flow.Commit comes before the function has waited for step %s. Call Get on its future first", s.name))
		}
	}
	if err := e.unhandled(); errors.Is(err, assent.ErrUsage) {
		e.stop(err)
	} else if err != nil {
		return err
	}
	e.uncommitted = append(e.uncommitted, e.succeeded...)
	e.succeeded = nil
	return nil
}

// recordCommit goes before the steps and the failure that follow the commit point. It cannot be undone,
// so code that does not fit the journal records none.
func (e *execution) recordCommit(b *batch) {
	if len(e.uncommitted) > 0 && !e.journal.isRollingBack && !b.isFull() && len(e.unreached()) == 0 {
		b.add(&event{Type: "commit", Steps: e.uncommitted})
		e.uncommitted = nil
	}
}
