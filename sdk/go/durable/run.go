package durable

// Invariants
//   - A step starts only when the cluster's last response shows it as open, and half of the lease is left. So
//     it is on record with its compensation, and no rollback had begun.
//   - The function gets no result while a checkpoint is in flight, so the cluster's timers and this run's
//     results reach the journal in the order in which the function saw them.
//   - The run ends, suspends or fails the workflow only when none of its attempts is running.
//   - A pivot that a response shows as due starts even if the run is closing. The cluster takes it for sent from then
//     on, and may never allow a repeat.

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"assent.example/assent"
	"assent.example/assent/internal/core"
)

const (
	// Until the cluster names it.
	defaultLease       = 5 * time.Second
	heartbeatsPerLease = 6
	// A hung node times out early enough to renew at another.
	attemptsPerLease = 4
	// A long journal is expensive to replay. So after starting a child, the run polls for its end.
	childPollRowsMin = 100
	childPollMin     = 20 * time.Millisecond
	childPollPerRow  = 10 * time.Millisecond
)

// A run drives a workflow from taking the lease until it ends or only waits. One goroutine owns it. The others
// reach it through its inbox.
type run struct {
	wire wire
	def  *definition
	gid  string
	id   string
	// ctx ends when the run halts, and then nothing more is sent.
	ctx  context.Context
	halt context.CancelFunc
	// done is closed at the end. After that, others may read view.
	done   chan struct{}
	inbox  inbox
	leased leaseWatch

	execution *execution
	// kept is the function of an earlier run, while this one asks for its lease.
	kept *suspendedFunction
	view *view
	// trace is the workflow's, for a run whose request had none.
	trace core.Trace
	open  map[string]openStep
	// running has each attempt until its end has been taken into a checkpoint.
	running map[string]runningAttempt
	// ended has the ends of attempts that are in no checkpoint yet.
	ended          []*event
	eventLimit     int
	seq            int
	sentAt         time.Time
	answeredAt     time.Time
	childStartedAt time.Time
	isClosing      bool
	mustCheckpoint bool

	stepContext func(context.Context) context.Context
	// replaysSteps is for tests. The ends of attempts then wait in unreplayed until the function has begun again.
	replaysSteps bool
	unreplayed   []*event
	watcher      core.ValueWatcher
}

type runningAttempt struct {
	cancel context.CancelCauseFunc
	// A call is left to finish in a rollback, so that it does not arrive after its compensation. So is code with
	// a key and a pivot, whose result the rollback needs.
	endsAtRollback bool
}

// An inbox queues calls for the run's goroutine.
type inbox struct {
	mu    sync.Mutex
	calls []func()
	wake  chan struct{}
}

func (i *inbox) post(call func()) {
	i.mu.Lock()
	i.calls = append(i.calls, call)
	i.mu.Unlock()
	select {
	case i.wake <- struct{}{}:
	default:
	}
}

func (i *inbox) drain() {
	i.mu.Lock()
	calls := i.calls
	i.calls = nil
	i.mu.Unlock()
	for _, call := range calls {
		call()
	}
}

func newRun(ctx context.Context, w wire, def *definition, gid string, watcher core.ValueWatcher) *run {
	r := &run{
		wire: w, def: def, gid: gid, id: assent.NewGID(), watcher: watcher,
		done:       make(chan struct{}),
		inbox:      inbox{wake: make(chan struct{}, 1)},
		running:    map[string]runningAttempt{},
		eventLimit: eventsMax,
	}
	r.ctx, r.halt = context.WithCancel(runContext(ctx, w))
	r.execution = r.newExecution()
	return r
}

// runContext takes only the trace from the request that begins a run. Its other values would be missing in a replay,
// and a step that looks for a database transaction there must not find its caller's.
func runContext(request context.Context, w wire) context.Context {
	return core.WithEarlyRefusals(core.WithTrace(context.Background(), w.Trace(request)))
}

func (r *run) newExecution() *execution {
	e := newExecution(r.def, r.gid, newJournal(), nil)
	e.inbox.Store(&r.inbox)
	e.onStray = func(err error) {
		// The run may have ended, and then nothing else reports it.
		e.logger.Error("workflow is misused", "gid", e.gid, "workflow", e.def.name, "error", err)
		e.inbox.Load().post(func() {})
	}
	e.logger, e.watcher, e.withoutReceipts = r.wire.Logger(), r.watcher, r.wire.WithoutReceipts()
	e.callTimeout = r.wire.CallTimeout()
	return e
}

// refresh says that the cluster has something new for the run.
func (r *run) refresh() { r.inbox.post(func() { r.mustCheckpoint = true }) }

