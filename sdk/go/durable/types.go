package durable

import "assent.example/assent/workflow"

// These types are shared with package workflow, so that a program can move step by step. "go doc" does not show the
// members of an alias, so each comment lists them.

// Void is the input, result or signal of something that has none.
type Void = workflow.Void

// A Validator checks a decoded value with Validate() error. An invalid input or signal is rejected, and an invalid
// result stops the workflow. A value that the workflow has gone on with stays valid.
type Validator = workflow.Validator

// A Definition is a [Workflow] of any types.
type Definition = workflow.Definition

// A Host starts and reaches workflows. It is a [*Worker], or the result of [Remote].
type Host = workflow.Host

// A Handle reaches one workflow, whose result has the type Out. It is safe for concurrent use.
//
//	func (h *Handle[Out]) GID() string
//	func (h *Handle[Out]) Status(ctx context.Context) (Status, error)
//	func (h *Handle[Out]) Result(ctx context.Context) (Out, error)
//
// Result waits for the end, and returns a [*FailedError] if the workflow has failed. If the context ends or the cluster
// is unavailable, the workflow goes on, and the error matches assent.ErrOutcomeUnknown. Status does not wait.
//
//	func (h *Handle[Out]) TryCancel(ctx context.Context, reason string) (Cancellation, error)
//
// TryCancel cancels all or nothing: the workflow rolls back, or it runs on if it or a child has passed a [Pivot].
// While a pivot is in doubt, the cluster keeps the request, and that outcome decides.
//
//	func (h *Handle[Out]) Cancel(ctx context.Context, reason string) error
//	func (h *Handle[Out]) RequestCancel(ctx context.Context, reason string) (Cancellation, error)
//
// These return when the rollback is decided, which keeps a pivot and skips the steps after it. The error matches
// assent.ErrRefused if the workflow has succeeded.
type Handle[Out any] = workflow.Handle[Out]

// A Receiver is a [Handle] of any type.
type Receiver = workflow.Receiver

// A Status says how far a workflow has got.
//
//	State          State
//	Activity       Activity      // It is empty after the end.
//	Pending        []PendingWork // It has at most 100 entries.
//	WaitingFor     string        // A text for people, such as "the signal approval".
//	Error          string        // The last one of what is being retried.
//	RollbackReason string
//	Cancelled      bool          // A cancellation has caused the rollback.
//	Cancellation   Cancellation  // It is set if a pivot delays or limits the rollback.
//	Committed      []string      // The steps that Flow.Commit has made final.
//	Generation     int           // It counts the runs of Flow.ContinueAsNew from 1.
//	UntakenSignals []UntakenSignal
type Status = workflow.Status

// A State is the phase of a workflow, such as [Running].
type State = workflow.State

// An Activity says what a workflow is doing, such as [ActivityQueued].
type Activity = workflow.Activity

// PendingWork is something that a workflow waits for.
//
//	Kind     string    // step, compensation, signal, sleep, child, parent, concurrency_key or worker
//	Name     string    // That of the step or the signal, or the key.
//	GID      string    // That of the child or the parent.
//	Until    time.Time // The end of a sleep or a wait, the time of the next attempt, or zero.
//	Attempts int       // Those without a result.
//	Error    string    // It describes the last.
type PendingWork = workflow.PendingWork

// A SignalData is the result of [Signal.With].
type SignalData = workflow.SignalData

// An UntakenSignal counts the signals of one name that were accepted, and that the function has not received.
//
//	Name     string
//	Count    int
//	Rejected int // How many of them a worker has found invalid.
type UntakenSignal = workflow.UntakenSignal

// A Cancellation says what a rollback can undo, such as [CancelAccepted].
type Cancellation = workflow.Cancellation

// A Future is the result of a step, timer, wait or child that runs while the function goes on.
//
//	func (f *Future[T]) Get() (T, error)
//
// Get waits for it. If a step fails and the function never calls Get, the workflow is rolled back.
type Future[T any] = workflow.Future[T]

// An Awaitable is a [Future] of any type.
type Awaitable = workflow.Awaitable

