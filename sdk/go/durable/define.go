package durable

import (
	"context"

	"assent.example/assent"
	"assent.example/assent/internal/core"
	"assent.example/assent/workflow"
)

type definition[In, Out any] = workflow.Workflow[In, Out]

// A Workflow is a function with a name, an input of type In and a result of type Out. Both are stored as JSON.
type Workflow[In, Out any] struct{ *definition[In, Out] }

// Define makes a workflow of a function. The name is stored with each workflow, so it must stay the same. It
// resumes those that package workflow has begun under that name.
func Define[In, Out any](name string, run func(*Flow, In) (Out, error), options ...DefineOption) *Workflow[In, Out] {
	var inner func(*workflow.Flow, In) (Out, error)
	if run != nil {
		inner = func(flow *workflow.Flow, input In) (Out, error) { return run((*Flow)(flow), input) }
	}
	//lint:ignore SA1019 It is the engine of this package.
	return &Workflow[In, Out]{workflow.Define(name, inner, engineOptions(options, safeDefaults(run))...)}
}

// Declare names a workflow that another program implements, in any language, so that this one can start it, run it
// as a child, or signal it.
func Declare[In, Out any](name string, options ...DefineOption) *Workflow[In, Out] {
	//lint:ignore SA1019 It is the engine of this package.
	return &Workflow[In, Out]{workflow.Declare[In, Out](name, engineOptions(options, safeDefaults(nil))...)}
}

func safeDefaults(function any) workflow.Option { return core.SafeDefaults(function).(workflow.Option) }

// Start returns when the workflow is durable, and runs it in the background. The gid is its idempotency key: starting
// it again with the same input returns the same workflow. With another input the error matches [assent.ErrGIDTaken].
// Once the finished workflow is deleted, the error matches [assent.ErrAlreadyEnded], for at least 90 days unless it
// has a [GIDRetention]. An empty gid stands for a new one, which is safe to retry only with the handle's GID. So the
// handle is also returned with an [assent.ErrOutcomeUnknown].
//
// The error of an invalid input or gid matches [assent.ErrInvalidInput], unless the workflow exists with that input.
//
// A worker that is shutting down still starts
// the workflow, and the cluster calls another one to run it. A host that is no worker with this workflow needs the
// option [Queue] or [Callback].
//
// Only the context's trace reaches the steps. Put a tenant into the input, and see [WorkerOptions] for other values.
func (w *Workflow[In, Out]) Start(ctx context.Context, host Host, gid string, input In, options ...StartOption) (*Handle[Out], error) {
	return w.definition.Start(ctx, host, gid, input, engineOptions(options)...)
}

// SignalWithStart sends a signal to the workflow with this gid, and in the same commit starts that if it does not
// exist. Otherwise the input is ignored. It has the errors of [Workflow.Start] and of [Signal.Send].
func (w *Workflow[In, Out]) SignalWithStart(ctx context.Context, host Host, gid string, input In, signal SignalData, options ...StartOption) (*Handle[Out], error) {
	return w.definition.SignalWithStart(ctx, host, gid, input, signal, engineOptions(options)...)
}

// Handle returns the handle of a workflow that exists. It sends no request.
func (w *Workflow[In, Out]) Handle(host Host, gid string) *Handle[Out] {
	return w.definition.Handle(host, gid)
}

// Name returns the name that the workflow was defined with.
func (w *Workflow[In, Out]) Name() string { return w.definition.Name() }

// Remote returns the host for a process without a worker. It starts workflows with the option [Queue] or [Callback].
func Remote(client *assent.Client) Host { return workflow.Remote(client) }

// Replay runs the functions of the running workflows against their records, to check code before it is deployed.
// It runs no step, and changes nothing.
func Replay(ctx context.Context, client *assent.Client, options ReplayOptions) (ReplayReport, error) {
	return workflow.Replay(ctx, client, options)
}