// signalled says that the cluster has accepted this signal, so the run need not ask for it.
func (r *run) signalled(name, data string) {
	r.inbox.post(func() { r.mustCheckpoint = !r.execution.offerSignal(name, data) || r.mustCheckpoint })
}

// close starts no further attempt but that of a due pivot, and suspends when the running ones have ended.
func (r *run) close() { r.inbox.post(func() { r.isClosing = true }) }

// create makes the workflow with its first steps.
func (r *run) create(ctx context.Context, request *startRequest, input string) error {
	r.execution.journal.hasDefaults = true
	r.execution.start(input)
	events, _ := r.nextBatch()
	if r.execution.ending.isBroken() {
		return r.execution.ending.err
	}
	request.Run, request.Events = r.id, events
	r.seq, r.sentAt = 1, time.Now()
	v, err := r.wire.start(ctx, request)
	if err == nil {
		r.take(v)
	}
	return err
}

// resume takes the response that granted the lease, to a request made at askedAt.
func (r *run) resume(v *view, askedAt time.Time) {
	r.sentAt = askedAt
	if v.Run.Resumed && r.kept != nil {
		r.execution = r.kept.execution
		r.execution.inbox.Store(&r.inbox)
	} else {
		r.kept.drop()
	}
	r.kept = nil
	r.take(v)
}

func (r *run) drive() {
	for r.view.Run != nil && r.ctx.Err() == nil {
		if r.execution.co == nil {
			if !r.view.Run.parksWithoutReceipt() {
				// If the report is lost, the lease expires.
				_, _ = r.send(r.stopBy(errNotFinalized), 0)
				return
			}
			r.execution.start(r.view.Run.Input)
		}
		if err := r.turn(); err != nil {
			// The lease expires, and the callback resumes the workflow.
			if r.ctx.Err() == nil {
				r.report(err)
			}
			return
		}
	}
}

// finish cancels the attempts, and ends the function's goroutine unless the worker may keep that.
func (r *run) finish(suspended *suspendedFunctions) {
	r.halt()
	r.leased.stop()
	if r.view != nil && r.view.Resumption != nil && r.execution.ending == nil && !r.replaysSteps {
		suspended.keep(r.execution, *r.view.Resumption)
	} else {
		r.execution.close()
	}
	close(r.done)
}

func (r *run) report(err error) {
	args := []any{"gid", r.gid, "workflow", r.def.name, "error", err}
	var traced *tracedError
	if errors.As(err, &traced) {
		args = append(args, "stack", traced.Stack)
	}
	r.wire.Logger().Error("workflow has stopped, and is resumed later", args...)
}

func (r *run) turn() error {
	if len(r.unreplayed) > 0 {
		return r.replay()
	}
	events, holdsTimers := r.nextBatch()
	if r.ctx.Err() != nil {
		return nil
	}
	timerMs := r.view.Run.TimerInMs
	if holdsTimers {
		timerMs = nil
	}
	// A timer that is overdue goes before any step that would start now.
	if len(events) > 0 || r.mustCheckpoint || r.sinceSent() > r.lease()/2 || (timerMs != nil && *timerMs == 0) {
		return r.checkpoint(events, holdsTimers)
	}
	r.startAttempts()
	due := r.lease() / heartbeatsPerLease
	consider := func(d time.Duration) {
		if d > 0 {
			due = min(due, d)
		}
	}
	consider(r.childPoll())
	if timerMs != nil {
		consider(milliseconds(*timerMs))
	}
	if undo := r.view.Run.Compensation; undo != nil {
		consider(milliseconds(undo.RetryInMs))
	}
	for _, open := range r.open {
		consider(milliseconds(open.RetryInMs))
	}
	r.sleep(due - time.Since(r.answeredAt))
	return nil
}

// replay begins the function again, so that it gets no result of code that it has run itself.
func (r *run) replay() error {
	r.ended, r.unreplayed = slices.Concat(r.execution.close(), r.ended, r.unreplayed), nil
	r.execution = r.newExecution()
	v, err := r.send(nil, 0)
	if err == nil {
		r.take(v)
	}
	return err
}

// sleep ends when there is news. When the time is up instead, a checkpoint is due.
func (r *run) sleep(d time.Duration) {
	if len(r.ended)+len(r.unreplayed) > 0 {
		return
	}
	timer := time.NewTimer(max(time.Millisecond, d))
	defer timer.Stop()
	select {
	case <-r.inbox.wake:
	case <-r.ctx.Done():
	case <-timer.C:
		r.mustCheckpoint = true
	}
}

