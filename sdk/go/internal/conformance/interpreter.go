package main

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"time"

	"assent.example/assent"
	"assent.example/assent/durable"
)

// A program has the workflows of one deployment.
type program struct {
	definitions map[string]definition
	workflows   map[string]*durable.Workflow[checked, any]
	all         []durable.Definition
}

func programOf(definitions []definition) *program {
	p := &program{definitions: map[string]definition{}, workflows: map[string]*durable.Workflow[checked, any]{}}
	for _, d := range definitions {
		options := []durable.DefineOption{
			durable.ChangedSteps(d.ChangedSteps...),
			when(d.TimeoutMs > 0, durable.Timeout(d.TimeoutMs.duration())),
			when(d.OnTimeout == "cancel", durable.CancelOnTimeout()),
			when(d.Restartable, durable.Restartable()),
			when(d.RetryIntervalMs > 0, durable.RetryInterval(d.RetryIntervalMs.duration())),
		}
		for name, value := range d.Headers {
			options = append(options, durable.Header(name, value))
		}
		w := durable.Define(d.Name, func(flow *durable.Flow, input checked) (any, error) {
			in := &interpreter{program: p, definition: d, flow: flow, variables: object{"input": input.value}, futures: map[string]future{}}
			result, _, err := in.block(d.Body)
			return result, err
		}, options...)
		p.definitions[d.Name], p.workflows[d.Name], p.all = d, w, append(p.all, w)
	}
	return p
}

// named also stands for a workflow that other workers run.
func (p *program) named(name string) *durable.Workflow[checked, any] {
	if w := p.workflows[name]; w != nil {
		return w
	}
	return durable.Declare[checked, any](name)
}

// when returns nil otherwise, which the SDK skips.
func when[Option any](condition bool, option Option) (none Option) {
	if condition {
		return option
	}
	return none
}

func signalOf[T any](d definition, name, key string) durable.Signal[T] {
	signal := durable.NewSignal[T](name)
	if d.Signals[name].Repeatable {
		signal = durable.NewRepeatableSignal[T](name)
	}
	if key != "" {
		return signal.Key(key)
	}
	return signal
}

// A future hides the type of its result.
type future struct {
	awaitable durable.Awaitable
	get       func() (any, error)
}

func erased[T any](f *durable.Future[T]) future {
	return future{f, func() (any, error) {
		result, err := f.Get()
		if _, isVoid := any(result).(durable.Void); isVoid || err != nil {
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
	flow       *durable.Flow
	variables  object
	futures    map[string]future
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
		return in.branch(flow.Patched(s.ID.(string)), s)
	case "if":
		return in.branch(reflect.DeepEqual(in.value(s.Value), s.Equals), s)
	case "continueAsNew":
		err = flow.ContinueAsNew(checked{value: in.value(s.Value)})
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
		durable.NewProgress[checked]().Set(flow, checked{value: in.value(s.Value)})
	case "random":
		in.variables[s.Name] = flow.Random()
	case "select":
		var awaitables []durable.Awaitable
		for _, name := range s.Of {
			awaitables = append(awaitables, in.futures[name].awaitable)
		}
		in.variables[s.Name] = s.Of[durable.Select(flow, awaitables...)]
	case "fanOut":
		err = in.await(s, func() (any, error) { return in.fanOut(s) })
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
	case errors.Is(err, durable.ErrTimeout) && !s.FailsOnTimeout:
		in.variables[s.Name] = "timed out"
	case s.Catch && errors.Is(err, assent.ErrFailure):
		in.flow.Handled(err)
		in.variables[s.Name] = problemOf(err)
	default:
		return err
	}
	return nil
}

func (in *interpreter) all(names []string) (any, error) {
	var futures []*durable.Future[checked]
	for _, name := range names {
		futures = append(futures, in.futures[name].awaitable.(*durable.Future[checked]))
	}
	return durable.All(in.flow, futures...)
}

func (in *interpreter) fanOut(s statement) (any, error) {
	var options []durable.FanOutOption[checked]
	if s.Label != "" {
		options = append(options, durable.ItemLabels(func(item checked) map[string]string {
			return map[string]string{s.Label: fmt.Sprint(item.value.(object)[s.Label])}
		}))
	}
	child := in.program.named(s.Workflow)
	if !s.Independent {
		return durable.FanOut(in.flow, s.Name, child, s.Items, s.Concurrency, options...)
	}
	outcomes, err := durable.FanOutIndependent(in.flow, s.Name, child, s.Items, s.Concurrency, options...)
	results := make([]any, len(outcomes))
	for i, outcome := range outcomes {
		if results[i] = (object{"value": outcome.Value}); outcome.Err != nil {
			results[i] = object{"problem": problemOf(outcome.Err)}
		}
	}
	return results, err
}

func (in *interpreter) start(s statement) future {
	flow := in.flow
	switch s.Do {
	case "call":
		return in.call(s)
	case "preset":
		return in.preset(s)
	case "code":
		return in.code(s)
	case "sleep":
		if after, ok := in.value(s.After).(int64); ok {
			return erased(flow.TimerUntil(s.Name, time.UnixMilli(after).Add(s.Ms.duration())))
		}
		return erased(flow.Timer(s.Name, s.Ms.duration()))
	case "wait":
		timeout := when(s.TimeoutMs != 0, durable.Timeout(s.TimeoutMs.duration()))
		if in.definition.Signals[s.Signal].IsText {
			return erased(signalOf[string](in.definition, s.Signal, s.Key).WaitAsync(flow, timeout))
		}
		return erased(signalOf[any](in.definition, s.Signal, s.Key).WaitAsync(flow, timeout))
	case "child":
		return erased(durable.ChildAsync(flow, s.Name, in.program.named(s.Workflow), checked{value: in.value(s.Input)},
			when(s.GID != "", durable.GID(s.GID)), when(s.Queue != "", durable.Queue(s.Queue)),
			when(s.Callback != "", durable.Callback(s.Callback)), when(s.Optional, durable.Optional())))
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
