package durable

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"assent.example/assent/internal/core"
)

// The data of a wait's result if the repeatable signal in its slot was invalid. It is stored.
const rejectedData = `"rejected"`

// A Signal is a message to a workflow, with data of type T. It may be sent before the workflow waits for it.
// If its data does not decode into T, or fails its [Validator], the workflow is stuck until code is deployed that
// can read it. Only a signal that no SDK has sent is rejected instead, and the wait goes on.
type Signal[T any] struct {
	name         string
	isRepeatable bool
}

// NewSignal declares a signal that arrives at most once in a workflow.
func NewSignal[T any](name string) Signal[T] { return Signal[T]{name: name} }

// NewRepeatableSignal declares a signal that can arrive many times. Each wait takes the next one, in their order.
func NewRepeatableSignal[T any](name string) Signal[T] {
	return Signal[T]{name: name, isRepeatable: true}
}

// Key tells several signals of one kind apart, such as the approvals of two people.
func (s Signal[T]) Key(key string) Signal[T] {
	if plain := s.name + ":" + key; namePattern.MatchString(plain) {
		s.name = plain
	} else {
		s.name = StepName(s.name, key)
	}
	return s
}

// Wait returns the signal's data, or an error that matches [ErrTimeout].
func (s Signal[T]) Wait(flow *Flow, options ...WaitOption) (T, error) {
	return s.WaitAsync(flow, options...).Get()
}

// WaitAsync starts a [Signal.Wait], and does not wait for it. A wait for a repeatable signal that loses a [Select]
// takes nothing, and the next WaitAsync goes on with it. For that, neither may have a timeout of its own.
func (s Signal[T]) WaitAsync(flow *Flow, options ...WaitOption) *Future[T] {
	if !s.isRepeatable {
		return begin[T](flow, s.name, func() (*step, error) { return waitStep[T](options) })
	}
	if err := flow.checkGoroutine("signal " + s.name); err != nil {
		return &Future[T]{err: err}
	}
	wait, err := waitStep[T](options)
	future := &Future[T]{flow: flow}
	flow.e.co.inside(func() {
		if err = cmp.Or(checkName(s.name, "its name"), err); err != nil {
			flow.e.stop(usagef("signal %s: %v", truncate(s.name, 100), err))
		}
		flow.e.checkUnwinding("signal " + s.name)
		future.promise = flow.e.takeRepeatable(s.name, wait)
	})
	return future
}

// Close closes a repeatable signal for the rest of this run, so that later senders are refused. It returns the signals
// that were accepted, and that the function has not got.
func (s Signal[T]) Close(flow *Flow) (queued []T, err error) {
	if err := flow.checkGoroutine("signal " + s.name); err != nil {
		return nil, err
	}
	for {
		var waits []*promise
		flow.e.co.inside(func() {
			if err := cmp.Or(checkName(s.name, "its name"), require(s.isRepeatable, "only a repeatable signal can be closed")); err != nil {
				flow.e.stop(usagef("signal %s: %v", truncate(s.name, 100), err))
			}
			waits = flow.e.takeClosing(s.name, decoderOf[T]())
		})
		for _, wait := range waits {
			var data T
			if data, err = (&Future[T]{flow: flow, promise: wait}).Get(); err == nil {
				queued = append(queued, data)
			} else if !errors.Is(err, ErrTimeout) {
				return queued, err
			}
		}
		if err != nil {
			return queued, nil
		}
	}
}

// takeClosing adds a closing wait. It comes after one that has lost a Select, which the cluster ends too.
func (e *execution) takeClosing(signal string, decode decoder) (waits []*promise) {
	e.checkUnwinding("signal " + signal)
	closing := &step{op: opWait, begin: &event{Type: "closing_wait"}, decode: decode, promise: &promise{}}
	if last := e.queues[signal]; last != nil && !last.promise.isSeen {
		waits = append(waits, last.promise)
	}
	if !e.takeSlot(signal, closing) {
		e.park()
	}
	return append(waits, closing.promise)
}

func waitStep[T any](options []WaitOption) (*step, error) {
	s, err := applyAll(&settings{isWait: true}, options)
	begin := &event{Type: opWait, DurationMs: core.RoundUp(s.timeout, time.Millisecond)}
	if !s.deadline.IsZero() {
		err = cmp.Or(err, require(s.timeout == 0, "it has both a Timeout and a Deadline"))
		begin = &event{Type: "wait_until", UntilMs: unixMs(s.deadline)}
	}
	return &step{op: opWait, begin: begin, decode: decoderOf[T]()}, err
}

func (s *step) isEndless() bool { return s.begin.Type == opWait && s.begin.DurationMs == 0 }

func (e *execution) takeRepeatable(signal string, wait *step) *promise {
	last := e.queues[signal]
	if last != nil && !last.promise.isSeen {
		if !last.isEndless() || !wait.isEndless() {
			e.stop(usagef("an earlier wait for the signal %s is still open, and would take the next one. Use that future again, or give neither a timeout", signal))
		}
		return last.promise
	}
	wait.promise = &promise{}
	if !e.takeSlot(signal, wait) {
		e.park()
	}
	return wait.promise
}

// takeSlot names the nth wait for a repeatable signal after its nth slot, such as plan#3.
func (e *execution) takeSlot(signal string, wait *step) bool {
	wait.slot = 1
	if last := e.queues[signal]; last != nil {
		wait.slot = last.slot + 1
	}
	wait.name = fmt.Sprintf("%s#%d", signal, wait.slot)
	wait.begin.Name = wait.name
	e.queues[signal] = wait
	return e.take(wait)
}

