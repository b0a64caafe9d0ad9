package main

import (
	"context"
	"errors"
	"reflect"
	"strings"
	"time"

	"assent.example/assent"
	"assent.example/assent/durable"
	"assent.example/assent/workflow"
)

// A program has the workflows of one deployment.
type program struct {
	definitions map[string]definition
	workflows   map[string]*workflow.Workflow[any, any]
	safe        map[string]*durable.Workflow[checked, any]
	all         []workflow.Definition
}

func programOf(definitions []definition) *program {
	p := &program{definitions: map[string]definition{}, workflows: map[string]*workflow.Workflow[any, any]{}, safe: map[string]*durable.Workflow[checked, any]{}}
	for _, d := range definitions {
		if d.Safe {
			p.defineSafe(d)
			continue
		}
		options := append(headerOptions(d.Headers), workflow.ChangedSteps(d.ChangedSteps...),
			when(d.TimeoutMs > 0, workflow.Timeout(d.TimeoutMs.duration())),
			when(d.AllOrNothing, workflow.TryCancelOnTimeout()),
			when(d.RetryIntervalMs > 0, workflow.RetryInterval(d.RetryIntervalMs.duration())))
		w := workflow.Define(d.Name, func(flow *workflow.Flow, input any) (any, error) {
			in := &interpreter{program: p, definition: d, flow: flow, variables: object{"input": input}, futures: map[string]future{}}
			result, _, err := in.block(d.Body)
			return result, err
		}, options...)
		p.definitions[d.Name], p.workflows[d.Name], p.all = d, w, append(p.all, w)
	}
	return p
}

// named also stands for a workflow that other workers run.
func (p *program) named(name string) *workflow.Workflow[any, any] {
	if w := p.workflows[name]; w != nil {
		return w
	}
	return workflow.Declare[any, any](name)
}

// when returns nil otherwise, which the SDK skips.
func when(condition bool, option workflow.Option) workflow.Option {
	if condition {
		return option
	}
	return nil
}

func headerOptions(headers map[string]string) (options []workflow.Option) {
	for name, value := range headers {
		options = append(options, workflow.Header(name, value))
	}
	return options
}

func signalOf[T any](d definition, name, key string) workflow.Signal[T] {
	signal := workflow.NewSignal[T](name)
	if d.Signals[name].Repeatable {
		signal = workflow.NewRepeatableSignal[T](name)
	}
	if key != "" {
		return signal.Key(key)
	}
	return signal
}

// A future hides the type of its result.
type future struct {
	awaitable workflow.Awaitable
	get       func() (any, error)
}

func erased[T any](f *workflow.Future[T]) future {
	return future{f, func() (any, error) {
		result, err := f.Get()
		if _, isVoid := any(result).(workflow.Void); isVoid || err != nil {
			return nil, err
		}
		if value, isChecked := any(result).(checked); isChecked {
			return value.value, nil
		}
		return result, nil
	}}
}

type interpreter struct {
	program    *program
	definition definition
	flow       *workflow.Flow
	// safe is the same flow, in a workflow of package durable.
	safe      *durable.Flow
	variables object
	futures   map[string]future
}

func (in *interpreter) block(statements []statement) (result any, hasReturned bool, err error) {
	for _, s := range statements {
		if result, hasReturned, err = in.execute(s); hasReturned || err != nil {
			return result, hasReturned, err
		}
	}
	return nil, false, nil
}

