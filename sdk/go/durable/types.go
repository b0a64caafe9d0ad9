package durable

import "assent.example/assent/workflow"

type (
	// Void is the input, result or signal of something that has none.
	Void = workflow.Void
	// A Validator checks a decoded value with Validate() error. An invalid input or signal is rejected, and an invalid
	// result stops the workflow. A value that the workflow has gone on with stays valid.
	Validator = workflow.Validator

	// A Definition is a [Workflow] of any types.
	Definition = workflow.Definition
	// A Host starts and reaches workflows. It is a [*Worker], or the result of [Remote].
	Host = workflow.Host
	// A Handle reaches one workflow, with the methods GID, Status, Result, TryCancel, Cancel and RequestCancel.
	Handle[Out any] = workflow.Handle[Out]
	// A Receiver is a [Handle] of any type.
	Receiver = workflow.Receiver
	// A Status says how far a workflow has got.
	Status = workflow.Status
	// A State is the phase of a workflow.
	State = workflow.State
	// An Activity says what a workflow is doing.
	Activity = workflow.Activity
	// PendingWork is something that a workflow waits for.
	PendingWork = workflow.PendingWork
	// A SignalData is the result of [Signal.With].
	SignalData = workflow.SignalData
	// An UntakenSignal counts the signals of one name that were accepted, and that the function has not received.
	UntakenSignal = workflow.UntakenSignal
	// A Cancellation says what a rollback can undo.
	Cancellation = workflow.Cancellation

	// A Future is the result of a step, timer, wait or child that runs while the function goes on. Get waits for it.
	// If a step fails and the function never calls Get, the workflow is rolled back.
	Future[T any] = workflow.Future[T]
	// An Awaitable is a [Future] of any type.
	Awaitable = workflow.Awaitable

	// A RefusedError is returned by a step that was refused.
	RefusedError = workflow.RefusedError
	// An ExhaustedError is returned by an [Optional] step that has used up its attempts.
	ExhaustedError = workflow.ExhaustedError
	// A FailedError is the end of a workflow that has failed. It matches assent.ErrFailure, and also
	// assent.ErrOutcomeUnknown if steps stand or are in doubt.
	FailedError = workflow.FailedError
	// A FailureKind says why a workflow has failed.
	FailureKind = workflow.FailureKind

	// ReplayOptions configure [Replay].
	ReplayOptions = workflow.ReplayOptions
	// A ReplayReport is the result of [Replay].
	ReplayReport = workflow.ReplayReport
	// A Finding is a running workflow that a deploy would affect.
	Finding = workflow.Finding
)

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
