package durable

// A step that has succeeded must never run again, even if its result cannot be recorded. So a mark is
// recorded in its place, at which every replay stops.

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"assent.example/assent"
	"assent.example/assent/internal/core"
)

const (
	// No JSON begins with it. It is stored.
	unrecordedPrefix = "!unrecorded: "
	// The cluster takes a result of this length beyond the workflow's limits.
	shortBytesMax = 160
	// What a whole workflow can store.
	resultBytesMax = 4 << 20
)

// A rawResult is recorded as it is: JSON, the mark, or nothing.
type rawResult string

func unrecorded(why string) string { return unrecordedPrefix + truncate(why, shortBytesMax) }

func bounded(data string) string {
	if len(data) > resultBytesMax {
		return unrecorded("it is larger than 4 MiB")
	}
	return data
}

func recordOfValue(value any) string {
	data, err := encode(value)
	if err = cmp.Or(err, core.CheckContent(value)); err != nil {
		return unrecorded(err.Error())
	}
	return bounded(data)
}

func recordOfBody(body string) string {
	if strings.HasPrefix(body, unrecordedPrefix) {
		body, _ = marshal(body)
	}
	return bounded(body)
}

// A stepFailure is the data of a failed step: a refusal, or an optional step that was given up.
type stepFailure struct {
	Status   int     `json:"status,omitempty"`
	Body     *string `json:"body,omitempty"`
	Attempts *int    `json:"attempts,omitempty"`
	Detail   string  `json:"detail,omitempty"`
}

func (f stepFailure) String() string {
	text, _ := marshal(f)
	return text
}

func parseFailure(data string) (f stepFailure) {
	// An operator's refusal may have no data.
	_ = json.Unmarshal([]byte(data), &f)
	return f
}

// shortened replaces a result that the cluster has rejected. It returns nil if the result is already that short.
func shortened(result *event, why string) *event {
	if len(result.Data) <= len(unrecordedPrefix)+shortBytesMax {
		return nil
	}
	short := *result
	short.Data = unrecorded(why)
	if result.Status == statusFailed {
		short.Data = stepFailure{Status: parseFailure(result.Data).Status, Body: new(string)}.String()
	}
	return &short
}

// valueOf returns what the function gets for a result, or an ending that it cannot handle.
func (e *execution) valueOf(s *step, result *row) (value any, end *ending, failure error) {
	if result.Status == statusFailed {
		end, failure = failureOf(s, result.Data)
		return nil, end, failure
	}
	data, acceptedMs := result.Data, result.NowMs
	if s.op == opWait {
		data, acceptedMs = e.journal.signals[s.name], e.journal.signalsMs[s.name]
	}
	if s.isItem {
		return rawResult(data), nil, nil
	}
	const succeeded = "step %s has succeeded and is not repeated, but its result "
	isWaived := e.def.isWaived(s.name)
	if why, ok := strings.CutPrefix(data, unrecordedPrefix); ok && !isWaived {
		return nil, &ending{err: usagef(succeeded+"could not be recorded: %s. List the step in ChangedSteps to go on with the zero value, or cancel the workflow", s.name, why)}, nil
	} else if ok || s.decode == nil {
		return nil, nil, nil
	}
	value, problem := s.decode(data)
	// A wait has a result only once its signal was valid. An earlier SDK went past any result of a listed step.
	if problem = excuse(asOf(problem, acceptedMs), s.op == opWait || (result.isPassed && !isWaived), e.journal.isRollingBack); problem != nil {
		return nil, &ending{err: usagef(succeeded+"does not fit its type: %v. Fix the type or its Validate, or cancel the workflow", s.name, problem)}, nil
	}
	if err := cmp.Or(s.checkResultStable(result), e.checkResultFields(s, data, value)); err != nil {
		return nil, &ending{err: err}, nil
	}
	return value, nil, nil
}

func failureOf(s *step, data string) (end *ending, failure error) {
	switch s.op {
	case opWait:
		signal, _, _ := strings.Cut(s.name, "#")
		return nil, fmt.Errorf("the wait for the signal %s has %w", signal, ErrTimeout)
	case opChild:
		var child struct {
			GID       string `json:"gid"`
			Catchable bool   `json:"catchable"`
			view
		}
		if err := json.Unmarshal([]byte(data), &child); err != nil {
			return &ending{err: fmt.Errorf("step %s: %w", s.name, err)}, nil
		}
		err := failedError(child.GID, &child.view)
		// A fallback would repeat what stands of the child.
		if !errors.Is(err, assent.ErrFailure) || (errors.Is(err, assent.ErrOutcomeUnknown) && !child.Catchable && !s.isOptional) {
			return endingBy(err), nil
		}
		return nil, err
	}
	f := parseFailure(data)
	if f.Attempts != nil {
		return nil, &ExhaustedError{Step: s.name, Attempts: *f.Attempts, Detail: f.Detail}
	}
	refused := &RefusedError{Step: s.name, Status: f.Status}
	if f.Body != nil {
		refused.Body = *f.Body
	}
	return nil, refused
}
