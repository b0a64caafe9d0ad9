package durable

// What a run sends in its next checkpoint, and how it recovers from one that the cluster rejects.

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"assent.example/assent"
)

const (
	// The cluster needs only the earliest.
	retriesNamedMax = 5
	// A turn at a limited target that comes this soon is not worth a suspension and a callback.
	queuedMsMax = 500
	// The cluster takes an exhausted step's data beyond the workflow's limits only if it is short.
	exhaustedDetailBytesMax = 100
)

// nextBatch also reports whether the function may still take a signal, which no later timer must overtake.
func (r *run) nextBatch() (events []*event, holdsTimers bool) {
	r.inbox.drain()
	b, e := newBatch(r.eventLimit), r.execution
	hasEnded := len(r.ended) > 0
	for len(r.ended) > 0 && !b.isFull() {
		end := r.ended[0]
		r.ended = r.ended[1:]
		delete(r.running, end.Name)
		if end.isResult() {
			e.fresh = append(e.fresh, end)
			continue
		}
		b.add(end)
		if end.Type == "attempt" && end.Op == opAction {
			r.noteFailure(end)
		}
	}
	e.advance(b)
	r.giveUpOptionalSteps(b)
	if b.children > 0 {
		r.childStartedAt = time.Now()
	}
	events = b.events
	if len(r.running) == 0 && !b.isFull() {
		if r.view == nil || r.view.Status == statusPrepared {
			events = append(events, r.lastEventsOfSteps()...)
		} else {
			events = append(events, r.lastEventsOfRollback(hasEnded || len(events) > 0)...)
		}
	}
	return events, (b.isFull() || e.ending.isBroken()) && len(e.journal.pendingSignals) > 0
}

func (r *run) noteFailure(end *event) {
	open := r.open[end.Name]
	open.Attempts, open.RetryInMs = open.Attempts+1, end.RetryInMs
	open.Exhausted = open.Exhausted || end.Response != ""
	r.open[end.Name] = open
	if s := r.execution.find(end.Name); s != nil {
		r.failIfExhausted(s, end.Detail)
	}
}

func (r *run) isExhausted(s *step) bool {
	open := r.open[s.name]
	if s.work == nil || s.work.retry.MaxAttempts == 0 || open.Exhausted {
		return false
	}
	// A single attempt says that the step must never be repeated.
	if s.work.retry.MaxAttempts == 1 {
		return open.Attempts >= 1
	}
	return open.Attempts-open.Excused >= s.work.retry.MaxAttempts
}

// failIfExhausted does not tell the function: the step may have taken effect, which only a rollback undoes.
func (r *run) failIfExhausted(s *step, detail string) {
	if !s.isOptional && r.isExhausted(s) {
		err := &ExhaustedError{Step: s.name, Attempts: r.open[s.name].Attempts, Detail: detail}
		r.execution.end(&ending{reason: rollbackReason(err), isEarly: true})
	}
}

// giveUpOptionalSteps lets the cluster decide, as only it knows whether a key was sent.
func (r *run) giveUpOptionalSteps(b *batch) {
	if len(r.open) == 0 || r.view.Status != statusPrepared || r.execution.ending.isBroken() {
		return
	}
	for _, s := range r.execution.openSteps() {
		if !s.isOptional || r.isRunning(s.name) || b.isFull() || !r.isExhausted(s) {
			continue
		}
		attempts := r.open[s.name].Attempts
		failure := stepFailure{Attempts: &attempts}
		if last := slices.IndexFunc(b.events, func(e *event) bool { return e.Type == "attempt" && e.Name == s.name }); last >= 0 {
			failure.Detail = truncate(b.events[last].Detail, exhaustedDetailBytesMax)
		}
		b.add(&event{Type: "exhausted", Name: s.name, Data: failure.String()})
	}
}

// lastEventsOfSteps ends the run if nothing is left to start.
func (r *run) lastEventsOfSteps() []*event {
	e := r.execution
	open := e.openSteps()
	var names []string
	for _, s := range open {
		if s.work != nil {
			names = append(names, s.name)
			r.failIfExhausted(s, "")
		}
	}
	if e.ending != nil && !e.ending.hasReturned() {
		return r.eventsOf(e.conclusion())
	}
	var undo *openStep
	if r.view != nil {
		undo = r.view.Run.Compensation
	}
	if slices.ContainsFunc(names, func(name string) bool { return r.open[name].isDuePivot() }) {
		return nil
	}
	if !r.isClosing {
		isDue := slices.ContainsFunc(names, func(name string) bool { return r.open[name].isImminent() })
		polls := r.childPoll() > 0 && slices.ContainsFunc(open, func(s *step) bool { return s.op == opChild })
		if isDue || polls {
			return nil
		}
		if undo != nil && undo.isImminent() {
			return r.stopBy(e.checkCompensable(undo))
		}
	}
	// The next run does not have the code of a compensation, and a child that has returned is not called back.
	if e.ending != nil && undo == nil && !slices.ContainsFunc(open, (*step).hasEffect) {
		return r.eventsOf(e.conclusion())
	}
	slices.SortStableFunc(names, func(a, b string) int { return cmp.Compare(r.open[a].RetryInMs, r.open[b].RetryInMs) })
	suspension := r.suspension()
	suspension.Retries = names[:min(len(names), retriesNamedMax)]
	return []*event{suspension}
}

