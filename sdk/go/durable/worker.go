package durable

import (
	"context"
	"fmt"
	"net/http"
	"strings"

	"assent.example/assent"
	"assent.example/assent/workflow"
)

// WorkerOptions configure [NewWorker].
type WorkerOptions struct {
	// Queue is the name of the queue that the worker polls. Any number of workers may poll it.
	Queue string
	// Workflows may also have those of package workflow, so that a program can move them one by one.
	Workflows []Definition
	// Barriers answer the check-backs that come through Queue.
	Barriers []Barrier
	// Callback is the URL at which the cluster reaches the worker's handler, as on a serverless host. With a Queue too,
	// new workflows name the queue, and the handler resumes the older ones.
	Callback string
	// Verifier checks the signature of each callback. A Callback requires it.
	Verifier Verifier
	// FormerCallbacks has up to 15 URLs that this program has had, or 14 with a Queue. It resumes only workflows with
	// its queue or one of its URLs.
	FormerCallbacks []string
	// RunsMax is the number of live runs at which the worker resumes no further workflow. Default: 1,000.
	RunsMax int
	// SkipProbe keeps the first Start from calling Verify, which checks that the cluster reaches Callback.
	SkipProbe bool
	// StepContext adds values, such as a logger, to the context of each attempt of a step or a compensation in code.
	// That context has the branch and the trace, and no value of the request that has begun the run.
	StepContext func(context.Context) context.Context
}

// A Barrier answers check-backs. It is a *barrier.Barrier that has a name.
type Barrier = workflow.Barrier

type worker = workflow.Worker

// A Worker runs workflows in this process. It polls its queue for those that are due, or is an [http.Handler] for the
// callback by which the cluster resumes them. It is safe for concurrent use, and logs to the client's logger.
//
// Call Shutdown before the program ends, and before its server stops.
type Worker struct {
	*worker
	verified http.Handler
}

// NewWorker begins to poll the Queue, if there is one, and does so through any outage until Shutdown or Close. So call
// it when the workflows' steps can run.
func NewWorker(client *assent.Client, options WorkerOptions) (*Worker, error) {
	if options.Callback == "" {
		options.Verifier = Unsigned{} // The handler serves nothing.
	}
	if err := checkVerifier(options.Verifier); err != nil {
		return nil, err
	}
	//lint:ignore SA1019 It is the engine of this package.
	w, err := workflow.NewWorker(client, workflow.WorkerOptions{
		Queue: options.Queue, Barriers: options.Barriers,
		Callback: options.Callback, FormerCallbacks: options.FormerCallbacks, Workflows: options.Workflows,
		RunsMax: options.RunsMax, SkipVerify: options.SkipProbe, StepContext: options.StepContext,
	})
	if err != nil {
		if !strings.HasPrefix(err.Error(), assent.ErrUsage.Error()) {
			err = fmt.Errorf("%v: %w", assent.ErrUsage, err)
		}
		return nil, err
	}
	return &Worker{w, options.Verifier.Middleware(w)}, nil
}

// ServeHTTP responds once the run has begun.
func (w *Worker) ServeHTTP(response http.ResponseWriter, request *http.Request) {
	w.verified.ServeHTTP(response, request)
}

// Verify returns nil once the worker has polled its queue, and the cluster has reached a worker at the callback URL.
// Call it once the server listens. It tries until the context's deadline, because a balancer admits a new instance
// only at its next health check. Without a deadline, it gives up after 8 seconds of errors.
func (w *Worker) Verify(ctx context.Context) error { return w.worker.Verify(ctx) }

// Shutdown lets the running attempts end, and hands the workflows to other workers. If the context ends first, it
// does what [Worker.Close] does, and returns the context's error.
func (w *Worker) Shutdown(ctx context.Context) error { return w.worker.Shutdown(ctx) }

// Close cancels the running attempts and records nothing more, as a crash does. Other workers take over when the
// leases have expired.
func (w *Worker) Close() error { return w.worker.Close() }
