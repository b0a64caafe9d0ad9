package workflow

// A journal is too small for 100,000 children. So a fan-out cuts its items into slices, and runs a built-in
// workflow for one slice after the other, whose children are the items. The names and the cuts are stored,
// so the way to make them never changes.

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unicode/utf16"
)

const (
	fanOutName     = "assent.fanOut"
	concurrencyMax = childrenMax
	// A child takes three rows of 2,000, and each change of one costs time in proportion to them.
	sliceItemsMin   = concurrencyMax
	sliceItemsMax   = 500
	slicesWantedMax = 500
	sliceCharsMax   = 128 << 10
)

// Child runs another workflow exactly once, and returns its result or its [*FailedError]. A rollback of this
// workflow rolls the child back too, also if it has returned. If steps of a failed child stand, this workflow
// is rolled back, unless the child is [Optional].
//
// Options: [GID], [Labels], [Callback], [Optional].
func Child[In, Out any](flow *Flow, name string, child *Workflow[In, Out], input In, options ...Option) (Out, error) {
	return ChildAsync(flow, name, child, input, options...).Get()
}

// ChildAsync starts a [Child], and does not wait for it.
func ChildAsync[In, Out any](flow *Flow, name string, child *Workflow[In, Out], input In, options ...Option) *Future[Out] {
	return begin[Out](flow, name, func() (*step, error) {
		s, err := settingsOf(forChild, options)
		text, problem := flow.e.childInput(name, child.def, input)
		if err = cmp.Or(child.def.err, err, problem); err != nil {
			return nil, err
		}
		taken := childStep(child.def, text, s, decoderOf[Out]())
		taken.hasOwnResult = child.def.run != nil && s.callback == ""
		return taken, nil
	})
}

// childInput does not validate the input of a child that has started, whose rules a deploy may have changed.
func (e *execution) childInput(name string, child *definition, input any) (string, error) {
	if e.recordedStep(name) != nil {
		return encodeCanonical(input)
	}
	return child.encodeInput(input)
}

// recordedStep is for the function's goroutine, outside the SDK's lock.
func (e *execution) recordedStep(name string) (copied *row) {
	e.co.inside(func() {
		if r := e.journal.recorded[name]; r != nil {
			copied = &row{Data: r.Data}
		}
	})
	return copied
}

func childStep(child *definition, input string, s *settings, decode decoder) *step {
	return &step{op: opChild, decode: decode, isOptional: s.isOptional, begin: &event{
		Type:         opChild,
		KnowsEffects: true,
		Fingerprint:  fingerprintOf("child", false, child.name+" "+input),
		Start:        newStartRequest(child, s.gid, input, s),
	}}
}

type slice struct {
	Workflow string `json:"workflow"`
	// From is the position of the first item.
	From        int               `json:"from"`
	Concurrency int               `json:"concurrency"`
	Items       []json.RawMessage `json:"items"`
}

