package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	_ "github.com/go-sql-driver/mysql"
	_ "github.com/jackc/pgx/v5/stdlib"

	"assent.example/assent"
	"assent.example/assent/barrier"
	"assent.example/assent/durable"
	"assent.example/assent/signature"
)

// An app is one deployment: a client, a worker and the handlers.
type app struct {
	handlerURL string
	queue      string
	client     *assent.Client
	program    *program
	worker     *durable.Worker
	db         *sql.DB
	barrier    *barrier.Barrier[*sql.Tx]
	// noteEffect is in the dialect of db.
	noteEffect string
	routes     http.Handler
}

func newApp(d deployment) (a *app, err error) {
	a = &app{handlerURL: d.HandlerURL, queue: d.Queue, program: programOf(d.Workflows)}
	options := assent.Options{Endpoints: d.Endpoints, WithoutReceipts: d.WithoutReceipts, TotalTimeout: d.TotalTimeoutMs.duration()}
	if d.SigningKeysFile != "" {
		options.SigningKeys = assent.SecretFile(d.SigningKeysFile)
	}
	if a.client, err = durable.NewClient(options); err != nil {
		return nil, err
	}
	if err := a.openDatabase(d.Database); err != nil {
		return nil, err
	}
	workerOptions := durable.WorkerOptions{Queue: d.Queue, Callback: d.Callback, Workflows: a.program.all, RunsMax: d.RunsMax, Verifier: durable.Unsigned{}, SkipProbe: true}
	if d.Queue != "" && d.AnswersCheckBacks {
		workerOptions.Barriers = []durable.Barrier{a.barrier}
	}
	if a.worker, err = durable.NewWorker(a.client, workerOptions); err != nil {
		return nil, err
	}
	a.routes = a.handlers()
	if s := d.Signature; s != nil {
		workerKeys := map[string]signature.Keys{}
		for name, file := range s.WorkerKeysFiles {
			workerKeys[name] = signature.Keys{Secret: assent.SecretFile(file)}
		}
		verifier, err := signature.NewVerifier(signature.Options{
			Keys: signature.Keys{Secret: assent.SecretFile(s.KeysFile)}, WorkerKeys: workerKeys,
			Audience: []string{s.Audience}, Callers: s.Callers, AnyCaller: s.Callers == nil,
		})
		if err != nil {
			return nil, err
		}
		a.routes = verifier.Middleware(a.routes)
	}
	return a, nil
}

// openDatabase connects at the first use.
func (a *app) openDatabase(address string) error {
	u, err := url.Parse(address)
	if err != nil {
		return err
	}
	driver, newBarrier, values := "pgx", barrier.Postgres, "$1, $2"
	if u.Scheme == "mysql" {
		driver, newBarrier, values = "mysql", barrier.MySQL, "?, ?"
		address = fmt.Sprintf("%s@tcp(%s)%s", u.User, u.Host, u.Path)
	}
	if a.db, err = sql.Open(driver, address); err != nil {
		return err
	}
	a.db.SetMaxOpenConns(50)
	a.barrier, a.noteEffect = newBarrier(a.db), "INSERT INTO effect (gid, op) VALUES ("+values+")"
	return nil
}

func (a *app) close(ctx context.Context) error {
	return errors.Join(a.worker.Shutdown(ctx), a.db.Close())
}

func (a *app) handlers() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/apps/{app}/callback", a.worker)
	mux.Handle("/apps/{app}/plain", durable.Handler(durable.Unsigned{}, func(ctx context.Context, payload any) (any, error) {
		return runCode(ctx, a.handlerURL, object{"argument": payload})
	}))
	mux.Handle("/apps/{app}/checked", durable.Handler(durable.Unsigned{}, func(ctx context.Context, payload checked) (any, error) {
		return runCode(ctx, a.handlerURL, object{"argument": payload})
	}))
	mux.Handle("/apps/{app}/result", durable.Handler(durable.Unsigned{}, func(ctx context.Context, c struct{ Workflow, GID string }) (any, error) {
		return a.program.named(c.Workflow).Handle(durable.Remote(a.client), c.GID).Result(ctx)
	}))
	mux.Handle("/apps/{app}/call", durable.VoidHandler(durable.Unsigned{}, a.guarded))
	mux.Handle("/apps/{app}/fallback", durable.Handler(durable.Unsigned{}, func(ctx context.Context, payload map[string]any) (any, error) {
		err := a.guarded(ctx, payload)
		if !assent.IsFailure(err) {
			return nil, err
		}
		barrier.Handled(err)
		if payload["declare"] == true {
			if err := barrier.DeclareFallback(ctx); err != nil {
				return nil, err
			}
		}
		return runCode(ctx, a.handlerURL, object{"argument": "fallback"})
	}))
	mux.Handle("/apps/{app}/send-on-commit", durable.VoidHandler(durable.Unsigned{}, a.sendInHandler))
	mux.Handle("/apps/{app}/remember", durable.Handler(durable.Unsigned{}, func(ctx context.Context, payload any) (any, error) {
		return barrier.Remember(ctx, a.barrier, func(tx *sql.Tx) (any, error) { return a.business(ctx, tx, payload) })
	}))
	mux.Handle("/apps/{app}/undo", durable.VoidHandler(durable.Unsigned{}, func(ctx context.Context, _ any) error {
		return barrier.Undo(ctx, a.barrier, func(tx *sql.Tx, result any) error {
			_, err := a.business(ctx, tx, result)
			return err
		})
	}))
	mux.Handle("/apps/{app}/check-back", a.barrier.CheckBackHandler())
	return mux
}