// lastEventsOfRollback may ask for a suspension, which the cluster declines while a compensation in code is due.
func (r *run) lastEventsOfRollback(hasNews bool) []*event {
	e, due := r.execution, r.view.Run.Compensation
	if r.isClosing {
		suspension := r.suspension()
		suspension.Force = true
		return []*event{suspension}
	}
	if !hasNews && due != nil && due.isImminent() {
		return r.stopBy(e.checkCompensable(due))
	}
	// The check may run the function past where it was, which no compensation in code must see.
	force := e.mayLackCompensation()
	if err := e.checkCompensations(); err != nil {
		return r.stopBy(err)
	}
	return []*event{{Type: "suspend", Force: force}}
}

func (o openStep) isDuePivot() bool { return o.Pivot && o.RetryInMs == 0 }

func (o openStep) isImminent() bool {
	return o.RetryInMs == 0 || (o.Queued && o.RetryInMs <= queuedMsMax)
}

// stopBy returns no event for a nil error.
func (r *run) stopBy(err error) []*event {
	if err == nil {
		return nil
	}
	// Before the creation, the caller of Start gets it.
	if r.view == nil {
		r.execution.ending = &ending{err: err}
	} else {
		r.report(err)
	}
	return []*event{{Type: "error", ErrorKind: errorKind(err), Detail: truncate(errorDetail(err), reasonBytesMax), trace: traceOf(err, r.def.source)}}
}

func (r *run) eventsOf(end *ending) []*event {
	switch {
	case end.hasReturned():
		return []*event{end.last}
	case end.isBroken():
		return r.stopBy(end.err)
	}
	return []*event{{Type: "fail", Reason: end.reason}, r.suspension()}
}

// suspension builds a suspend event. A rollback may have begun meanwhile, so Unchecked tells the cluster if this run
// has not checked for compensations that a deploy has added.
func (r *run) suspension() *event {
	return &event{Type: "suspend", Unchecked: r.execution.mayLackCompensation()}
}

func (r *run) checkpoint(events []*event, holdsTimers bool) error {
	known := r.view.Run.Rows
	// Reporting zero known rows keeps the cluster from firing a timer ahead of a signal.
	if holdsTimers {
		known = 0
	}
	v, err := r.send(events, known)
	if errors.Is(err, assent.ErrInvalidRequest) && len(events) > 0 {
		v, err = r.recoverFrom(err, events)
	}
	if err == nil {
		r.take(v)
	}
	return err
}

// recoverFrom never drops the end of an attempt, or the step would be repeated. The function has seen results that
// are not recorded, so it is replayed into smaller checkpoints, until the culprit stands alone.
func (r *run) recoverFrom(rejection error, events []*event) (*view, error) {
	// The events that end a run come on top of the limit.
	count := min(len(events), r.eventLimit)
	isAlone := count == 1
	var kept []*event
	for _, end := range events {
		// The result of a wait is not kept, because a replay takes its signal again.
		_, isOpen := r.open[end.Name]
		if end.isResult() && isOpen && isAlone {
			kept = append(kept, substituteFor(end, rejection))
		} else if !isAlone && ((end.isResult() && isOpen) || end.Type == "attempt" || end.Type == "compensated") {
			kept = append(kept, end)
		}
	}
	r.eventLimit = (count + 1) / 2
	if isAlone {
		r.eventLimit = eventsMax
	}
	r.ended = slices.Concat(kept, r.execution.close(), r.ended)
	// What the cluster rejects would be rejected again, so it becomes the workflow's error.
	isStopped := isAlone && !slices.ContainsFunc(kept, (*event).isResult)
	if isStopped && len(r.running) == 0 && len(r.ended) == 0 {
		return r.send(r.stopBy(rejection), 0)
	}
	r.execution = r.newExecution()
	if isStopped {
		r.execution.end(&ending{err: rejection})
	}
	return r.send(nil, 0)
}

// substituteFor is what is recorded of a result that the cluster has rejected.
func substituteFor(result *event, rejection error) *event {
	if short := shortened(result, rejection.Error()); short != nil {
		return short
	}
	// Only an operator repeats the step.
	return &event{
		Type: "attempt", Name: result.Name, Op: opAction, request: request{Outcome: "unknown"}, ErrorKind: "other",
		Detail:    truncate("has ended, but that cannot be recorded, and a retry repeats it: "+rejection.Error(), detailBytesMax),
		RetryInMs: backoffMax.Milliseconds(),
	}
}

func (r *run) send(events []*event, known int) (*view, error) {
	r.seq++
	r.mustCheckpoint, r.sentAt = false, time.Now()
	request := checkpointRequest{GID: r.gid, Run: r.id, Seq: r.seq, Known: known, Generation: r.view.Generation, Events: events}
	// With every checkpoint, because a cancellation or a timeout can end the workflow at any time.
	request.Unread = r.execution.unreadWaits()
	return r.wire.checkpoint(r.ctx, request, r.lease()/attemptsPerLease)
}