// FanOut runs a child for each item, at most concurrency (1 to 200) at once, and returns their results. It works
// for 100,000 items. If one child fails, this workflow is rolled back, and FanOut does not return. The child
// must be among the workflows of this worker.
func FanOut[In, Out any](flow *Flow, name string, child *Workflow[In, Out], items []In, concurrency int) ([]Out, error) {
	if err := flow.checkGoroutine("step " + name); err != nil {
		return nil, err
	}
	e := flow.e
	stop := func(end *ending) {
		e.co.inside(func() {
			e.end(end)
			e.park()
		})
	}
	// All items are validated before the first one is paid.
	encodeItem := child.def.encodeInput
	if e.recordedStep(name+":0") != nil {
		encodeItem = encodeCanonical
	}
	texts := make([]string, len(items))
	err := cmp.Or(child.def.err, checkName(name, "its name"), require(concurrency >= 1 && concurrency <= concurrencyMax, "its concurrency must be from 1 to 200"))
	for i := 0; i < len(items) && err == nil; i++ {
		e.co.noteProgress()
		if texts[i], err = encodeItem(items[i]); err != nil {
			err = fmt.Errorf("item %d: %w", i, err)
		}
	}
	if err != nil {
		stop(&ending{err: usagef("step %s: %v", truncate(name, 100), err)})
	}
	results := make([]Out, len(items))
	changed := ""
	for at, part := range slicesOf(child.def.name, texts, concurrency) {
		sliceName := fmt.Sprintf("%s:%d", name, at)
		s := e.sliceStep(part, decoderOf[[]Out]())
		s.hasOwnResult = true
		if recorded := e.recordedStep(sliceName); recorded == nil && changed != "" {
			stop(&ending{err: e.nondeterminism("step %s is on record with other items, so %s could repeat or miss some. ChangedSteps does not cover a fan-out until all its slices have started. Deploy the earlier code", changed, sliceName)})
		} else if recorded != nil && !strings.HasPrefix(recorded.Data, s.begin.Fingerprint) {
			changed = cmp.Or(changed, sliceName)
		}
		values, err := begin[[]Out](flow, sliceName, func() (*step, error) { return s, nil }).Get()
		if err != nil {
			// If the function could go on, the earlier slices would stand and this one would not.
			stop(&ending{reason: rollbackReason(err), isEarly: true})
		}
		copy(results[part.From:part.From+len(part.Items)], values)
	}
	return results, nil
}

func slicesOf(workflow string, items []string, concurrency int) []*slice {
	countMax := min(sliceItemsMax, max(sliceItemsMin, (len(items)+slicesWantedMax-1)/slicesWantedMax))
	var all []*slice
	chars := 0
	for from, item := range items {
		item = cmp.Or(item, "null")
		length := len(utf16.Encode([]rune(item)))
		if chars += length; from == 0 || len(all[len(all)-1].Items) == countMax || chars > sliceCharsMax {
			all, chars = append(all, &slice{Workflow: workflow, From: from, Concurrency: concurrency}), length
		}
		last := all[len(all)-1]
		last.Items = append(last.Items, json.RawMessage(item))
	}
	return all
}

func (e *execution) sliceStep(part *slice, decode decoder) *step {
	input, _ := marshal(part)
	items, _ := marshal(part.Items)
	def := &definition{name: fanOutName, header: e.def.header, retryInterval: e.def.retryInterval}
	s := childStep(def, input, &settings{}, decode)
	// A deploy may change the concurrency.
	s.begin.Fingerprint = fingerprintOf("child", false, part.Workflow+" "+items)
	return s
}

// fanOutWorkflow runs one slice, for a worker with these workflows.
func fanOutWorkflow(workflows map[string]*definition) Definition {
	return Define(fanOutName, func(flow *Flow, part slice) ([]json.RawMessage, error) {
		child := workflows[part.Workflow]
		if child == nil {
			return nil, usagef("this worker has no workflow named %s", part.Workflow)
		}
		if part.Concurrency < 1 {
			return nil, errors.New("the slice has no concurrency")
		}
		concurrency := min(part.Concurrency, concurrencyMax)
		futures := make([]*Future[json.RawMessage], len(part.Items))
		running := make([]Awaitable, len(part.Items))
		results := make([]json.RawMessage, len(part.Items))
		for next, ended := 0, 0; ended < len(futures); ended++ {
			for ; next < min(len(futures), ended+concurrency); next++ {
				name := fmt.Sprintf("item-%d", part.From+next)
				futures[next] = begin[json.RawMessage](flow, name, func() (*step, error) {
					s := childStep(child, string(part.Items[next]), &settings{}, decoderOf[json.RawMessage]())
					s.begin.Concurrency = concurrency
					return s, nil
				})
				running[next] = futures[next]
			}
			at := Select(flow, running[:next]...)
			running[at] = nil
			var err error
			if results[at], err = futures[at].Get(); err != nil {
				return nil, err
			}
		}
		return results, nil
	})
}
