package durable

import (
	"cmp"
	"context"
	"errors"

	"assent.example/assent"
	"assent.example/assent/internal/core"
)

// A SignalData is a signal with its data, for [Workflow.SignalWithStart].
type SignalData struct {
	data   any
	fields func() (*signalFields, error)
}

// With takes the data and the options of [Signal.Send], for [Workflow.SignalWithStart]. It sends nothing.
func (s Signal[T]) With(data T, options ...SendOption) SignalData {
	return SignalData{data, func() (*signalFields, error) { return s.fields(data, options) }}
}

// SignalWithStart sends a signal to the workflow with this gid, and in the same commit starts that if it does not
// exist. Otherwise the input is ignored. It has the errors of [Workflow.Start] and of [Signal.Send].
func (w *Workflow[In, Out]) SignalWithStart(ctx context.Context, host Host, gid string, input In, signal SignalData, options ...StartOption) (*Handle[Out], error) {
	s, err := startSettingsOf(options)
	if err = cmp.Or(err, require(signal.fields != nil, "the signal must be the result of Signal.With")); err != nil {
		return nil, usagef("%v", err)
	}
	h := w.Handle(host, gid)
	text, err := w.def.encodeNewInput(input)
	fields, problem := signal.fields()
	if err = cmp.Or(w.def.err, checkGID(gid), err, problem); err != nil {
		return nil, err
	}
	worker := host.workerOf(w.def)
	worker.valueWatcher().See("the input of workflow", w.def.name, input)
	worker.valueWatcher().See("the signal", fields.Name, signal.data)
	if s.callback == "" {
		if worker == nil {
			return nil, usagef("this process has no worker with the workflow %s, so SignalWithStart needs the option Queue or Callback", w.def.name)
		}
		if err := worker.verifyOnce(ctx); err != nil {
			return nil, err
		}
		s.callback = worker.callbacks[0]
	}
	if err := fields.ensureID(ctx); err != nil {
		return h, err
	}
	err = host.cluster().Begin(ctx, gid, func(origin core.Origin) error {
		s.origin = origin
		request := newRootRequest(w.def, gid, text, s)
		request.Signal = fields
		return host.cluster().signalWithStart(ctx, request)
	})
	if err != nil && !errors.Is(err, assent.ErrOutcomeUnknown) {
		return nil, err
	}
	h.refreshLiveRun()
	return h, err
}
