package assent

import (
	"context"
	"encoding/json"
	"errors"
	"net/url"
	"regexp"
	"strings"
	"time"
	"unicode/utf8"

	"assent.example/assent/internal/core"
)

// An Overlap says what an occurrence does while the schedule's last run has not ended.
type Overlap string

// With OverlapBufferAll, every occurrence runs, one after the other. OverlapCancelOther is only for workflows.
const (
	OverlapSkip        Overlap = "skip"
	OverlapBufferOne   Overlap = "buffer_one"
	OverlapBufferAll   Overlap = "buffer_all"
	OverlapCancelOther Overlap = "cancel_other"
	OverlapAllowAll    Overlap = "allow_all"
)

// A Schedule starts a transaction once for each of its times, which are its occurrences. It needs an ID, and
// Cron or Every. Declaring the same one again changes nothing, and no declaration ends a pause.
type Schedule struct {
	// ID begins the gid of each run, which goes on with @ and the scheduled time.
	ID string
	// Cron has five fields, such as "30 2 * * *". TimeZone is its IANA zone, by default UTC.
	Cron, TimeZone string
	// Every is an interval of whole seconds, counted from 1970 in UTC. Offset shifts it.
	Every, Offset time.Duration
	// Overlap is required.
	Overlap Overlap
	// CatchupWindow is how late an occurrence may start, as after an outage. The default is a day.
	CatchupWindow time.Duration
	// Paused makes a new schedule begin paused.
	Paused bool
	// Version, if lower than the stored one, makes the declaration change nothing, as that of an old worker.
	Version int64
}

// ScheduleSaga creates or updates a schedule that submits the saga.
func (c *Client) ScheduleSaga(ctx context.Context, schedule Schedule, saga Saga) error {
	body, err := saga.body(schedule.ID)
	if err != nil {
		return err
	}
	return declareSchedule(ctx, conn{c}, schedule, c.startOf(body, core.Origin{}))
}

// ScheduleMsg creates or updates a schedule that submits the message.
func (c *Client) ScheduleMsg(ctx context.Context, schedule Schedule, msg Msg) error {
	body, err := msg.body(schedule.ID)
	if err != nil {
		return err
	}
	return declareSchedule(ctx, conn{c}, schedule, c.startOf(body, core.Origin{}))
}

func init() {
	core.DeclareSchedule = func(ctx context.Context, c core.Conn, schedule, transaction any) error {
		return declareSchedule(ctx, c, schedule.(Schedule), transaction)
	}
}

func declareSchedule(ctx context.Context, c core.Conn, s Schedule, transaction any) error {
	if s.Overlap == "" {
		return usagef("the schedule %s needs an Overlap. OverlapBufferAll runs every occurrence, one at a time, and OverlapSkip drops one that comes during a run", s.ID)
	}
	var fields map[string]json.RawMessage
	text, err := core.Marshal(transaction)
	if err == nil {
		err = json.Unmarshal(text, &fields)
	}
	if err != nil {
		return usagef("the transaction cannot be sent as JSON: %v", err)
	}
	delete(fields, "gid")
	body := struct {
		Cron            string                     `json:"cron,omitempty"`
		TimeZone        string                     `json:"timeZone,omitempty"`
		EveryMs         int64                      `json:"everyMs,omitempty"`
		OffsetMs        int64                      `json:"offsetMs,omitempty"`
		Overlap         Overlap                    `json:"overlap,omitempty"`
		CatchupWindowMs int64                      `json:"catchupWindowMs,omitempty"`
		Paused          bool                       `json:"paused"`
		Version         int64                      `json:"version"`
		Transaction     map[string]json.RawMessage `json:"transaction"`
	}{s.Cron, s.TimeZone, core.RoundUp(s.Every, time.Millisecond), core.RoundUp(s.Offset, time.Millisecond), s.Overlap, core.RoundUp(s.CatchupWindow, time.Millisecond), s.Paused, s.Version, fields}
	var reply struct{ Warnings []string }
	handle := &ScheduleHandle{s.ID, c}
	err = handle.send(ctx, "", body, &reply)
	for _, warning := range reply.Warnings {
		c.Logger().WarnContext(ctx, warning, "schedule", s.ID)
	}
	return err
}

var scheduledGID = regexp.MustCompile(`@(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ)(?:-t\d+)?$`)

// ScheduledTime returns the time in the gid of an occurrence, or of a trigger without an id. For any other gid, ok is false.
func ScheduledTime(gid string) (scheduled time.Time, ok bool) {
	match := scheduledGID.FindStringSubmatch(gid)
	if match == nil {
		return time.Time{}, false
	}
	scheduled, err := time.Parse(time.RFC3339, match[1])
	return scheduled, err == nil
}

// A ScheduleHandle reads and operates a schedule. If there is none with its id, the errors match [ErrNotFound].
type ScheduleHandle struct {
	id   string
	conn core.Conn
}

// Schedule returns the handle of a schedule. It sends no request.
func (c *Client) Schedule(id string) *ScheduleHandle { return &ScheduleHandle{id, conn{c}} }

