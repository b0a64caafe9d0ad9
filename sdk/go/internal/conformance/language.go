package main

// The suite's JSON. test/sdk/conformance/language.ts says what the fields mean.

import (
	"encoding/json"
	"time"

	"assent.example/assent"
)

type millis int64

func (ms millis) duration() time.Duration { return time.Duration(ms) * time.Millisecond }

type definition struct {
	Name            string
	Body            []statement
	Signals         map[string]struct{ Repeatable, IsText bool }
	TimeoutMs       millis
	OnTimeout       string
	RetryIntervalMs millis
	Headers         map[string]string
	ChangedSteps    []string
	Restartable     bool
}

// A statement has the fields of all kinds.
type statement struct {
	Do, Name                     string
	Catch, FailsOnTimeout, Async bool

	target
	Retry struct {
		MaxAttempts int
		InitialMs   millis
	}
	Optional    bool
	Pivot       bool
	Barrier     bool
	ReadOnly    bool
	TimeoutMs   millis
	Idempotency *idempotency
	Compensate  *target
	Argument    any
	UsesKey     bool

	Result, Unchecked, TrustAnyPage bool
	RequireReceipt                  *bool
	Method, Encoding                string
	Headers                         map[string]string
	RefusedBy                       []refusal

	Unproven bool

	Provider, Operation string
	AcceptPending       bool

	Workflow, GID, Queue, Callback string
	Input                          any
	Items                          []checked
	Concurrency                    int
	Independent                    bool
	Label                          string

	Ms          millis
	After       any
	Signal, Key string
	Of          []string

	// ID is the text of a patch, or an expression for a preset.
	ID                     any
	Message                string
	Value, Equals          any
	Yes, No, Body, Finally []statement
	Joined                 bool
}

type target struct {
	URL           string
	IsCode        bool
	Payload       any
	Inputs        map[string]string
	AlreadyUndone []refusal
	Field         *assent.OutcomeField
	Follow        *assent.Follow
}

type idempotency struct {
	Header     string
	LifetimeMs millis
	Lookup     struct {
		URL string
		*assent.LookupRule
	}
}

type refusal assent.Refusal

func (r *refusal) UnmarshalJSON(data []byte) error {
	if json.Unmarshal(data, &r.Status) == nil {
		return nil
	}
	type fields refusal
	return json.Unmarshal(data, (*fields)(r))
}

type deployment struct {
	Endpoints                                       []string
	Callback, HandlerURL, Database, SigningKeysFile string
	Queue                                           string
	AnswersCheckBacks                               bool
	RunsMax                                         int
	WithoutReceipts                                 []string
	Workflows                                       []definition
	TotalTimeoutMs                                  millis
	Signature                                       *struct {
		Audience, KeysFile string
		Callers            []string
		WorkerKeysFiles    map[string]string
	}
}

// A command has the fields of all kinds.
type command struct {
	deployment
	GID, Workflow string
	GIDs          []string

	Input, Data             any
	Signal, Key, ID, Reason string
	ViaWorker               bool

	Equals, Cron, TimeZone, Overlap, Action string
	EveryMs                                 millis
	FromMs, ToMs                            int64
	Paused                                  bool

	Name, ConcurrencyKey                       string
	RefusesIfHeld                              bool
	RequireReceipt                             *bool
	Labels, Headers                            map[string]string
	TimeoutMs, RetryIntervalMs, DelayMs        millis
	WaitResult, Concurrent, Run, IgnoresErrors bool
	RetryLimit                                 int
	Fail, CheckBack                            string
	Steps                                      []step
	Branches                                   []struct {
		Try, Confirm, Cancel string
		Payload              any
		Barrier              bool
	}

	Argument  any
	ClusterID string

	Provider, URL, Body, Secret, WebhookURL string
}

type step struct {
	Name, Action, Compensate string
	Payload                  any
	After                    []string
	Inputs                   map[string]struct{ Step, Path string }
	CompensateInputs         map[string]string
	Outcome                  *struct{ Success, Failure []int }
	Idempotency              *idempotency
	RefusedBy                []refusal
	RequireReceipt           *bool
	Unproven                 bool
}

// is reads an option that may be absent.
func is(option *bool, value bool) bool { return option != nil && *option == value }

// An object is JSON for the suite.
type object = map[string]any
