package durable

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"assent.example/assent"
	"assent.example/assent/internal/core"
)

// A Workflow is a function with a name, an input of type In and a result of type Out. Both are stored as JSON.
type Workflow[In, Out any] struct{ def *definition }

// A Definition is a [Workflow] of any types.
type Definition interface {
	Name() string
	definition() *definition
}

type definition struct {
	name string
	// run is nil for a workflow that another program implements.
	run func(flow *Flow, input string) *ending
	// encodeInput also validates.
	encodeInput func(input any) (string, error)
	// reread decodes an input, and encodes it again.
	reread func(text string) (string, error)
	defineSettings
	// err is reported by the first use, so that a workflow can be a package's variable.
	err error
}

func (d *definition) isWaived(name string) bool { return slices.Contains(d.changedSteps, name) }

// Define makes a workflow of a function. The name is stored with each workflow, so it must stay the same.
//
// Options: [Timeout], [TryCancelOnTimeout], [RetryInterval], [GIDRetention], [Header], [ChangedSteps], [StrictErrors],
// [StrictPatches].
//
// Deprecated: Use durable.Define, whose steps must say what a rollback does about them. It resumes the workflows
// that this one has begun.
func Define[In, Out any](name string, run func(*Flow, In) (Out, error), options ...Option) *Workflow[In, Out] {
	w := Declare[In, Out](name, options...)
	if run == nil {
		w.def.err = usagef("the function of workflow %s is nil", name)
		return w
	}
	if w.def.source == nil {
		w.def.source = run
	}
	w.def.run = func(flow *Flow, text string) *ending {
		input, err := decode[In](text)
		var isAccepted, isRollingBack bool
		var acceptedMs int64
		flow.e.co.inside(func() {
			j := flow.e.journal
			isAccepted, isRollingBack, acceptedMs = len(j.steps) > 0, j.isRollingBack, j.acceptedMs
		})
		if err = excuse(asOf(err, acceptedMs), isAccepted, isRollingBack); err == nil && flow.e.isCheck && !isVoid[In]() {
			err = checkFields("it", text, input)
		}
		if err != nil {
			return &ending{err: usagef("the input of workflow %s is invalid: %v", name, err)}
		}
		result, err := run(flow, input)
		err = checkedError(err)
		var next *continued
		if errors.As(err, &next) {
			return continuation(next, err)
		}
		if err != nil {
			return flow.e.endingOfReturn(err)
		}
		flow.e.watcher.See("the result of workflow", name, result)
		text, err = encode(result)
		if err = cmp.Or(err, core.CheckContent(result)); err != nil {
			return &ending{err: usagef("the result of workflow %s is not JSON: %v", name, err)}
		}
		return &ending{last: &event{Type: "complete", Result: text}}
	}
	return w
}

// continuation commits all steps, so it must not hide another error that is joined to it.
func continuation(next *continued, returned error) *ending {
	for err := returned; err != nil && !errors.Is(err, assent.ErrFailure); err = errors.Unwrap(err) {
		if err == error(next) {
			return &ending{last: &event{Type: "continue", Input: next.input}}
		}
	}
	return &ending{err: usagef("%v", returned)}
}

// TryCancelOnTimeout makes the workflow all or nothing. Once a pivot of its family may have succeeded, nothing
// automatic ends it: neither its [Timeout], nor exhausted attempts, nor its parent's rollback. Without it, each of those
// skips the remaining steps of a workflow that has paid. Before cluster version 19, it covers only the timeout.
func TryCancelOnTimeout() Option {
	return plainOption("TryCancelOnTimeout", forDefine, func(s *settings) { s.allOrNothing = core.On })
}

// CancelOnTimeout turns [TryCancelOnTimeout] off under the defaults of 1.0.
func CancelOnTimeout() Option {
	return plainOption("CancelOnTimeout", forDefine, func(s *settings) { s.allOrNothing = core.Off })
}

// GIDRetention is how long after its end a workflow's gid and outcome are remembered. Children inherit it.
// With a remembered gid, Start runs nothing, and its error matches [assent.ErrAlreadyEnded].
func GIDRetention(d time.Duration) Option {
	return option{"GIDRetention", forDefine, func(s *settings) error {
		s.gidRetention = d
		return require(d >= time.Millisecond, "must be at least 1 ms, and a number without a unit counts nanoseconds")
	}}
}

// Declare names a workflow that another program implements, in any language, so that this one can start it,
// run it as a child, or signal it. It takes the options of [Define].
//
// Deprecated: Use durable.Declare.
func Declare[In, Out any](name string, options ...Option) *Workflow[In, Out] {
	s, err := settingsOf(forDefine, options)
	if err != nil {
		err = usagef("workflow %s: %v", name, err)
	}
	def := &definition{name: name, defineSettings: s.defineSettings, err: cmp.Or(checkName(name, "the name of a workflow"), err)}
	def.encodeInput = func(input any) (string, error) { return encodeInput[In](def, input) }
	def.reread = func(text string) (string, error) {
		input, err := decode[In](text)
		if err != nil && !errors.As(err, new(*invalidValue)) {
			return "", err
		}
		return encodeCanonical(input)
	}
	return &Workflow[In, Out]{def}
}

