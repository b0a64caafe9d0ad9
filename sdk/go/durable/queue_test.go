package durable_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/assenttest"
	"assent.example/assent/barrier"
	"assent.example/assent/durable"
)

// poll starts a worker whose queue is named like the scene's gid.
func (p *program) poll(workflows ...durable.Definition) *durable.Worker {
	return assenttest.NewWorker(p.t, p.client, durable.WorkerOptions{Queue: p.gid, Workflows: workflows})
}

func TestQueues(t *testing.T) {
	scene := scenes(t)
	reminder := func(p *program) *durable.Workflow[void, void] {
		return define(func(f flow) error {
			f.Sleep("month", 30*24*time.Hour)
			return f.Step("remind", p.does("remind"), durable.NoCompensation{})
		})
	}

	scene("a skip waits for the worker", func(t *testing.T, p *program) {
		w := reminder(p)
		must(w.Start(t.Context(), p.poll(w), p.gid, void{}))
		p.node.Skip(29 * 24 * time.Hour)
		p.expectLedger()
		p.node.Skip(2 * 24 * time.Hour)
		p.expectLedger("remind")
	})

	scene("a client without a worker names the queue", func(t *testing.T, p *program) {
		w := define(func(f flow) error {
			if _, err := proceed.Wait(f); err != nil {
				return err
			}
			return f.Step("note", p.does(f.GID()), durable.NoCompensation{})
		})
		ctx, remote, queue := t.Context(), durable.Remote(p.client), durable.Queue(p.gid)
		started := must(w.Start(ctx, remote, p.gid, void{}, queue))
		check(proceed.Send(ctx, started, void{}))
		p.poll(w)
		must(started.Result(ctx))
		must(must(w.SignalWithStart(ctx, remote, p.gid+"-signal", void{}, proceed.With(void{}), queue)).Result(ctx))
		p.expectLedger(p.gid, p.gid+"-signal")
	})

	scene("schedules, children and fan-outs run on queues", func(t *testing.T, p *program) {
		noting := func(name string) *durable.Workflow[int, void] {
			return durable.Define(name, func(f flow, _ int) (void, error) {
				return void{}, f.Step("note", p.does(name), durable.NoCompensation{})
			})
		}
		item, foreign := noting("item"), noting("foreign")
		parent := define(func(f flow) error {
			if _, err := durable.FanOut(f, "items", item, []int{1, 2}, 2); err != nil {
				return err
			}
			_, err := durable.Child(f, "child", foreign, 0, durable.Queue(p.gid+"-other"))
			return err
		})
		assenttest.NewWorker(t, p.client, durable.WorkerOptions{Queue: p.gid + "-other", Workflows: []durable.Definition{foreign}})
		check(parent.Schedule(t.Context(), p.poll(parent, item), assent.Schedule{ID: p.gid, Cron: "0 0 * * *", Overlap: assent.OverlapBufferAll}, void{}))
		p.node.Skip(24 * time.Hour)
		check(p.client.Schedule(p.gid).Delete(t.Context()))
		p.expectLedger("item", "item", "foreign")
	})

	scene("a program moves to a queue with a workflow in flight", func(t *testing.T, p *program) {
		w := reminder(p)
		old := p.deploy(w)
		must(w.Start(t.Context(), old, p.gid, void{}))
		check(old.Shutdown(t.Context()))
		both := assenttest.NewWorker(t, p.client, durable.WorkerOptions{
			Queue: p.gid, Callback: p.url + "/callback", Verifier: durable.Unsigned{}, Workflows: []durable.Definition{w},
		})
		p.worker.Store(both)
		check(both.Verify(t.Context()))
		// The caller's retry meets the new version.
		must(w.Start(t.Context(), both, p.gid, void{}))
		p.node.Skip(24 * time.Hour)
		must(w.Start(t.Context(), both, p.gid+"-new", void{}))
		p.node.Skip(29*24*time.Hour + time.Hour)
		p.expectLedger("remind")
		check(both.Shutdown(t.Context()))
		p.poll(w)
		p.node.Skip(24 * time.Hour)
		p.expectLedger("remind", "remind")
	})

	scene("a full worker takes the backlog as it gets room", func(t *testing.T, p *program) {
		var running, peak atomic.Int32
		w := define(func(f flow) error {
			return f.Step("work", func(context.Context) error {
				defer running.Add(-1)
				if now := running.Add(1); now > 2 {
					peak.Store(now)
				}
				return nil
			}, durable.ReadOnly{})
		})
		var handles []*durable.Handle[void]
		for n := range 30 {
			handles = append(handles, must(w.Start(t.Context(), durable.Remote(p.client), fmt.Sprint(p.gid, "-", n), void{}, durable.Queue(p.gid))))
		}
		assenttest.NewWorker(t, p.client, durable.WorkerOptions{Queue: p.gid, Workflows: []durable.Definition{w}, RunsMax: 2})
		for _, h := range handles {
			must(h.Result(t.Context()))
		}
		if peak.Load() > 0 {
			t.Fatalf("%d steps ran at once", peak.Load())
		}
	})

	scene("mistakes are usage errors", func(t *testing.T, p *program) {
		w := reminder(p)
		all := []durable.Definition{w}
		for text, options := range map[string]durable.WorkerOptions{
			"digits only":           {Queue: "8080", Workflows: all},
			"must be a letter":      {Queue: "shop?barrier=db", Workflows: all},
			"Workflows or Barriers": {Queue: "shop"},
			"Verifier is nil":       {Queue: "shop", Callback: p.url, Workflows: all},
			"Barriers is nil":       {Queue: "shop", Barriers: []durable.Barrier{nil}},
			"is nil":                {Queue: "shop", Barriers: []durable.Barrier{(*barrier.Barrier[*sql.Tx])(nil)}},
			"Queue is empty":        {Workflows: all},
			"at most 14":            {Queue: "shop", Callback: p.url, Verifier: durable.Unsigned{}, Workflows: all, FormerCallbacks: make([]string, 15)},
		} {
			if _, err := durable.NewWorker(p.client, options); !errors.Is(err, assent.ErrUsage) || !strings.Contains(err.Error(), text) ||
				!strings.HasPrefix(err.Error(), "assent: incorrect use: ") {
				t.Errorf("got %v, want %q", err, text)
			}
		}
		worker, response := p.poll(w), httptest.NewRecorder()
		if _, err := w.Start(t.Context(), worker, p.gid, void{}, durable.Queue("shop"), durable.Callback(p.url)); !errors.Is(err, assent.ErrUsage) {
			t.Errorf("got %v", err)
		}
		if worker.ServeHTTP(response, httptest.NewRequest("POST", "/?gid=g&trans_type=workflow&branch_id=00&op=w", nil)); response.Code != http.StatusNotFound {
			t.Errorf("the handler has responded with %d", response.Code)
		}
	})

	scene("Verify waits for a balancer until its deadline", func(t *testing.T, p *program) {
		probes := map[string]bool{}
		p.mux.HandleFunc("/balancer", func(w http.ResponseWriter, r *http.Request) {
			p.mu.Lock()
			probes[r.FormValue("gid")] = true
			isAdmitted := len(probes) > 1
			p.mu.Unlock()
			if !isAdmitted {
				http.Error(w, "no healthy instance", http.StatusServiceUnavailable)
				return
			}
			p.worker.Load().ServeHTTP(w, r)
		})
		p.worker.Store(assenttest.NewWorker(t, p.client, durable.WorkerOptions{Callback: p.url + "/balancer", Verifier: durable.Unsigned{}}))
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		check(p.worker.Load().Verify(ctx))
	})
}
