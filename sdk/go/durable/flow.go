package durable

import (
	"context"
	"log/slog"
	"time"

	"assent.example/assent/workflow"
)

// A Flow takes the steps of one workflow. Each step needs a name that is unique in the workflow.
//
// It belongs to the goroutine of the workflow's function. Using it from any other, which includes the code of a step,
// has no effect and stops the workflow. Only GID and Logger are for every goroutine.
type Flow workflow.Flow

func (f *Flow) engine() *workflow.Flow { return (*workflow.Flow)(f) }

// GID returns the workflow's id.
func (f *Flow) GID() string { return f.engine().GID() }

// Logger returns the client's logger, with the workflow's name and gid. It drops what the function logs while it
// repeats what is on record, and in a rollback. A line after the last recorded step can appear again.
func (f *Flow) Logger() *slog.Logger { return f.engine().Logger() }

// Sleep waits in the cluster, for up to ten years. The program may stop meanwhile.
func (f *Flow) Sleep(name string, d time.Duration) { f.engine().Sleep(name, d) }

// SleepUntil ends at once if the time has passed.
func (f *Flow) SleepUntil(name string, t time.Time) { f.engine().SleepUntil(name, t) }

// Timer starts a [Flow.Sleep], and does not wait for it.
func (f *Flow) Timer(name string, d time.Duration) *Future[Void] { return f.engine().Timer(name, d) }

// TimerUntil starts a [Flow.SleepUntil], and does not wait for it.
func (f *Flow) TimerUntil(name string, t time.Time) *Future[Void] {
	return f.engine().TimerUntil(name, t)
}

// Now returns the time of the last result, or of the start, in UTC. A replay gets the same.
func (f *Flow) Now() time.Time { return f.engine().Now() }

// Random returns a number in [0, 1), and the same in a replay. It follows from the gid, so it is no secret.
func (f *Flow) Random() float64 { return f.engine().Random() }

// Patched returns false in a workflow that had passed this point before a deploy added the call, and otherwise true.
// An id has one value for the whole workflow, so in a loop add the iteration to it.
func (f *Flow) Patched(id string) bool { return f.engine().Patched(id) }

// Commit makes the steps and children that have succeeded final, so that a rollback compensates only later ones. The
// function must have waited for all of them. If it has not got the error of one, Commit returns that error and commits
// nothing.
func (f *Flow) Commit() error { return f.engine().Commit() }

// Handled says that the function goes on after this error on purpose, as with a fallback. The error may be wrapped or
// joined. It is needed only with [StrictErrors], and records nothing.
func (f *Flow) Handled(err error) { f.engine().Handled(err) }

// OnRollback registers code that runs at the end of a rollback, also past commit points and in later runs. It is
// retried until it succeeds.
func (f *Flow) OnRollback(name string, code func(context.Context) error) {
	f.engine().OnRollback(name, code)
}

// CallOnRollback is [Flow.OnRollback] for a call, which the cluster makes even while the program is down.
func (f *Flow) CallOnRollback(name, url string, payload any, options ...CleanupOption) {
	f.engine().CallOnRollback(name, url, payload, engineOptions(options)...)
}

// ContinueAsNew returns an error for the function to return. That commits all steps, and starts the function again
// with this input and an empty journal. The gid stays, and so do the signals that no wait has taken.
func (f *Flow) ContinueAsNew(input any) error { return f.engine().ContinueAsNew(input) }
