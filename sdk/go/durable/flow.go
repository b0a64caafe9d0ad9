package durable

import (
	"context"
	"errors"
	"runtime"
	"time"

	"assent.example/assent/internal/core"
)

// A Flow takes the steps of one workflow. Each step needs a name that is unique in the workflow.
//
// It belongs to the goroutine of the workflow's function. Using it from any other, which includes the code of a step,
// has no effect and stops the workflow. Only GID and Logger are for every goroutine.
type Flow struct{ e *execution }

// GID returns the workflow's id.
func (f *Flow) GID() string { return f.e.gid }

func (f *Flow) checkGoroutine(what string) error {
	if f.e.co.isCurrent() {
		return nil
	}
	err := usagef("%s: the flow is used outside the goroutine of the workflow's function, as in the code of a step. For concurrency, use futures and Select", what)
	f.e.strays.note(err)
	if f.e.stray.CompareAndSwap(nil, &err) {
		f.e.onStray(err)
	}
	return err
}

// inside runs a method that cannot return an error. On the wrong goroutine it ends that goroutine, because a made-up
// return value could reach a payment.
func (f *Flow) inside(what string, call func(*execution)) {
	if f.checkGoroutine(what) != nil {
		runtime.Goexit()
	}
	f.e.co.inside(func() { call(f.e) })
}

// begin takes the step that build returns. That may run the user's code, so it runs outside the SDK's lock.
func begin[T any](f *Flow, name string, build func() (*step, error)) *Future[T] {
	if err := f.checkGoroutine("step " + name); err != nil {
		return &Future[T]{err: err}
	}
	var s *step
	err := checkName(name, "its name")
	if err == nil {
		s, err = build()
	}
	f.e.co.inside(func() {
		if err != nil {
			f.e.stop(usagef("step %s: %v", truncate(name, 100), err))
		}
		f.e.checkUnwinding("step " + name)
		s.name, s.begin.Name, s.promise = name, name, &promise{}
		if !f.e.take(s) {
			f.e.park()
		}
	})
	return &Future[T]{flow: f, promise: s.promise}
}

// Step runs code, and records its result as JSON. An error made with assent.Fail refuses the step, which then returns
// a [*RefusedError]. After any other error or a panic, the code is retried.
//
// The code may run more than once, so it needs a barrier or its [IdempotencyKey], unless it is [SafeToRepeat].
// Its context is cancelled at the [Timeout], by a rollback, and when the lease ends.
func Step[T any, E Effect[T]](flow *Flow, name string, code func(context.Context) (T, error), effect E, options ...StepOption) (T, error) {
	return StepAsync(flow, name, code, effect, options...).Get()
}

// StepAsync starts a [Step], and does not wait for it.
func StepAsync[T any, E Effect[T]](flow *Flow, name string, code func(context.Context) (T, error), effect E, options ...StepOption) *Future[T] {
	return begin[T](flow, name, func() (*step, error) { return codeStep(flow.e, name, code, code, flow.e.watcher, effect, options) })
}

// Step is [Step] for code without a result.
func (f *Flow) Step(name string, code func(context.Context) error, effect VoidEffect, options ...StepOption) error {
	_, err := begin[Void](f, name, func() (*step, error) {
		if code == nil {
			return nil, errNoCode
		}
		return codeStep(f.e, name, func(ctx context.Context) (Void, error) { return Void{}, code(ctx) }, code, nil, effect, options)
	}).Get()
	return err
}

// Call posts the payload as JSON to an HTTP service, and records the response's body. A nil payload is {}. Any 2xx but
// an HTML page is a success. 409 refuses the step, which then returns a [*RefusedError]. Anything else is retried.
func Call[T any](flow *Flow, name, url string, payload any, effect CallEffect, options ...CallOption) (T, error) {
	return CallAsync[T](flow, name, url, payload, effect, options...).Get()
}

// CallAsync starts a [Call], and does not wait for it.
func CallAsync[T any](flow *Flow, name, url string, payload any, effect CallEffect, options ...CallOption) *Future[T] {
	return begin[T](flow, name, func() (*step, error) { return callStep[T](flow.e, url, payload, effect, options) })
}

// Call is [Call] for a response whose body is not needed, and not recorded.
func (f *Flow) Call(name, url string, payload any, effect CallEffect, options ...CallOption) error {
	_, err := Call[Void](f, name, url, payload, effect, options...)
	return err
}

// Sleep waits in the cluster, for up to ten years. The program may stop meanwhile.
func (f *Flow) Sleep(name string, d time.Duration) {
	f.wait(f.Timer(name, d))
}