// sinceSent also asks the wall clock, because only that runs while the machine is suspended.
func (r *run) sinceSent() time.Duration {
	return max(time.Since(r.sentAt), time.Since(r.sentAt.Round(0)))
}

func (r *run) lease() time.Duration {
	if r.view == nil || r.view.Run == nil || r.view.Run.LeaseMs == 0 {
		return defaultLease
	}
	return milliseconds(r.view.Run.LeaseMs)
}

// childPoll is 0 if the run does not poll.
func (r *run) childPoll() time.Duration {
	if r.view == nil || r.childStartedAt.IsZero() {
		return 0
	}
	age, rows := time.Since(r.childStartedAt), r.view.Run.Rows
	if rows < childPollRowsMin || age >= time.Duration(rows)*childPollPerRow {
		return 0
	}
	return max(childPollMin, age/8)
}

func (r *run) startAttempts() {
	undo := r.view.Run.Compensation
	if r.isClosing {
		undo = nil
	}
	if r.view.Status != statusPrepared {
		if undo != nil && len(r.running) == 0 {
			r.compensate(undo)
		}
		return
	}
	if end := r.execution.ending; end != nil && !end.hasReturned() {
		return
	}
	if undo != nil && !r.isRunning(undo.Name) {
		r.compensate(undo)
	}
	for _, s := range r.execution.openSteps() {
		open, isOpen := r.open[s.name]
		if r.isClosing && !open.isDuePivot() {
			continue
		}
		if s.work != nil && isOpen && open.RetryInMs == 0 && !r.isRunning(s.name) && !r.isExhausted(s) {
			r.start(&attempt{step: s, op: opAction}, &open)
		}
	}
}

func (r *run) isRunning(name string) bool {
	_, ok := r.running[name]
	return ok
}

func (r *run) compensate(due *openStep) {
	if due.RetryInMs > 0 || r.execution.checkCompensable(due) != nil {
		return
	}
	s := r.execution.find(due.Name)
	if due.Resolve {
		r.start(&attempt{step: s, op: opAction}, due)
	} else {
		r.start(&attempt{step: s, op: opRollback, result: r.execution.resultData(s.name), isInDoubt: r.execution.isInDoubt(s.name)}, due)
	}
}

func (r *run) start(a *attempt, open *openStep) {
	name := a.step.name
	a.open, a.key, a.waited = *open, open.Key, r.sinceSent()
	a.def, a.strays, a.stepContext = r.def, &r.execution.strays, r.stepContext
	a.branch = core.Branch{GID: r.gid, TransType: "workflow", BranchID: cmp.Or(open.BranchID, name), Op: a.op}
	a.branch = core.WithHints(a.branch, func(name string) string { return open.BarrierHints[name] })
	// A barrier would skip a compensation that has had no action.
	if a.step.op == opCleanup {
		a.branch.Op = opAction
	}
	// A call has left already, and nobody repeats a pivot that has neither a key nor a barrier.
	parent := r.leased.ctx
	if a.step.work.call != nil || (a.step.isPivot() && a.key == nil && !a.step.begin.Barrier) {
		parent = r.ctx
	}
	ctx, cancel := context.WithCancelCause(core.WithTrace(parent, r.trace))
	r.running[name] = runningAttempt{cancel, a.op == opAction && a.step.work.call == nil && a.key == nil && !a.step.isPivot()}
	go func() {
		defer cancel(nil)
		end := a.run(ctx, r.wire)
		r.inbox.post(func() {
			if r.replaysSteps {
				r.unreplayed = append(r.unreplayed, end)
			} else {
				r.ended = append(r.ended, end)
			}
		})
	}()
}

var errRollingBack = errors.New("the workflow is being rolled back")

func (r *run) take(v *view) {
	// A late copy of the first request may have got this run the lease of the next generation. Its function has the
	// old input, and would continue as new a second time.
	if r.view != nil && v.Generation != r.view.Generation {
		v.Run = nil
	}
	r.view, r.answeredAt = v, time.Now()
	if v.Run == nil {
		return
	}
	r.leased.renew(r.ctx, r.lease()-r.sinceSent())
	if v.Run.Trace.Parent != "" && core.TraceFrom(r.ctx).Parent == "" {
		r.trace = core.Trace(v.Run.Trace)
	}
	r.open = make(map[string]openStep, len(v.Run.Open))
	for _, open := range v.Run.Open {
		r.open[open.Name] = open
	}
	r.execution.journal.merge(v)
	for _, a := range r.running {
		if v.Status == statusAborting && a.endsAtRollback {
			a.cancel(errRollingBack)
		}
	}
}
