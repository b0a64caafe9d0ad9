package durable

import (
	"cmp"
	"context"
	"errors"
	"fmt"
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
	defaultRunsMax = 1000
	callbacksMax   = 16
)

// A Host starts and reaches workflows. It is a [*Worker], or the result of [Remote].
type Host interface {
	cluster() wire
	// workerOf returns nil unless this process runs the workflow.
	workerOf(*definition) *Worker
}

// Remote returns the host for a process without a worker. It starts workflows with the option [Queue] or [Callback].
func Remote(client *assent.Client) Host { return remote{wire{Conn: core.Of(client)}} }

type remote struct{ wire wire }

func (r remote) cluster() wire              { return r.wire }
func (remote) workerOf(*definition) *Worker { return nil }

// WorkerOptions configure [NewWorker].
type WorkerOptions struct {
	// Queue is the name of the queue that the worker polls. Any number of workers may poll it.
	Queue     string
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

// A Worker runs workflows in this process. It polls its queue for those that are due, or is an [http.Handler] for the
// callback by which the cluster resumes them. It is safe for concurrent use, and logs to the client's logger.
//
// Call Shutdown before the program ends, and before its server stops.
type Worker struct {
	wire wire
	// callbacks begins with the address that new workflows name, which is the queue's if there is one.
	callbacks    []string
	callbackURL  string
	verified     http.Handler
	pollers      []*queuePoller
	workflows    map[string]*definition
	runsMax      int
	skipVerify   bool
	isVerified   atomic.Bool
	stepContext  func(context.Context) context.Context
	replaysSteps atomic.Bool
	watcher      atomic.Pointer[core.ValueWatcher]
	suspended    suspendedFunctions

	mu        sync.Mutex
	isClosed  bool
	verifying *verification
	// runs also has those that still ask for their lease.
	runs  map[*run]struct{}
	byGID map[string]*run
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
	w, err := newWorker(client, options)
	if err != nil {
		return nil, fmt.Errorf("%v: %w", assent.ErrUsage, err)
	}
	w.verified = options.Verifier.Middleware(http.HandlerFunc(w.serveVerified))
	for _, p := range w.pollers {
		go p.run()
	}
	return w, nil
}

func newWorker(client *assent.Client, options WorkerOptions) (*Worker, error) {
	callbacks, err := options.addresses()
	if err != nil {
		return nil, err
	}
	if options.RunsMax < 0 {
		return nil, usagef("RunsMax must not be negative")
	}
	workflows, err := byName(options.Workflows)
	if err != nil {
		return nil, err
	}
	workflows[probe.Name()] = probe.def
	for _, name := range []string{fanOutName, fanOutIndependentName} {
		workflows[name] = sliceWorkflow(name, workflows)
	}
	w := &Worker{
		wire:        newWorkerWire(client),
		callbacks:   callbacks,
		callbackURL: options.Callback,
		workflows:   workflows,
		runsMax:     cmp.Or(options.RunsMax, defaultRunsMax),
		skipVerify:  options.SkipProbe || options.Queue != "",
		stepContext: options.StepContext,
		runs:        map[*run]struct{}{},
		byGID:       map[string]*run{},
	}
	if options.Queue != "" {
		if err := w.newPollers(options); err != nil {
			return nil, err
		}
	}
	return w, nil
}

func (o WorkerOptions) addresses() (all []string, err error) {
	if o.Queue != "" {
		all = append(all, core.QueueAddress(o.Queue))
	} else if len(o.Barriers) > 0 {
		return nil, usagef("Barriers need a Queue. For check-backs by HTTP, serve the barrier's CheckBackHandler")
	}
	if o.Queue == "" && o.Callback == "" {
		return nil, usagef("Queue is empty. A worker needs a Queue to poll, or a Callback at which the cluster reaches it")
	}
	if o.Callback != "" || len(o.FormerCallbacks) > 0 {
		if _, err := parseHTTP(o.Callback); err != nil {
			return nil, usagef("Callback must be the HTTP URL at which the cluster reaches this program, unless the worker has only a Queue")
		}
		all = append(all, o.Callback)
	}
	if len(all)+len(o.FormerCallbacks) > callbacksMax {
		return nil, usagef("this worker can have at most %d FormerCallbacks", callbacksMax-len(all))
	}
	return append(all, o.FormerCallbacks...), nil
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
		case all[def.name] != nil || isFanOut(def.name) || def.name == probeName:
			return nil, usagef("two workflows are named %s", def.name)
		}
		all[def.name] = def
	}
	return all, nil
}