func (in *interpreter) execute(s statement) (result any, hasReturned bool, err error) {
	flow := in.flow
	switch s.Do {
	case "return":
		return in.value(s.Value), true, nil
	case "patched":
		return in.branch(flow.Patched(s.ID), s)
	case "if":
		return in.branch(reflect.DeepEqual(in.value(s.Value), s.Equals), s)
	case "continueAsNew":
		input := in.value(s.Value)
		if in.safe != nil {
			input = checked{value: input}
		}
		err = flow.ContinueAsNew(input)
	case "fail":
		if err = assent.Fail("%s", s.Message); s.Joined {
			err = errors.Join(err, assent.Fail("too"))
		}
	case "try":
		defer func() {
			if _, _, last := in.block(s.Finally); last != nil {
				err = last
			}
		}()
		return in.block(s.Body)
	case "all":
		err = in.await(s, func() (any, error) { return in.all(s.Of) })
	case "throw":
		err = errors.New(s.Message)
	case "commit":
		err = flow.Commit()
	case "onRollback":
		in.onRollback(s)
	case "now":
		in.variables[s.Name] = flow.Now().UnixMilli()
	case "scheduledTime":
		if scheduled, ok := flow.ScheduledTime(); ok {
			in.variables[s.Name] = scheduled.UnixMilli()
		}
	case "progress":
		workflow.NewProgress[checked]().Set(flow, checked{value: in.value(s.Value)})
	case "random":
		in.variables[s.Name] = flow.Random()
	case "select":
		var awaitables []workflow.Awaitable
		for _, name := range s.Of {
			awaitables = append(awaitables, in.futures[name].awaitable)
		}
		in.variables[s.Name] = s.Of[workflow.Select(flow, awaitables...)]
	case "fanOut":
		err = in.await(s, func() (any, error) {
			if in.safe != nil {
				return in.safeFanOut(s)
			}
			var items []any
			for _, item := range s.Items {
				items = append(items, item.value)
			}
			return workflow.FanOut(flow, s.Name, in.program.named(s.Workflow), items, s.Concurrency)
		})
	case "closeSignal":
		err = in.await(s, func() (any, error) { return in.closeSignal(s.Signal) })
	case "await":
		err = in.await(s, in.futures[s.Name].get)
	default:
		if in.futures[s.Name] = in.start(s); !s.Async {
			err = in.await(s, in.futures[s.Name].get)
		}
	}
	return nil, false, err
}

func (in *interpreter) branch(condition bool, s statement) (any, bool, error) {
	if condition {
		return in.block(s.Yes)
	}
	return in.block(s.No)
}

func (in *interpreter) await(s statement, get func() (any, error)) error {
	switch result, err := get(); {
	case err == nil:
		in.variables[s.Name] = result
	case errors.Is(err, workflow.ErrTimeout):
		in.variables[s.Name] = "timed out"
	case s.Catch && errors.Is(err, assent.ErrFailure):
		in.variables[s.Name] = problemOf(err)
	default:
		return err
	}
	return nil
}

func (in *interpreter) all(names []string) (any, error) {
	if in.safe != nil {
		return durable.All(in.safe, typedFutures[checked](in, names)...)
	}
	return workflow.All(in.flow, typedFutures[any](in, names)...)
}

func typedFutures[T any](in *interpreter, names []string) (futures []*workflow.Future[T]) {
	for _, name := range names {
		futures = append(futures, in.futures[name].awaitable.(*workflow.Future[T]))
	}
	return futures
}

func (in *interpreter) start(s statement) future {
	if started, ok := in.startSafe(s); ok {
		return started
	}
	flow := in.flow
	switch s.Do {
	case "call":
		if s.Result {
			return erased(workflow.CallAsync[any](flow, s.Name, s.URL, in.value(s.Payload), in.stepOptions(s)...))
		}
		return erased(workflow.CallAsync[workflow.Void](flow, s.Name, s.URL, in.value(s.Payload), in.stepOptions(s)...))
	case "code":
		argument := in.value(s.Argument)
		code := func(ctx context.Context) (any, error) { return runAttempt(ctx, s.URL, argument, s.Idempotency != nil) }
		return erased(workflow.StepAsync(flow, s.Name, code, in.stepOptions(s)...))
	case "sleep":
		if after, ok := in.value(s.After).(int64); ok {
			return erased(flow.TimerUntil(s.Name, time.UnixMilli(after).Add(s.Ms.duration())))
		}
		return erased(flow.Timer(s.Name, s.Ms.duration()))
	case "wait":
		timeout := when(s.TimeoutMs != 0, workflow.Timeout(s.TimeoutMs.duration()))
		if in.definition.Signals[s.Signal].IsText {
			return erased(signalOf[string](in.definition, s.Signal, s.Key).WaitAsync(flow, timeout))
		}
		return erased(signalOf[any](in.definition, s.Signal, s.Key).WaitAsync(flow, timeout))
	case "child":
		return erased(workflow.ChildAsync(flow, s.Name, in.program.named(s.Workflow), in.value(s.Input),
			when(s.GID != "", workflow.GID(s.GID)), when(s.Queue != "", workflow.Queue(s.Queue)),
			when(s.Callback != "", workflow.Callback(s.Callback)), when(s.Optional, workflow.Optional())))
	}
	panic("unknown statement " + s.Do)
}

