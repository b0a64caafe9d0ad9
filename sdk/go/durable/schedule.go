package durable

import (
	"cmp"
	"context"
	"time"

	"assent.example/assent"
	"assent.example/assent/internal/core"
)

// Schedule creates or updates a schedule that starts the workflow with this input. Every worker may call it when it
// starts. [assent.Client.Schedule] operates the schedule. A host that is no worker with this workflow needs the
// option [Queue] or [Callback].
func (w *Workflow[In, Out]) Schedule(ctx context.Context, host Host, schedule assent.Schedule, input In, options ...StartOption) error {
	s, err := applyAll(&settings{}, options)
	if err != nil {
		return usagef("%v", err)
	}
	text, err := w.def.encodeNewInput(input)
	if err = cmp.Or(w.def.err, err); err != nil {
		return err
	}
	if s.callback == "" {
		worker := host.workerOf(w.def)
		if worker == nil {
			return usagef("this process has no worker with the workflow %s, so Schedule needs the option Queue or Callback", w.def.name)
		}
		s.callback = worker.callbacks[0]
	}
	return core.DeclareSchedule(ctx, host.cluster().Conn, schedule, newRootRequest(w.def, "", text, s))
}

// ScheduledTime returns the time of the occurrence or the trigger, in UTC. If no schedule has started the workflow or
// its root, ok is false.
func (f *Flow) ScheduledTime() (scheduled time.Time, ok bool) {
	if ms := f.e.journal.scheduledMs; ms != 0 {
		return time.UnixMilli(ms).UTC(), true
	}
	return assent.ScheduledTime(f.GID())
}
