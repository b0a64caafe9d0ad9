package main

// The workflows of package durable. Timers, waits and commit points are the same as in package workflow.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"assent.example/assent/durable"
	"assent.example/assent/workflow"
)

// checked is the suite's Checked.
type checked struct {
	value any
	// text keeps the order of the keys, as a struct would.
	text string
}

func (c checked) MarshalJSON() ([]byte, error) {
	if c.text != "" {
		return []byte(c.text), nil
	}
	return json.Marshal(c.value)
}

func (c *checked) UnmarshalJSON(text []byte) error {
	c.text = string(text)
	return json.Unmarshal(text, &c.value)
}

func (c checked) Validate() error {
	fields, _ := c.value.(object)
	if until, ok := fields["validUntil"].(float64); ok && int64(until) <= time.Now().UnixMilli() {
		return errors.New("it has expired")
	}
	return nil
}

func (p *program) defineSafe(d definition) {
	options := []durable.DefineOption{durable.ChangedSteps(d.ChangedSteps...)}
	if d.AllOrNothing {
		options = append(options, durable.TryCancelOnTimeout())
	}
	if d.TimeoutMs > 0 {
		options = append(options, durable.Timeout(d.TimeoutMs.duration()))
	}
	if d.RetryIntervalMs > 0 {
		options = append(options, durable.RetryInterval(d.RetryIntervalMs.duration()))
	}
	for name, value := range d.Headers {
		options = append(options, durable.Header(name, value))
	}
	w := durable.Define(d.Name, func(flow *durable.Flow, input checked) (any, error) {
		in := &interpreter{program: p, definition: d, flow: (*workflow.Flow)(flow), safe: flow, variables: object{"input": input.value}, futures: map[string]future{}}
		result, _, err := in.block(d.Body)
		return result, err
	}, options...)
	p.definitions[d.Name], p.safe[d.Name], p.all = d, w, append(p.all, w)
}

func (in *interpreter) startSafe(s statement) (started future, ok bool) {
	switch {
	case in.safe == nil:
		return started, false
	case s.Do == "call":
		return in.safeCall(s), true
	case s.Do == "code":
		return in.safeCode(s), true
	case s.Do == "child":
		return erased(durable.ChildAsync(in.safe, s.Name, in.program.safe[s.Workflow], checked{value: in.value(s.Input)})), true
	}
	return started, false
}

func retryOf(s statement) durable.Retry {
	return durable.Retry{MaxAttempts: s.Retry.MaxAttempts, InitialInterval: s.Retry.InitialMs.duration()}
}

func (in *interpreter) safeCall(s statement) future {
	var effect durable.CallEffect = durable.NoCompensation{}
	switch {
	case s.Compensate != nil:
		effect = durable.Compensation{URL: s.Compensate.URL}
	case s.Pivot:
		effect = durable.Pivot{UsesBarrier: s.Barrier}
	case s.ReadOnly:
		effect = durable.ReadOnly{}
	}
	options := []durable.CallOption{retryOf(s), durable.Timeout(s.TimeoutMs.duration())}
	if !s.Result {
		return erased(durable.CallAsync[durable.Void](in.safe, s.Name, s.URL, in.value(s.Payload), effect, options...))
	}
	// Without a type of the service's own, the SDK decides what becomes of a number.
	if s.Unchecked {
		return erased(durable.CallAsync[any](in.safe, s.Name, s.URL, in.value(s.Payload), effect, options...))
	}
	return erased(durable.CallAsync[checked](in.safe, s.Name, s.URL, in.value(s.Payload), effect, options...))
}

func (in *interpreter) safeCode(s statement) future {
	argument := in.value(s.Argument)
	code := func(ctx context.Context) (any, error) { return runAttempt(ctx, s.URL, argument, s.UsesKey) }
	options := []durable.StepOption{retryOf(s), durable.Timeout(s.TimeoutMs.duration())}
	if s.UsesKey {
		options = append(options, durable.UsesKey())
	}
	if s.Compensate == nil {
		return erased(durable.StepAsync(in.safe, s.Name, code, durable.NoCompensation{}, options...))
	}
	return erased(durable.StepAsync(in.safe, s.Name, code, durable.Compensate(func(ctx context.Context, result *any) error {
		_, err := runAttempt(ctx, s.Compensate.URL, result, s.UsesKey)
		return err
	}), options...))
}

func (in *interpreter) safeFanOut(s statement) (any, error) {
	var options []durable.FanOutOption[checked]
	if s.Label != "" {
		options = append(options, durable.ItemLabels(func(item checked) map[string]string {
			return map[string]string{s.Label: fmt.Sprint(item.value.(object)[s.Label])}
		}))
	}
	child := in.program.safe[s.Workflow]
	if !s.Independent {
		return durable.FanOut(in.safe, s.Name, child, s.Items, s.Concurrency, options...)
	}
	outcomes, err := durable.FanOutIndependent(in.safe, s.Name, child, s.Items, s.Concurrency, options...)
	results := make([]any, len(outcomes))
	for i, outcome := range outcomes {
		if results[i] = (object{"value": outcome.Value}); outcome.Err != nil {
			results[i] = object{"problem": problemOf(outcome.Err)}
		}
	}
	return results, err
}