// SleepUntil ends at once if the time has passed.
func (f *Flow) SleepUntil(name string, t time.Time) {
	f.wait(f.TimerUntil(name, t))
}

func (f *Flow) wait(timer *Future[Void]) {
	if _, err := timer.Get(); err != nil {
		runtime.Goexit()
	}
}

// Timer starts a [Flow.Sleep], and does not wait for it.
func (f *Flow) Timer(name string, d time.Duration) *Future[Void] {
	return begin[Void](f, name, func() (*step, error) {
		return &step{op: opSleep, begin: &event{Type: opSleep, DurationMs: max(1, core.RoundUp(d, time.Millisecond))}}, nil
	})
}

// TimerUntil starts a [Flow.SleepUntil], and does not wait for it.
func (f *Flow) TimerUntil(name string, t time.Time) *Future[Void] {
	return begin[Void](f, name, func() (*step, error) {
		if t.IsZero() {
			return nil, errZeroTime
		}
		return &step{op: opSleep, begin: &event{Type: "sleep_until", UntilMs: unixMs(t)}}, nil
	})
}

// A date that was never set would end a month's sleep at once.
var errZeroTime = errors.New("its time is the zero time")

func unixMs(t time.Time) *int64 {
	ms := max(0, t.UnixMilli())
	return &ms
}

// Now returns the time of the last result, or of the start, in UTC. A replay gets the same.
func (f *Flow) Now() (now time.Time) {
	f.inside("Now", func(e *execution) { now = e.clock.now() })
	return now
}

// Random returns a number in [0, 1), and the same in a replay. It follows from the gid, so it is no secret.
func (f *Flow) Random() (number float64) {
	f.inside("Random", func(e *execution) { number = e.clock.random(e.gid) })
	return number
}

// Patched returns false in a workflow that had passed this point before a deploy added the call, and otherwise true.
// An id has one value for the whole workflow, so in a loop add the iteration to it.
func (f *Flow) Patched(id string) (isPatched bool) {
	f.inside("Patched", func(e *execution) {
		if !patchPattern.MatchString(id) {
			e.stop(usagef("the id of a patch must be at most 94 letters, digits and _ . : -, but is %q", truncate(id, 200)))
		}
		var isKnown bool
		if isPatched, isKnown = e.patches[id]; isKnown {
			return
		}
		marker := markerStep(id)
		// Only true is recorded, so false must follow from the journal in every later replay.
		recorded := e.journal.recorded[marker.name]
		hasMarker := (recorded != nil && recorded.isMarker()) || (!e.journal.isRollingBack && e.isAtEnd())
		isPatched = hasMarker || e.journal.ranAfterRemoval(marker.name)
		e.patches[id] = isPatched
		if hasMarker && !e.take(marker) {
			e.park()
		}
	})
	return isPatched
}

// Commit makes the steps and children that have succeeded final, so that a rollback compensates only later ones. The
// function must have waited for all of them. If it has not got the error of one, Commit returns that error and commits
// nothing.
func (f *Flow) Commit() error {
	err := f.checkGoroutine("Commit")
	if err == nil {
		f.e.co.inside(func() { err = f.e.commit() })
	}
	return err
}

// OnRollback registers code that runs at the end of a rollback, also past commit points and in later runs. It is
// retried until it succeeds.
func (f *Flow) OnRollback(name string, code func(context.Context) error) {
	f.register(name, func() (*step, error) { return codeCleanup(code) })
}

// CallOnRollback is [Flow.OnRollback] for a call, which the cluster makes even while the program is down.
func (f *Flow) CallOnRollback(name, url string, payload any, options ...CleanupOption) {
	f.register(name, func() (*step, error) { return callCleanup(f.e, url, payload, options) })
}

func (f *Flow) register(name string, build func() (*step, error)) {
	if begin[Void](f, name, build).err != nil {
		runtime.Goexit()
	}
}

// ContinueAsNew returns an error for the function to return. That commits all steps, and starts the function again
// with this input and an empty journal. The gid stays, and so do the signals that no wait has taken.
func (f *Flow) ContinueAsNew(input any) error {
	if err := f.checkGoroutine("ContinueAsNew"); err != nil {
		return err
	}
	f.e.watcher.See("the input of workflow", f.e.def.name, input)
	text, err := f.e.def.encodeInput(input)
	if err == nil {
		err = f.e.checkNextInput(text)
	}
	f.e.co.inside(func() {
		if err != nil {
			f.e.stop(err)
		}
		f.e.isContinuing = true
	})
	return &continued{text}
}

type continued struct{ input string }

func (*continued) Error() string { return "the error of flow.ContinueAsNew must be returned as it is" }