func (a *app) guarded(ctx context.Context, argument any) error {
	return a.barrier.Call(ctx, func(tx *sql.Tx) error {
		_, err := a.business(ctx, tx, argument)
		return err
	})
}

func (a *app) business(ctx context.Context, tx *sql.Tx, argument any) (any, error) {
	branch, _ := assent.BranchFrom(ctx)
	if _, err := tx.ExecContext(ctx, a.noteEffect, branch.GID, branch.Op); err != nil {
		return nil, err
	}
	return runCode(ctx, a.handlerURL, object{"argument": argument})
}

func (a *app) execute(ctx context.Context, name string, c command) (any, error) {
	host := durable.Remote(a.client)
	if c.ViaWorker || ((name == "start" || name == "signalWithStart") && c.Queue+c.Callback == "") {
		host = a.worker
	}
	w := a.program.named(c.Workflow)
	handle := w.Handle(host, c.GID)
	switch name {
	case "shutdown":
		return nil, a.worker.Shutdown(ctx)
	case "verify":
		return nil, a.worker.Verify(ctx)
	case "start":
		_, err := w.Start(ctx, host, c.GID, checked{value: c.Input}, c.startOptions()...)
		return nil, err
	case "signal":
		signal := signalOf[any](a.program.definitions[c.Workflow], c.Signal, c.Key)
		return nil, signal.Send(ctx, handle, c.Data, when(c.ID != "", durable.SignalID(c.ID)))
	case "signalWithStart":
		signal := signalOf[any](a.program.definitions[c.Workflow], c.Signal, "").With(c.Data, when(c.ID != "", durable.SignalID(c.ID)))
		_, err := w.SignalWithStart(ctx, host, c.GID, checked{value: c.Input}, signal, c.startOptions()...)
		return nil, err
	case "progress":
		return progressOf(ctx, handle, c.Equals)
	case "schedule":
		schedule := assent.Schedule{ID: c.ID, Cron: c.Cron, TimeZone: c.TimeZone, Every: c.EveryMs.duration(), Overlap: assent.Overlap(c.Overlap), Paused: c.Paused}
		return nil, w.Schedule(ctx, a.worker, schedule, checked{value: c.Input}, c.startOptions()...)
	case "operateSchedule":
		return a.operateSchedule(ctx, c)
	case "cancel":
		return handle.RequestCancel(ctx, c.Reason)
	case "tryCancel":
		return handle.TryCancel(ctx, c.Reason)
	case "status":
		return statusOf(ctx, handle)
	case "result":
		return handle.Result(ctx)
	case "replay":
		report, err := durable.Replay(ctx, a.client, durable.ReplayOptions{Workflows: programOf(c.Workflows).all, GIDs: c.GIDs})
		gids := []string{}
		for _, finding := range report.Findings {
			gids = append(gids, finding.GID)
		}
		return gids, err
	case "saga":
		return a.saga(ctx, c)
	case "tcc":
		return a.tcc(ctx, c)
	case "message":
		return nil, a.message(ctx, c)
	case "sendOnCommit":
		return a.sendOnCommit(ctx, c)
	case "sagaOnCommit":
		return a.sagaOnCommit(ctx, c)
	case "workflowOnCommit":
		return a.workflowOnCommit(ctx, c)
	case "forwardWebhook":
		return nil, a.forwardWebhook(ctx, c)
	case "prune":
		return a.barrier.Prune(ctx, a.client, barrier.PruneOptions{ClusterID: c.ClusterID, OlderThan: 24 * time.Hour})
	}
	return nil, fmt.Errorf("unknown command %s", name)
}

func (c command) startOptions() []durable.StartOption {
	options := []durable.StartOption{durable.Labels(c.Labels)}
	if c.Queue != "" {
		options = append(options, durable.Queue(c.Queue))
	}
	if c.Callback != "" {
		options = append(options, durable.Callback(c.Callback))
	}
	if c.ConcurrencyKey != "" {
		options = append(options, durable.ConcurrencyKey(c.ConcurrencyKey))
	}
	if c.RefusesIfHeld {
		options = append(options, durable.RefuseIfHeld())
	}
	return options
}

func progressOf(ctx context.Context, handle *durable.Handle[any], equals string) (any, error) {
	progress := durable.NewProgress[checked]()
	if equals != "" {
		return progress.Wait(ctx, handle, func(c checked) bool { return c.value == any(equals) })
	}
	value, _, err := progress.Get(ctx, handle)
	return value, err
}

func statusOf(ctx context.Context, handle *durable.Handle[any]) (any, error) {
	s, err := handle.Status(ctx)
	pending := []object{}
	for _, p := range s.Pending {
		pending = append(pending, object{"kind": p.Kind, "name": p.Name, "gid": p.GID, "untilMs": max(0, p.Until.UnixMilli()), "attempts": p.Attempts, "error": p.Error})
	}
	return object{
		"status": s.State, "waitingFor": s.WaitingFor, "error": s.Error, "committed": list(s.Committed), "generation": s.Generation,
		"untakenSignals": list(s.UntakenSignals), "activity": s.Activity, "pending": pending, "cancelled": s.Cancelled,
	}, err
}