func (in *interpreter) closeSignal(name string) (any, error) {
	if in.definition.Signals[name].IsText {
		queued, err := signalOf[string](in.definition, name, "").Close(in.flow)
		return list(queued), err
	}
	queued, err := signalOf[any](in.definition, name, "").Close(in.flow)
	return list(queued), err
}

func (in *interpreter) stepOptions(s statement) []workflow.Option {
	options := append(headerOptions(s.Headers),
		workflow.Retry{MaxAttempts: s.Retry.MaxAttempts, InitialInterval: s.Retry.InitialMs.duration()},
		when(s.Optional, workflow.Optional()),
		when(s.TimeoutMs > 0, workflow.Timeout(s.TimeoutMs.duration())),
		when(s.Method != "", workflow.Method(s.Method)),
		when(s.Encoding == "form", workflow.Form()),
		when(s.Pivot, workflow.Pivot()),
		when(s.Barrier, workflow.UsesBarrier()),
		when(s.ReadOnly, workflow.ReadOnly()),
		when(is(s.RequireReceipt, true), workflow.RequireReceipt()),
		when(is(s.RequireReceipt, false), workflow.WithoutReceipt()),
		when(s.TrustAnyPage, workflow.TrustAnyPage()))
	if key := s.Idempotency; key != nil {
		options = append(options, workflow.Idempotency{Header: key.Header, Lifetime: key.LifetimeMs.duration(), LookupURL: key.Lookup.URL, LookupRule: key.Lookup.LookupRule})
	}
	if field := s.Field; field != nil {
		options = append(options, workflow.Outcome(*field))
	}
	for _, r := range s.RefusedBy {
		options = append(options, when(r.Path == "", workflow.RefusedBy(r.Status)),
			when(r.Path != "", workflow.Refusals(assent.Refusal(r))))
	}
	switch undo := s.Compensate; {
	case undo == nil:
		return options
	case undo.IsCode:
		return append(options, workflow.CompensateResult(func(ctx context.Context, result *any) error {
			_, err := runAttempt(ctx, undo.URL, result, s.Idempotency != nil)
			return err
		}))
	default:
		var undone []assent.Refusal
		for _, r := range undo.AlreadyUndone {
			undone = append(undone, assent.Refusal(r))
		}
		return append(options, workflow.Compensation{URL: undo.URL, Payload: in.value(undo.Payload), Inputs: undo.Inputs, AlreadyUndone: undone})
	}
}

func (in *interpreter) onRollback(s statement) {
	if !s.IsCode {
		in.flow.CallOnRollback(s.Name, s.URL, in.value(s.Payload))
		return
	}
	in.flow.OnRollback(s.Name, func(ctx context.Context) error {
		_, err := runAttempt(ctx, s.URL, nil, false)
		return err
	})
}

func (in *interpreter) value(expression any) any {
	switch e := expression.(type) {
	case []any:
		values := make([]any, len(e))
		for i, one := range e {
			values[i] = in.value(one)
		}
		return values
	case object:
		if path, isVariable := e["$"].(string); isVariable {
			var value any = in.variables
			for key := range strings.SplitSeq(path, ".") {
				fields, _ := value.(object)
				value = fields[key]
			}
			return value
		}
		values := object{}
		for key, one := range e {
			values[key] = in.value(one)
		}
		return values
	}
	return expression
}
