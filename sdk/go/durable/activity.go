package durable

import "time"

// An Activity says what a workflow is doing.
type Activity string

const (
	ActivityQueued      Activity = "queued" // It waits for its concurrency key.
	ActivityRunning     Activity = "running"
	ActivitySleeping    Activity = "sleeping"
	ActivityWaiting     Activity = "waiting" // For a signal, a child, a provider or its parent.
	ActivityRollingBack Activity = "rolling_back"
)

// PendingWork is something that a workflow waits for.
type PendingWork struct {
	// Kind is step, compensation, signal, sleep, child, parent, concurrency_key, provider, or worker. A provider has
	// yet to decide a payment. A worker means that a callback or the function has failed,
	// or that a rollback needs a replay.
	Kind string
	// Name is that of the step or signal, or the key. For a worker, it is that of the workflow.
	Name string
	// GID is that of the child or the parent.
	GID string
	// Until is the end of a sleep, the timeout of a wait, or the time of the next attempt. It may be zero.
	Until time.Time
	// Attempts counts those that have given no result, and Error describes the last.
	Attempts int
	Error    string
}

type pendingView struct {
	PendingWork
	UntilMs int64 `json:"until_ms"`
}

func (p pendingView) work() PendingWork {
	if p.UntilMs != 0 {
		p.Until = time.UnixMilli(p.UntilMs).UTC()
	}
	return p.PendingWork
}
