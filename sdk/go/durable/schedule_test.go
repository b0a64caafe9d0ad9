package durable_test

import (
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/durable"
)

func (p *program) awaitRuns(h *assent.ScheduleHandle, count int64) assent.ScheduleDescription {
	p.t.Helper()
	for deadline := time.Now().Add(30 * time.Second); ; time.Sleep(5 * time.Millisecond) {
		d := must(h.Describe(p.t.Context()))
		if d.Counts.Started == count && d.RunningGID == "" {
			return d
		}
		if time.Now().After(deadline) {
			p.t.Fatalf("the schedule is %+v, want %d runs", d, count)
		}
	}
}

func TestSchedules(t *testing.T) {
	const day = 24 * time.Hour
	scene := scenes(t)
	scene("a workflow runs once for each occurrence", func(t *testing.T, p *program) {
		ctx, h := t.Context(), p.client.Schedule("pay/outs")
		w := define(func(f flow) error {
			scheduled, _ := f.ScheduledTime()
			return f.Step("pay", p.does(scheduled.Format(time.DateTime)), durable.Pivot{})
		})
		worker := p.deploy(w)
		start := p.node.Now().UTC().Truncate(time.Minute).Add(-time.Hour)
		nightly := assent.Schedule{ID: "pay/outs", Cron: start.Format("4 15 * * *"), Overlap: assent.OverlapBufferAll}
		check(w.Schedule(ctx, worker, nightly, void{}))
		p.node.Skip(day)
		p.awaitRuns(h, 1)
		check(h.Pause(ctx, "audit"))
		check(w.Schedule(ctx, worker, nightly, void{}))
		p.node.Skip(day)
		check(h.Resume(ctx))
		p.node.Skip(day)
		if d := p.awaitRuns(h, 2); d.Counts.Paused != 1 || len(d.Gaps) != 1 || d.NextMs != start.Add(4*day).UnixMilli() {
			t.Fatalf("the schedule is %+v", d)
		}
		var states []string
		for _, occurrence := range must(h.Backfill(ctx, assent.Backfill{From: start, To: p.node.Now()})) {
			states = append(states, occurrence.State)
		}
		if got := strings.Join(states, " "); got != "in_doubt ran queued ran" {
			t.Fatalf("the backfill gives %s", got)
		}
		p.awaitRuns(h, 3)
		at := func(days time.Duration) string { return start.Add(days * day).Format(time.DateTime) }
		p.expectLedger(at(1), at(3), at(2))
		check(h.Delete(ctx))
		check(h.Delete(ctx))
		if _, err := h.Describe(ctx); !errors.Is(err, assent.ErrNotFound) {
			t.Fatalf("after the deletion: %v", err)
		}
	})
	scene("a saga and a message are triggered", func(t *testing.T, p *program) {
		ctx, h := t.Context(), p.client.Schedule("sync")
		p.mux.HandleFunc("/sync", func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Assent-Barrier", "none")
			_ = p.note("%s", r.URL.Query().Get("gid"))
		})
		hourly := assent.Schedule{ID: "sync", Every: time.Hour, Overlap: assent.OverlapSkip, Paused: true}
		check(p.client.ScheduleSaga(ctx, hourly, assent.Saga{Steps: []assent.SagaStep{{Action: p.url + "/sync", Compensate: assent.NoCall}}}))
		first := must(h.Trigger(ctx))
		p.awaitRuns(h, 1)
		msg := assent.Msg{Steps: []assent.MsgStep{{Action: p.url + "/sync"}}}
		check(p.client.ScheduleMsg(ctx, hourly, msg))
		second := must(h.TriggerWithID(ctx, "bonus-17"))
		p.awaitRuns(h, 2)
		if again := must(h.TriggerWithID(ctx, "bonus-17")); again != second {
			t.Fatalf("the repeat of %s has started %s", second, again)
		}
		for _, id := range []string{"", "\xff"} {
			if _, err := h.TriggerWithID(ctx, id); !errors.Is(err, assent.ErrUsage) {
				t.Fatalf("the id %q gives %v", id, err)
			}
		}
		p.expectLedger(first, second)
		err := p.client.ScheduleMsg(ctx, assent.Schedule{ID: "bad", Cron: "0 2 * * *", TimeZone: "Berlin", Overlap: assent.OverlapSkip}, msg)
		if !errors.Is(err, assent.ErrInvalidRequest) || !strings.Contains(err.Error(), "IANA") {
			t.Fatalf("a wrong zone gives %v", err)
		}
	})
}
