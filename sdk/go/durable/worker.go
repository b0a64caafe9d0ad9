package durable

import (
	"context"
	"net/http"

	"assent.example/assent"
	"assent.example/assent/workflow"
)

// WorkerOptions configure [NewWorker].
type WorkerOptions struct {
	// Callback is the URL at which the cluster reaches the worker's handler. Any number of workers may serve it.
	Callback string
	// Verifier checks the signature of each callback. It is required.
	Verifier Verifier
	// Workflows may also have those of package workflow, so that a program can move them one by one.
	Workflows []Definition
	// FormerCallbacks has up to 15 URLs that this program has had. It resumes only workflows with one of its URLs.
	FormerCallbacks []string
	// RunsMax is the number of live runs at which callbacks are deferred. Default: 1,000.
	RunsMax int
	// SkipProbe keeps the first Start from calling Verify, which checks that the cluster reaches Callback.
	SkipProbe bool
	// StepContext adds values, such as a logger, to the context of each attempt of a step or a compensation in code.
	// That context has the branch and the trace, and no value of the request that has begun the run.
	StepContext func(context.Context) context.Context
}

type worker = workflow.Worker

// A Worker runs workflows in this process. It is an [http.Handler] for the callback by which the cluster resumes them.
// It is safe for concurrent use, and logs to the client's logger.
//
// Call Verify once the server listens, and Shutdown before the server stops.
type Worker struct {
	*worker
	verified http.Handler
}

// NewWorker sends no request.
func NewWorker(client *assent.Client, options WorkerOptions) (*Worker, error) {
	if err := checkVerifier(options.Verifier); err != nil {
		return nil, err
	}
	//lint:ignore SA1019 It is the engine of this package.
	w, err := workflow.NewWorker(client, workflow.WorkerOptions{
		Callback: options.Callback, FormerCallbacks: options.FormerCallbacks, Workflows: options.Workflows,
		RunsMax: options.RunsMax, SkipVerify: options.SkipProbe, StepContext: options.StepContext,
	})
	if err != nil {
		return nil, err
	}
	return &Worker{w, options.Verifier.Middleware(w)}, nil
}

// ServeHTTP responds once the run has begun.
func (w *Worker) ServeHTTP(response http.ResponseWriter, request *http.Request) {
	w.verified.ServeHTTP(response, request)
}

// Verify has the cluster call the callback URL, and returns an error if that does not reach a worker.
func (w *Worker) Verify(ctx context.Context) error { return w.worker.Verify(ctx) }

// Shutdown lets the running attempts end, and hands the workflows to other workers. If the context ends first, it
// does what [Worker.Close] does, and returns the context's error.
func (w *Worker) Shutdown(ctx context.Context) error { return w.worker.Shutdown(ctx) }

// Close cancels the running attempts and records nothing more, as a crash does. Other workers take over when the
// leases have expired.
func (w *Worker) Close() error { return w.worker.Close() }
