package durable

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"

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
	run         func(flow *Flow, input string) *ending
	checkStable func(text string) error
	// encodeInput also validates.
	encodeInput func(input any) (string, error)
	// reread decodes an input, and encodes it again.
	reread func(text string) (string, error)
	// source is the user's function, which errors are attributed to.
	source any
	defineSettings
	removed removedPatches
	// err is reported by the first use, so that a workflow can be a package's variable.
	err error
}

func (d *definition) isWaived(name string) bool { return slices.Contains(d.changedSteps, name) }

// Define makes a workflow of a function. The name is stored with each workflow, so it must stay the same.
func Define[In, Out any](name string, run func(*Flow, In) (Out, error), options ...DefineOption) *Workflow[In, Out] {
	w := Declare[In, Out](name, options...)
	if run == nil {
		w.def.err = usagef("the function of workflow %s is nil", name)
		return w
	}
	w.def.source = run
	w.def.run = func(flow *Flow, text string) *ending {
		input, err := decode[In](text)
		var isAccepted, isRollingBack bool
		var acceptedMs int64
		flow.e.co.inside(func() {
			j := flow.e.journal
			isAccepted, isRollingBack, acceptedMs = len(j.steps) > 0, j.isRollingBack, j.acceptedMs
		})
		if err = excuse(asOf(err, acceptedMs), isAccepted, isRollingBack); err == nil && !isVoid[In]() && !isFanOut(name) {
			err = flow.e.checkFields("it", text, input)
		}
		if err != nil {
			return &ending{err: usagef("the input of workflow %s is invalid: %v", name, err)}
		}
		result, err := run(flow, input)
		err = checkedError(err)
		var next *continued
		if errors.As(err, &next) {
			return w.def.continuation(next, err)
		}
		if err != nil {
			return flow.e.endingOfReturn(err)
		}
		flow.e.watcher.See("the result of workflow", name, result)
		text, err = encode(result)
		if err = cmp.Or(err, core.CheckContent(result)); err != nil {
			return &ending{err: usagef("the result of workflow %s is not JSON: %v", name, err)}
		}
		if err := checkStable[Out](text); err != nil {
			return &ending{err: usagef("the result of workflow %s: %v", name, err)}
		}
		return &ending{last: &event{Type: "complete", Result: text}}
	}
	return w
}

// continuation commits all steps, so it must not hide another error that is joined to it.
func (d *definition) continuation(next *continued, returned error) *ending {
	isAllOrNothing := !d.cancelsOnTimeout
	for err := returned; err != nil && !errors.Is(err, assent.ErrFailure); err = errors.Unwrap(err) {
		if err == error(next) {
			return &ending{last: &event{Type: "continue", Input: next.input, AllOrNothing: &isAllOrNothing}}
		}
	}
	return &ending{err: usagef("%v", returned)}
}

// Declare names a workflow that another program implements, in any language, so that this one can start it, run it
// as a child, or signal it.
func Declare[In, Out any](name string, options ...DefineOption) *Workflow[In, Out] {
	s, err := applyAll(&settings{}, options)
	if err != nil {
		err = usagef("workflow %s: %v", name, err)
	}
	def := &definition{name: name, defineSettings: s.defineSettings, err: cmp.Or(checkName(name, "the name of a workflow"), err)}
	def.removed = removedPatchesIn(s.changedSteps)
	def.encodeInput = func(input any) (string, error) { return encodeInput[In](def, input) }
	def.reread, def.checkStable = reread[In], checkStable[In]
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

// Start returns when the workflow is durable, and runs it in the background. The gid is its idempotency key: starting
// it again with the same input returns the same workflow. With another input the error matches [assent.ErrGIDTaken].
// Once the finished workflow is deleted, the error matches [assent.ErrAlreadyEnded], for at least 90 days unless it
// has a [GIDRetention]. An empty gid stands for a new one, which is safe to retry only with the handle's GID. So the
// handle is also returned with an [assent.ErrOutcomeUnknown]. A handler or a step must give a gid: see [assent.DeriveGID].
//
// The error of an invalid input or gid matches [assent.ErrInvalidInput], unless the workflow exists with that input.
//
// A worker that is shutting down still starts
// the workflow, and the cluster calls another one to run it. A host that is no worker with this workflow needs the
// option [Queue] or [Callback].
//
// Only the context's trace reaches the steps. Put a tenant into the input, and see [WorkerOptions] for other values.
func (w *Workflow[In, Out]) Start(ctx context.Context, host Host, gid string, input In, options ...StartOption) (h *Handle[Out], err error) {
	s, err := startSettingsOf(options)
	if err != nil {
		return nil, usagef("%v", err)
	}
	host.workerOf(w.def).valueWatcher().See("the input of workflow", w.def.name, input)
	if gid == "" {
		if gid, err = core.RandomID(ctx, "a workflow without a gid", idAdvice); err != nil {
			return w.Handle(host, ""), err
		}
	}
	err = host.cluster().Begin(ctx, gid, func(origin core.Origin) (err error) {
		s.origin = origin
		h, err = w.start(ctx, host, gid, input, s)
		return err
	})
	return h, err
}

const idAdvice = "Give it an id from your own data that differs for each payment and is the same in every retry, such as the id of an item, or one from assent.DeriveGID. Do not use a random id, or an index in a list"

func (w *Workflow[In, Out]) start(ctx context.Context, host Host, gid string, input In, s *settings) (*Handle[Out], error) {
	if err := cmp.Or(w.def.err, checkGID(gid)); err != nil {
		return nil, err
	}
	h := w.Handle(host, gid)
	text, err := w.def.encodeNewInput(input)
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

func startSettingsOf(options []StartOption) (*settings, error) {
	s, err := applyAll(&settings{}, options)
	return s, cmp.Or(err, require(!s.refuseIfHeld || s.concurrencyKey != "", "the option RefuseIfHeld needs a ConcurrencyKey"))
}

// Handle returns the handle of a workflow that exists. It sends no request.
func (w *Workflow[In, Out]) Handle(host Host, gid string) *Handle[Out] {
	return &Handle[Out]{handle{gid: gid, def: w.def, host: host}}
}