func encodeInput[In any](def *definition, input any) (string, error) {
	if _, ok := input.(In); !ok && input != nil {
		return "", usagef("the input of workflow %s is a %v, and not a %T", def.name, reflect.TypeFor[In](), input)
	}
	text, err := encodeCanonical(input)
	if err == nil {
		if err := core.CheckContent(input); err != nil {
			return "", usagef("the input of workflow %s: %v", def.name, err)
		}
		_, err = decode[In](text)
	}
	if err != nil {
		return "", invalidf("the input of workflow %s is invalid: %v", def.name, err)
	}
	return text, nil
}

// Name returns the name that the workflow was defined with.
func (w *Workflow[In, Out]) Name() string { return w.def.name }

func (w *Workflow[In, Out]) definition() *definition { return w.def }

// Start returns when the workflow is durable, and runs it in the background. The gid is its idempotency key:
// starting it again with the same input returns the same workflow, until its retention is over. With another
// input the error matches [assent.ErrGIDTaken]. An empty gid stands for a new one, which is safe to retry
// only with the handle's GID. So the handle is also returned with an [assent.ErrOutcomeUnknown].
// With the context of a handler or a step, the new gid follows from that call, so its repeat finds the same workflow.
//
// The error of an invalid input or gid matches [assent.ErrInvalidInput], unless the workflow exists with that input.
//
// A worker that is shutting down still
// starts the workflow, and the cluster calls another one to run it.
//
// Options: [Labels], and [Queue] or [Callback] unless the host is a worker that has this workflow.
func (w *Workflow[In, Out]) Start(ctx context.Context, host Host, gid string, input In, options ...Option) (h *Handle[Out], err error) {
	s, err := startSettingsOf(host, options)
	if err != nil {
		return nil, usagef("%v", err)
	}
	host.workerOf(w.def).valueWatcher().See("the input of workflow", w.def.name, input)
	start := func(gid string, isRemembered bool) (err error) {
		s.isGIDRemembered = isRemembered
		h, err = w.start(ctx, host, gid, input, s)
		return err
	}
	if gid != "" {
		err = host.cluster().WithOwnGID(ctx, func(isRemembered bool) error { return start(gid, isRemembered) })
		return h, err
	}
	err = host.cluster().WithID(ctx, "", start)
	if h == nil && errors.Is(err, assent.ErrOutcomeUnknown) {
		h = w.Handle(host, "") // It has got no gid.
	}
	return h, err
}

func (w *Workflow[In, Out]) start(ctx context.Context, host Host, gid string, input In, s *settings) (*Handle[Out], error) {
	if err := cmp.Or(w.def.err, checkGID(gid)); err != nil {
		return nil, err
	}
	h := w.Handle(host, gid)
	text, err := w.def.encodeInput(input)
	if errors.Is(err, assent.ErrInvalidInput) {
		err = h.startedWith(ctx, input, s, err)
		if err == nil || errors.Is(err, assent.ErrOutcomeUnknown) && !errors.Is(err, assent.ErrAlreadyEnded) {
			return h, err
		}
	}
	if err != nil {
		return nil, err
	}
	if worker := host.workerOf(w.def); worker != nil && s.callback == "" {
		if err := worker.verifyOnce(ctx); err != nil {
			return nil, err
		}
		err = worker.create(ctx, &h.handle, text, s)
	} else if s.callback == "" {
		err = usagef("this process has no worker with the workflow %s, so Start needs the option Queue or Callback", w.def.name)
	} else {
		_, err = host.cluster().start(ctx, newRootRequest(w.def, gid, text, s))
	}
	if err != nil && !errors.Is(err, assent.ErrOutcomeUnknown) {
		return nil, err
	}
	return h, err
}

// startedWith returns nil if the workflow exists with this input, which was valid then. The repeat of a start must not
// say that nothing was done only because a date has passed. Otherwise it returns invalid.
func (h *handle) startedWith(ctx context.Context, input any, s *settings, invalid error) error {
	if worker := h.host.workerOf(h.def); worker != nil && s.callback == "" {
		s.callback = worker.callbacks[0]
	}
	text, err := encodeCanonical(input)
	if err != nil || s.callback == "" {
		return invalid
	}
	// The gid exists, so the start only compares the inputs.
	if _, err = h.query(ctx, ""); err == nil {
		_, err = h.host.cluster().start(ctx, newRootRequest(h.def, h.gid, text, s))
	}
	switch {
	case err == nil || errors.Is(err, assent.ErrAlreadyEnded):
		return err
	case errors.Is(err, assent.ErrUnavailable):
		return fmt.Errorf("%w. Whether an earlier call has started it is not known: %w", invalid, assent.ErrOutcomeUnknown)
	}
	return invalid
}

func startSettingsOf(host Host, options []Option) (*settings, error) {
	s, err := settingsOf(forStart, options)
	s.rules = host.cluster().Rules()
	return s, cmp.Or(err, require(!s.refuseIfHeld || s.concurrencyKey != "", "the option RefuseIfHeld needs a ConcurrencyKey"))
}

// Handle returns the handle of a workflow that exists. It sends no request.
func (w *Workflow[In, Out]) Handle(host Host, gid string) *Handle[Out] {
	return &Handle[Out]{handle{gid: gid, def: w.def, host: host}}
}