func (w *Worker) cluster() wire { return w.wire }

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

// ServeHTTP responds once the run has begun. A worker without a Callback responds with 404.
func (w *Worker) ServeHTTP(response http.ResponseWriter, request *http.Request) {
	w.verified.ServeHTTP(response, request)
}

// serveVerified trusts nothing of the request but the gid.
func (w *Worker) serveVerified(response http.ResponseWriter, request *http.Request) {
	if w.callbackURL == "" {
		http.Error(response, "this worker polls a queue, and has no Callback", http.StatusNotFound)
		return
	}
	err := w.serveCallback(request)
	// A balancer would keep sending callbacks over this connection, although other workers are ready.
	if w.hasClosed() {
		response.Header().Set("Connection", "close")
	}
	assent.RespondContext(request.Context(), response, err)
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
	def, err := w.definitionOf(branch.Op)
	if err != nil {
		return err
	}
	return w.takeLease(w.admit(assent.WithTrace(request.Context(), request.Header), def, branch.GID, w.runsMax))
}

func (w *Worker) definitionOf(name string) (*definition, error) {
	if def := w.workflows[name]; def != nil {
		return def, nil
	}
	return nil, usagef("this worker has no workflow named %s", truncate(name, 100))
}

// takeLease serves a callback, whichever way it has come. It takes the result of admit.
func (w *Worker) takeLease(admitted *run) error {
	v, r, err := w.resumeBy(admitted, func(r *run) (*view, error) {
		if r == nil {
			return nil, errFull
		}
		return w.wire.checkpoint(r.ctx, checkpointRequest{
			GID: r.gid, Run: r.id, Workflow: r.def.name, Callbacks: w.callbacks, Restartable: r.def.isRestartable,
			Resumes: r.kept.token(),
		}, 0)
	})
	if err == nil && r == nil && !v.isFinal() {
		return &classified{assent.ErrOngoing, "another run is live"}
	}
	return err
}

// resumeBy calls send with the result of admit, which is nil if there is no room. It returns the run if that got the lease.
func (w *Worker) resumeBy(r *run, send func(*run) (*view, error)) (*view, *run, error) {
	if r == nil {
		v, err := send(nil)
		return v, nil, err
	}
	// Take the suspended function out of the cache first. Otherwise it could expire during the request, whose response
	// then lacks the journal that a replay needs.
	r.kept = w.suspended.take(r.gid)
	askedAt := time.Now()
	v, err := send(r)
	if err != nil || v.Run == nil {
		// A signal need not wake the workflow.
		if r.kept != nil && err == nil && v.Status == statusPrepared {
			w.suspended.keep(r.kept.execution, r.kept.resumption)
		} else {
			r.kept.drop()
		}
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
	s.callback = cmp.Or(s.callback, w.callbacks[0])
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
	r.finish(&w.suspended)
	for _, p := range w.pollers {
		p.noteRoom()
	}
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
	w.suspended.close()
	runs := slices.Collect(maps.Keys(w.runs))
	for _, r := range runs {
		end(r)
	}
	return runs
}

// Shutdown lets the running attempts end, and hands the workflows to other workers. If the context ends first, it
// does what [Worker.Close] does, and returns the context's error.
func (w *Worker) Shutdown(ctx context.Context) error {
	runs := w.closeRuns((*run).close)
	var leaving sync.WaitGroup
	defer leaving.Wait()
	for _, p := range w.pollers {
		leaving.Add(1)
		go func() {
			defer leaving.Done()
			p.leave(ctx)
		}()
	}
	for _, r := range runs {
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
	for _, p := range w.pollers {
		p.halt()
	}
	return nil
}
