package workflow

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"assent.example/assent"
	"assent.example/assent/internal/core"
)

const (
	defaultRunsMax     = 1000
	formerCallbacksMax = 15
)

// A Host starts and reaches workflows. It is a [*Worker], or the result of [Remote].
type Host interface {
	cluster() wire
	// workerOf returns nil unless this process runs the workflow.
	workerOf(*definition) *Worker
}

// Remote returns the host for a process without a worker. It starts workflows with the option [Callback].
func Remote(client *assent.Client) Host { return remote{wire{core.Of(client)}} }

type remote struct{ wire wire }

func (r remote) cluster() wire              { return r.wire }
func (remote) workerOf(*definition) *Worker { return nil }

// WorkerOptions configure [NewWorker].
type WorkerOptions struct {
	// Callback is the URL at which the cluster reaches the worker's handler. Any number of workers may serve it.
	Callback string
	// FormerCallbacks has up to 15 URLs that this program has had. It resumes only workflows with one of its URLs.
	FormerCallbacks []string
	Workflows       []Definition
	// RunsMax is the number of live runs at which callbacks are deferred. Default: 1,000.
	RunsMax int
	// SkipVerify keeps the first Start from calling [Worker.Verify].
	SkipVerify bool
	// StepContext adds values, such as a logger, to the context of each attempt of a step or a compensation in code.
	// That context has the branch and the trace, and no value of the request that has begun the run.
	StepContext func(context.Context) context.Context
}

// A Worker runs workflows in this process. It is an [http.Handler] for the callback by which the cluster resumes
// them. It is safe for concurrent use, and logs to the client's logger.
type Worker struct {
	wire         wire
	callbacks    []string
	workflows    map[string]*definition
	runsMax      int
	skipVerify   bool
	isVerified   atomic.Bool
	stepContext  func(context.Context) context.Context
	replaysSteps atomic.Bool
	watcher      atomic.Pointer[core.ValueWatcher]

	mu        sync.Mutex
	isClosed  bool
	verifying *verification
	// runs also has those that still ask for their lease.
	runs  map[*run]struct{}
	byGID map[string]*run
}

// NewWorker sends no request.
//
// Deprecated: Use durable.NewWorker, which verifies the signature of each callback.
func NewWorker(client *assent.Client, options WorkerOptions) (*Worker, error) {
	if _, err := parseHTTP(options.Callback); err != nil {
		return nil, usagef("Callback must be the HTTP URL at which the cluster reaches this program")
	}
	if len(options.FormerCallbacks) > formerCallbacksMax || options.RunsMax < 0 {
		return nil, usagef("a worker has at most %d FormerCallbacks, and RunsMax is not negative", formerCallbacksMax)
	}
	workflows, err := byName(options.Workflows)
	if err != nil {
		return nil, err
	}
	workflows[probe.Name()] = probe.def
	for _, name := range []string{fanOutName, fanOutIndependentName} {
		workflows[name] = sliceWorkflow(name, workflows)
	}
	return &Worker{
		wire:        wire{core.Of(client)},
		callbacks:   append([]string{options.Callback}, options.FormerCallbacks...),
		workflows:   workflows,
		runsMax:     cmp.Or(options.RunsMax, defaultRunsMax),
		skipVerify:  options.SkipVerify,
		stepContext: options.StepContext,
		runs:        map[*run]struct{}{},
		byGID:       map[string]*run{},
	}, nil
}

func byName(workflows []Definition) (map[string]*definition, error) {
	all := map[string]*definition{}
	for _, w := range workflows {
		def := w.definition()
		switch {
		case def.err != nil:
			return nil, def.err
		case def.run == nil:
			return nil, usagef("the workflow %s is only declared, so this program cannot run it", def.name)
		case all[def.name] != nil || def.name == fanOutName || def.name == fanOutIndependentName || def.name == probeName:
			return nil, usagef("two workflows are named %s", def.name)
		}
		all[def.name] = def
	}
	return all, nil
}

func (w *Worker) cluster() wire { return w.wire }

func (w *Worker) replayAfterEveryStep() { w.replaysSteps.Store(true) }

func (w *Worker) watchValues(watch core.ValueWatcher) { w.watcher.Store(&watch) }

// valueWatcher is nil outside tests, and for a nil worker.
func (w *Worker) valueWatcher() core.ValueWatcher {
	if w == nil || w.watcher.Load() == nil {
		return nil
	}
	return *w.watcher.Load()
}