// takeNextSlot goes on waiting after an invalid signal.
func (e *execution) takeNextSlot(rejected *step) {
	signal, _, _ := strings.Cut(rejected.name, "#")
	begin := *rejected.begin
	e.takeSlot(signal, &step{op: opWait, begin: &begin, decode: rejected.decode, promise: rejected.promise})
}

// deliverSignal gives one wait its signal. Their order of arrival decides a race.
func (e *execution) deliverSignal(b *batch) bool {
	if e.ending != nil {
		return false
	}
	for _, name := range e.journal.pendingSignals {
		if b.isFull() || slices.Contains(e.journal.lateSignals, name) {
			return false
		}
		wait := e.find(name)
		if wait == nil || wait.op != opWait || e.holdsBack(wait) {
			continue
		}
		own := &event{Type: "result", Name: name, Status: statusSucceed}
		_, problem := wait.decode(e.journal.signals[name])
		if problem = asOf(problem, e.journal.signalsMs[name]); problem == nil {
			e.deliver(e.record(own, b), own)
			return true
		}
		// The wait for a repeatable signal ends with its slot, so that the next signal is not held up.
		if wait.slot > 0 {
			own.Status, own.Data = statusFailed, rejectedData
			e.deliver(e.record(own, b), own)
		}
		e.journal.rejectSignal(name)
		b.add(&event{Type: "reject", Name: name, Detail: truncate(problem.Error(), detailBytesMax)})
		return true
	}
	return false
}

// holdsBack reports whether a wait that has lost a Select leaves its signal for now. The function may never come
// back to it, and continue-as-new keeps only what no wait has taken.
func (e *execution) holdsBack(wait *step) bool {
	hasLost := func(s *step) bool { return s.isEndless() && s.promise.hasLost }
	if !hasLost(wait) || slices.Contains(e.blockedOn, wait.promise) {
		return false
	}
	// A signal that comes only once must not lose a later Select to something that ends after it.
	return wait.slot > 0 || !slices.ContainsFunc(e.openSteps(), func(s *step) bool {
		isAwaited := s.hasEffect() && (s.promise.isSeen || slices.Contains(e.blockedOn, s.promise))
		return !isAwaited && !hasLost(s)
	})
}

// offerSignal takes a signal that the cluster has accepted from this process. False: only the cluster can
// tell its place among the other signals and the timers, or its text.
func (e *execution) offerSignal(name, data string) bool {
	timers := slices.DeleteFunc(e.openSteps(), func(s *step) bool { return s.work != nil })
	if len(timers) != 1 || timers[0].name != name || !isAsRecorded(data) {
		return false
	}
	e.journal.addSignal(name, data)
	return true
}

func (e *execution) checkUnreadSignals() error {
	for _, s := range e.steps {
		if s.slot > 0 && s.promise.order > 0 && s.promise.err == nil && !s.promise.isSeen {
			return usagef("the signal %s has arrived, and would be lost by flow.ContinueAsNew. Call Get on its future first", s.name)
		}
	}
	return nil
}

// unreadWaits returns the waits that have taken a signal which the function has not looked at so far.
// It returns nil if there is nothing to tell.
func (e *execution) unreadWaits() *[]string {
	names, hasTaken := []string{}, false
	for _, s := range e.steps {
		if result := e.journal.results[s.name]; s.op == opWait && result != nil && result.Status == statusSucceed {
			hasTaken = true
			if !s.promise.isSeen {
				names = append(names, s.name)
			}
		}
	}
	if !hasTaken || e.ending.isBroken() {
		return nil
	}
	return &names
}

// Send returns when the signal is durable. It is safe to repeat, for a repeatable signal with a [SignalID]. The error
// matches assent.ErrRefused if the signal comes too late, or after one with other data.
//
// Invalid data gets assent.ErrInvalidInput. So does a number that a float64 would round, and others arrive in their
// shortest form. So send large ids and amounts as strings, as with the tag json:",string".
func (s Signal[T]) Send(ctx context.Context, to Receiver, data T, options ...SendOption) error {
	h := to.receiver()
	fields, err := s.fields(data, options)
	if err != nil {
		return err
	}
	h.host.workerOf(h.def).valueWatcher().See("the signal", s.name, data)
	if err := fields.ensureID(ctx); err != nil {
		return err
	}
	return h.signal(ctx, signalRequest{signalFields: *fields, GID: h.gid, Workflow: h.def.name})
}

// ensureID gives a repeatable signal an id, because the client's own retries must not send it twice.
func (fields *signalFields) ensureID(ctx context.Context) (err error) {
	if fields.ID == "" && strings.HasSuffix(fields.Name, "#") {
		fields.ID, err = core.RandomID(ctx, "a repeatable signal without a SignalID", idAdvice)
	}
	return err
}

func (s Signal[T]) fields(data T, options []SendOption) (*signalFields, error) {
	given, err := applyAll(&settings{}, options)
	text, problem := encodeCanonical(data)
	if text = cmp.Or(text, "null"); problem == nil {
		_, problem = decode[T](text)
		problem = cmp.Or(problem, checkDoubles(text), checkStable[T](text))
	}
	if given.signalID != "" && !s.isRepeatable {
		err = errors.New("it arrives only once, so it takes no SignalID")
	}
	if err = cmp.Or(checkName(s.name, "its name"), err); err == nil && problem != nil {
		return nil, invalidf("signal %s: %v", s.name, problem)
	} else if err == nil {
		err = core.CheckContent(data)
	}
	if err != nil {
		return nil, usagef("signal %s: %v", truncate(s.name, 100), err)
	}
	r := &signalFields{Name: s.name, Data: text}
	if s.isRepeatable {
		r.Name, r.ID = s.name+"#", given.signalID
	}
	return r, nil
}