// A ScheduleDescription has its times in Unix milliseconds.
type ScheduleDescription struct {
	// State is active, waiting (for the end of the last run), paused, stalled, blocked or revoked. Problem explains the last three.
	State, Problem string
	// Owner is the name in which runs start.
	Owner string
	// NextMs is the next occurrence that can start.
	NextMs int64
	// RunningGID is the last run, until it ends.
	RunningGID string
	// Queued counts the runs of backfills and triggers that have not started.
	Queued int
	// Counts has the occurrences so far. Failed ones are among those that started.
	Counts struct{ Started, Failed, Skipped, Paused, Missed, InDoubt int64 }
	// Gaps are the spans whose occurrences have no run, each without its UntilMs.
	Gaps []struct {
		FromMs, UntilMs int64
		InDoubt         bool
	}
}

// Describe returns the schedule's state.
func (h *ScheduleHandle) Describe(ctx context.Context) (description ScheduleDescription, err error) {
	err = h.send(ctx, "", nil, &description)
	return description, err
}

// Pause starts no more occurrences, and drops the queued runs. Running ones go on. The reason may be empty.
func (h *ScheduleHandle) Pause(ctx context.Context, reason string) error {
	body := struct {
		Reason string `json:"reason,omitempty"`
	}{reason}
	return h.send(ctx, "/pause", body, nil)
}

// Resume ends a pause. Its occurrences are not caught up.
func (h *ScheduleHandle) Resume(ctx context.Context) error {
	return h.send(ctx, "/resume", struct{}{}, nil)
}

// Trigger queues one extra run, which starts once the last run has ended. A handler or a step needs
// [ScheduleHandle.TriggerWithID].
func (h *ScheduleHandle) Trigger(ctx context.Context) (gid string, err error) {
	id, err := randomID(ctx, "a trigger without an id", "Use TriggerWithID, with an id of at most 64 characters from your own data that differs for each run and is the same in every retry")
	if err != nil {
		return "", err
	}
	if !core.IsRepeatable(ctx) {
		// With this prefix, the run's gid has its time instead of the id's hash.
		id = "assent-random:" + id
	}
	return h.TriggerWithID(ctx, id)
}

// TriggerWithID is Trigger with an idempotency key of up to 64 characters. A repeat within 90 days gets the first run's gid.
func (h *ScheduleHandle) TriggerWithID(ctx context.Context, id string) (gid string, err error) {
	// JSON replaces invalid bytes, so two ids would become one.
	if id == "" || !utf8.ValidString(id) {
		return "", usagef("the id of a trigger must be UTF-8 text that is not empty, got %q", cut(id, 80))
	}
	var reply struct{ GID string }
	err = h.send(ctx, "/trigger", map[string]string{"requestId": id}, &reply)
	if err != nil && core.IsRepeatable(ctx) && !errors.Is(err, ErrUsage) && !errors.Is(err, ErrInvalidRequest) {
		// Another attempt may have queued the run, or may yet.
		return "", afterEffect(err)
	}
	return reply.GID, err
}

// A Backfill is a period with at most 400 occurrences. It includes both ends.
type Backfill struct {
	From, To time.Time
	// IncludeInDoubt also starts those that may have run: before the schedule's creation, a restore or a change of its times.
	IncludeInDoubt bool
	// IncludeRolledBack also repeats those whose runs were rolled back whole, under new gids.
	IncludeRolledBack bool
}

// A BackfilledOccurrence has the State queued, ran, in_doubt, forgotten or pending. Only queued ones start.
type BackfilledOccurrence struct{ GID, State string }

// Backfill queues the occurrences of a period that have not run, and says what becomes of each.
func (h *ScheduleHandle) Backfill(ctx context.Context, period Backfill) ([]BackfilledOccurrence, error) {
	var reply struct{ Occurrences []BackfilledOccurrence }
	body := map[string]any{"fromMs": period.From.UnixMilli(), "toMs": period.To.UnixMilli(), "includeInDoubt": period.IncludeInDoubt}
	if period.IncludeRolledBack {
		body["includeRolledBack"] = true
	}
	err := h.send(ctx, "/backfill", body, &reply)
	return reply.Occurrences, err
}

// Delete lets running transactions go on. It also succeeds if there is no such schedule.
func (h *ScheduleHandle) Delete(ctx context.Context) error {
	if err := h.send(ctx, "/delete", struct{}{}, nil); !errors.Is(err, ErrNotFound) {
		return err
	}
	return nil
}

func (h *ScheduleHandle) send(ctx context.Context, action string, body, reply any) error {
	// A URL's path drops a segment of dots.
	if strings.Trim(h.id, ".") == "" {
		return usagef("a schedule needs an id such as nightly-payouts, got %q", h.id)
	}
	err := h.conn.Send(ctx, core.Request{Route: "/v1/schedules/" + url.PathEscape(h.id) + action, Body: body}, reply)
	if e, ok := err.(*Error); ok && e.Code == "NO_SUCH_THING" {
		e.kind = ErrNotFound
	}
	return err
}
