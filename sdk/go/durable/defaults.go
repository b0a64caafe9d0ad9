package durable

// A workflow keeps the defaults with which it began, whatever those of the worker's client are. So adding them in a
// rolling deploy changes no workflow in flight.

import (
	"strings"

	"assent.example/assent/internal/core"
)

func (e *execution) rules() core.Rules {
	return core.Rules{Defaults: e.journal.defaults, WithoutReceipts: e.withoutReceipts}
}

func (e *execution) hasStrictErrors() bool  { return e.def.strictErrors.Or(e.rules().HasDefaults()) }
func (e *execution) hasStrictPatches() bool { return e.def.strictPatches.Or(e.rules().HasDefaults()) }

// settingsOf is for a step of this workflow.
func (e *execution) settingsOf(u use, options []Option) (*settings, error) {
	s, err := settingsOf(u, options)
	s.rules = e.rules()
	return s, err
}

// requiresReceipt decides for a step's call, or for that of its compensation.
func (s *settings) requiresReceipt(url string) bool {
	return s.idempotency == nil && s.receipt.Or(!s.isReadOnly && s.rules.RequiresReceipt(url, core.Unset))
}

// markReceipts sets the rule of the step's call, or else of its compensation's, which older nodes read for both.
func (s *settings) markReceipts(begin *event) {
	undo := begin.Compensation
	isUndoneByCall := undo != nil && undo.URL != ""
	if begin.URL != "" {
		begin.RequireReceipt = s.requiresReceipt(begin.URL)
	} else if isUndoneByCall {
		begin.RequireReceipt = s.requiresReceipt(undo.URL)
	}
	if isUndoneByCall && s.requiresReceipt(undo.URL) != begin.RequireReceipt {
		differing := !begin.RequireReceipt
		undo.RequiresOwnReceipt = &differing
	}
}

// untakenPatches returns the ids of the patches that the code has removed, and whose old path the workflow may be on.
func (e *execution) untakenPatches() (ids []string) {
	for _, name := range e.def.changedSteps {
		if id, isPatch := strings.CutPrefix(name, markerPrefix); isPatch && e.rules().HasDefaults() && e.journal.recorded[name] == nil {
			ids = append(ids, id)
		}
	}
	return ids
}

// checkNextInput rejects an input that grows or shrinks whenever it is read and written, as when UnmarshalJSON turns
// euros into cents. One that changes only once is being normalized.
func (e *execution) checkNextInput(text string) error {
	var isRollingBack bool
	e.co.inside(func() { isRollingBack = e.journal.isRollingBack })
	if !e.rules().HasDefaults() || isRollingBack {
		return nil
	}
	once, err := e.def.reread(text)
	if err != nil || once == text {
		return nil
	}
	if twice, err := e.def.reread(once); err == nil && twice == once {
		return nil
	}
	return usagef("the input of ContinueAsNew changes whenever it is read, so the next run would get another value. Give its type a MarshalJSON that undoes its UnmarshalJSON")
}
