package durable

import (
	"context"
	"time"

	"assent.example/assent"
)

// Schedule creates or updates a schedule that starts the workflow with this input. Every worker may call it when it
// starts. [assent.Client.Schedule] operates the schedule. A host that is no worker with this workflow needs the
// option [Queue] or [Callback].
func (w *Workflow[In, Out]) Schedule(ctx context.Context, host Host, schedule assent.Schedule, input In, options ...StartOption) error {
	return w.definition.Schedule(ctx, host, schedule, input, engineOptions(options)...)
}

// ScheduledTime returns the time of the occurrence or the trigger, in UTC. If no schedule has started the workflow or
// its root, ok is false.
func (f *Flow) ScheduledTime() (scheduled time.Time, ok bool) { return f.engine().ScheduledTime() }