func (w *Worker) workerOf(def *definition) *Worker {
	if w.workflows[def.name] != def {
		return nil
	}
	return w
}

// ServeHTTP responds once the run has begun. It trusts nothing of the request but the gid.
func (w *Worker) ServeHTTP(response http.ResponseWriter, request *http.Request) {
	err := w.serveCallback(request)
	// A balancer would keep sending callbacks over this connection, although other workers are ready.
	if w.hasClosed() {
		response.Header().Set("Connection", "close")
	}
	assent.Respond(response, err)
}

func (w *Worker) hasClosed() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.isClosed
}

func (w *Worker) serveCallback(request *http.Request) error {
	branch, err := assent.BranchFromRequest(request)
	if err != nil {
		return err
	}
	def := w.workflows[branch.Op]
	if def == nil {
		return usagef("this worker has no workflow named %s", truncate(branch.Op, 100))
	}
	v, r, err := w.resumeBy(assent.WithTrace(request.Context(), request.Header), def, branch.GID, func(r *run) (*view, error) {
		if r == nil {
			return nil, &classified{assent.ErrOngoing, "this worker is full or is shutting down"}
		}
		return w.wire.checkpoint(r.ctx, checkpointRequest{GID: r.gid, Run: r.id, Workflow: def.name, Callbacks: w.callbacks}, 0)
	})
	if err == nil && r == nil && !v.isFinal() {
		return &classified{assent.ErrOngoing, "another run is live"}
	}
	return err
}

// resumeBy calls send with a new run, or with nil if there is no room. It returns the run if that got the lease.
func (w *Worker) resumeBy(ctx context.Context, def *definition, gid string, send func(*run) (*view, error)) (*view, *run, error) {
	r := w.admit(ctx, def, gid, w.runsMax)
	askedAt := time.Now()
	v, err := send(r)
	if r == nil {
		return v, nil, err
	}
	if err != nil || v.Run == nil {
		w.release(r)
		return v, nil, err
	}
	// The run owns its copy.
	own := *v
	r.resume(&own, askedAt)
	w.drive(r)
	return v, r, nil
}

func (w *Worker) create(ctx context.Context, h *handle, input string, s *settings) error {
	s.callback = w.callbacks[0]
	request := newRootRequest(h.def, h.gid, input, s)
	r := w.admit(ctx, h.def, h.gid, math.MaxInt)
	if r == nil {
		// This worker is closed. Without a run, the cluster calls another.
		_, err := w.wire.start(ctx, request)
		return err
	}
	if err := r.create(ctx, request, input); err != nil {
		w.release(r)
		return err
	}
	h.run.Store(r)
	w.drive(r)
	return nil
}

func (w *Worker) admit(ctx context.Context, def *definition, gid string, limit int) *run {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.isClosed || len(w.runs) >= limit {
		return nil
	}
	r := newRun(ctx, w.wire, def, gid, w.valueWatcher())
	r.stepContext, r.replaysSteps = w.stepContext, w.replaysSteps.Load()
	w.runs[r] = struct{}{}
	return r
}

func (w *Worker) drive(r *run) {
	if r.view.Run != nil {
		w.mu.Lock()
		w.byGID[r.gid] = r
		w.mu.Unlock()
	}
	go func() {
		defer w.release(r)
		r.drive()
	}()
}

func (w *Worker) release(r *run) {
	w.mu.Lock()
	delete(w.runs, r)
	if w.byGID[r.gid] == r {
		delete(w.byGID, r.gid)
	}
	w.mu.Unlock()
	r.finish()
}

func (w *Worker) liveRun(gid string) *run {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.byGID[gid]
}

func (w *Worker) closeRuns(end func(*run)) []*run {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.isClosed = true
	runs := slices.Collect(maps.Keys(w.runs))
	for _, r := range runs {
		end(r)
	}
	return runs
}

// Shutdown lets the running attempts end, and hands the workflows to other workers. If the context ends first, it
// does what [Worker.Close] does, and returns the context's error.
func (w *Worker) Shutdown(ctx context.Context) error {
	for _, r := range w.closeRuns((*run).close) {
		select {
		case <-r.done:
		case <-ctx.Done():
			return errors.Join(ctx.Err(), w.Close())
		}
	}
	return nil
}

// Close cancels the running attempts and records nothing more, as a crash does. Other workers take over when the
// leases have expired.
func (w *Worker) Close() error {
	w.closeRuns(func(r *run) { r.halt() })
	return nil
}