// A RefusedError is returned by a step that was refused. It matches assent.ErrFailure.
//
//	Step   string
//	Status int    // It is 0 if the step was code.
//	Body   string // The service's response, or the text of the code's error.
//
//	func (e *RefusedError) Message() string // The text of assent.Fail, or else the Body.
type RefusedError = workflow.RefusedError

// An ExhaustedError is returned by an [Optional] step that has used up its attempts. It matches assent.ErrFailure.
//
//	Step     string
//	Attempts int
//	Detail   string // It describes the last attempt.
type ExhaustedError = workflow.ExhaustedError

// A FailedError is the end of a workflow that has failed. It matches assent.ErrFailure, and also
// assent.ErrOutcomeUnknown if steps stand or are in doubt.
//
//	GID       string
//	Kind      FailureKind
//	Step      string          // It was refused, or has used up its attempts.
//	Reason    string
//	Committed []string        // The steps before the last commit point.
//	Effects   []assent.Effect // What is done or in doubt, and was not undone, also in children.
type FailedError = workflow.FailedError

// A FailureKind says why a workflow has failed, such as [KindRefused].
type FailureKind = workflow.FailureKind

// ReplayOptions configure [Replay].
//
//	Workflows []Definition
//	GIDs      []string // Default: all running workflows with one of the names, which needs the role admin.
type ReplayOptions = workflow.ReplayOptions

// A ReplayReport is the result of [Replay].
//
//	Replayed int
//	Findings []Finding // The first 1,000.
//	Omitted  int       // It counts the others.
//
//	UnreachedPatches []UnreachedPatch // The first 1,000. They are no findings.
type ReplayReport = workflow.ReplayReport

// A Finding is a running workflow that a deploy would affect.
//
//	GID      string
//	Workflow string
//	Err      error    // Why it would get stuck, be rolled back or lose a recorded field, or nil.
//	NewSteps []string // What it would take at its next wake-up, without a signal or a timer.
type Finding = workflow.Finding

// An UnreachedPatch is a patch that a running workflow has taken, and that the code does not come to. That is right if
// the patch was removed with its old path, and wrong for code from before the patch.
//
//	GID       string
//	Workflow  string
//	ID        string
//	IsUntaken bool // Instead, ChangedSteps lists the patch, and the workflow may be on its old path.
type UnreachedPatch = workflow.UnreachedPatch

// The values of [State].
const (
	Running     = workflow.Running
	RollingBack = workflow.RollingBack
	Succeeded   = workflow.Succeeded
	Failed      = workflow.Failed
)

// The values of [Activity].
const (
	ActivityQueued      = workflow.ActivityQueued // It waits for its concurrency key.
	ActivityRunning     = workflow.ActivityRunning
	ActivitySleeping    = workflow.ActivitySleeping
	ActivityWaiting     = workflow.ActivityWaiting // For a signal, a child or its parent.
	ActivityRollingBack = workflow.ActivityRollingBack
)

// The values of [Cancellation].
const (
	CancelAccepted = workflow.CancelAccepted // No pivot is in its way.
	CancelPending  = workflow.CancelPending  // A pivot may have been sent, and its outcome decides.
	CancelTooLate  = workflow.CancelTooLate  // A pivot has succeeded, so it and the steps before it stay.
)

// The values of [FailureKind].
const (
	KindFailed    = workflow.KindFailed
	KindRefused   = workflow.KindRefused
	KindExhausted = workflow.KindExhausted
	KindCancelled = workflow.KindCancelled
	KindTimeout   = workflow.KindTimeout
	KindStopped   = workflow.KindStopped
)

var (
	// ErrTimeout is returned by a wait whose signal did not come in time. Returning it rolls the workflow back.
	ErrTimeout = workflow.ErrTimeout
	// ErrProgressNotReached says that a workflow has succeeded without the progress that was waited for.
	ErrProgressNotReached = workflow.ErrProgressNotReached
	// ErrNondeterminism says that a workflow's steps differ from its record.
	ErrNondeterminism = workflow.ErrNondeterminism
)
