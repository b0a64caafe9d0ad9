package durable

// Runs the slices of a fan-out as a sliding window.
//
// Invariants
//   - A slice begins when all earlier ones have ended or stalled, and gets only the slots that their stragglers
//     do not hold.
//   - The function sees only the end of the whole fan-out. So the moment at which a slice begins need not be
//     replayed, and a worker that runs one slice at a time can take over.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// A FanOutOption configures a fan-out whose items have the type In.
type FanOutOption[In any] struct{ labels func(In) map[string]string }

// ItemLabels lets operators search for the child of each item.
func ItemLabels[In any](labels func(item In) map[string]string) FanOutOption[In] {
	return FanOutOption[In]{labels}
}

// labelsOf returns nil if no option gives labels.
func labelsOf[In any](options []FanOutOption[In]) (labels func(In) map[string]string) {
	for _, o := range options {
		if o.labels != nil {
			labels = o.labels
		}
	}
	return labels
}

// An ItemOutcome is how an item of [FanOutIndependent] has ended.
type ItemOutcome[Out any] struct {
	Value Out
	// Err is the child's [*FailedError], which matches assent.ErrInvalidInput if the item was invalid and has not run.
	// For an item whose slice is listed in [ChangedSteps] because its results
	// could not be recorded, it matches assent.ErrOutcomeUnknown, and is no failure.
	Err error
}

// FanOut runs a child for each item, at most concurrency (1 to 200) at once, and returns their results. It works for
// 100,000 items, and a slow item holds only its own slot. If one child fails, this workflow is rolled back, and FanOut
// does not return. The child must be among the workflows of this worker.
func FanOut[In, Out any](flow *Flow, name string, child *Workflow[In, Out], items []In, concurrency int, options ...FanOutOption[In]) ([]Out, error) {
	if err := flow.checkGoroutine("step " + name); err != nil {
		return nil, err
	}
	results := make([]Out, len(items))
	runSlices(flow, name, planSlices(flow.e, name, child.def, items, concurrency, labelsOf(options), false), func(_ string, part *slice, values []Out) {
		copy(results[part.From:part.From+len(part.Items)], values)
	})
	return results, nil
}

// FanOutIndependent is [FanOut] for items that fail alone, such as payouts. A failed child is rolled back, and the
// others go on. It returns the outcomes in the order of the items.
func FanOutIndependent[In, Out any](flow *Flow, name string, child *Workflow[In, Out], items []In, concurrency int, options ...FanOutOption[In]) ([]ItemOutcome[Out], error) {
	if err := flow.checkGoroutine("step " + name); err != nil {
		return nil, err
	}
	outcomes := make([]ItemOutcome[Out], len(items))
	runSlices(flow, name, planSlices(flow.e, name, child.def, items, concurrency, labelsOf(options), true), func(sliceName string, part *slice, stored []storedOutcome[Out]) {
		for i := range part.Items {
			outcomes[part.From+i] = outcomeAt(sliceName, stored, i)
		}
	})
	return outcomes, nil
}

func sliceNameOf(fanOut string, at int) string { return fmt.Sprintf("%s:%d", fanOut, at) }

// planSlices checks all items before the first one is paid. An independent item is checked when its slice begins.
func planSlices[In any](e *execution, name string, child *definition, items []In, concurrency int, labels func(In) map[string]string, isIndependent bool) []*slice {
	hasBegun := e.recordedStep(sliceNameOf(name, 0)) != nil
	encodeItem := child.encodeNewInput
	if hasBegun || isIndependent {
		encodeItem = encodeCanonical
	}
	texts := make([]string, len(items))
	err := cmp.Or(child.err, checkName(name, "its name"), require(concurrency >= 1 && concurrency <= concurrencyMax, "its concurrency must be from 1 to 200"))
	for i := 0; i < len(items) && err == nil; i++ {
		e.co.noteProgress()
		e.watcher.See("the input of workflow", child.name, items[i])
		if texts[i], err = encodeItem(items[i]); isIndependent {
			err = nil
		} else if err != nil {
			err = fmt.Errorf("item %d: %w", i, err)
		}
	}
	inFieldOrder := func(item int) string {
		text, _ := encode(items[item])
		return cmp.Or(text, "null")
	}
	validate := func(item int) error {
		e.co.noteProgress()
		_, err := child.encodeNewInput(items[item])
		return err
	}
	parts := slicesOf(slice{Workflow: child.name, Concurrency: concurrency, isIndependent: isIndependent, inFieldOrder: inFieldOrder, validate: validate}, texts)
	for at, part := range parts {
		// The labels of a recorded slice are not sent again, so they must not stop its replay.
		if err != nil || labels == nil || e.recordedStep(sliceNameOf(name, at)) != nil {
			continue
		}
		for i := part.From; i < part.From+len(part.Items) && err == nil; i++ {
			e.co.noteProgress()
			if err = part.addLabels(i, labels(items[i])); err != nil && isIndependent && validate(i) != nil {
				err = part.addLabels(i, nil)
			}
		}
	}
	if err != nil {
		e.stopWith(&ending{err: usagef("step %s: %v", truncate(name, 100), err)})
	}
	return parts
}

// runSlices returns when all slices have succeeded. take gets nil for one whose result is waived.
func runSlices[T any](flow *Flow, name string, parts []*slice, take func(name string, part *slice, values []T)) {
	type openSlice struct {
		*Future[[]T]
		name string
		part *slice
	}
	e := flow.e
	var open []openSlice
	changed := ""
	for next := 0; next < len(parts) || len(open) > 0; {
		for ; next < len(parts); next++ {
			sliceName, part := sliceNameOf(name, next), parts[next]
			free := part.Concurrency
			for _, other := range open {
				free -= cmp.Or(e.stragglersOf(other.name), part.Concurrency)
			}
			recorded := e.recordedStep(sliceName)
			if free <= 0 && recorded == nil {
				break
			}
			s := e.sliceStep(*part, max(1, free), recorded, decoderOf[[]T]())
			if next == 0 {
				s.begin.Slices = len(parts)
			}
			if recorded == nil && changed != "" {
				e.stopWith(&ending{err: e.nondeterminism("step %s is on record with other items, so %s could repeat or miss some. ChangedSteps does not cover a fan-out until all its slices have started. Deploy the earlier code", changed, sliceName)})
			} else if recorded != nil && !strings.HasPrefix(recorded.Data, s.begin.Fingerprint) {
				changed = cmp.Or(changed, sliceName)
			}
			open = append(open, openSlice{begin[[]T](flow, sliceName, func() (*step, error) { return s, nil }), sliceName, part})
		}
		var promises []*promise
		for _, one := range open {
			promises = append(promises, one.promise)
		}
		at, hasEnded := e.awaitEndOrStall(promises)
		if !hasEnded {
			continue
		}
		values, err := open[at].Get()
		if err != nil {
			// If the function could go on, the other slices would stand and this one would not.
			e.stopWith(&ending{reason: rollbackReason(err), isEarly: true})
		}
		take(open[at].name, open[at].part, values)
		open = slices.Delete(open, at, at+1)
	}
}

// stopWith is for the function's goroutine, outside the SDK's lock. It does not return.
func (e *execution) stopWith(end *ending) {
	e.co.inside(func() {
		e.end(end)
		e.park()
	})
}

// stragglersOf returns how many items a slice still runs, or 0 if it has not stalled.
func (e *execution) stragglersOf(name string) (running int) {
	e.co.inside(func() {
		if at := slices.IndexFunc(e.journal.stalled, func(s stalledSlice) bool { return s.Name == name }); at >= 0 {
			running = e.journal.stalled[at].Running
		}
	})
	return running
}

func (e *execution) awaitEndOrStall(ends []*promise) (at int, hasEnded bool) {
	e.co.inside(func() {
		e.stall = &promise{}
		at = e.await(append(ends, e.stall))
		e.stall = nil
	})
	return at, at < len(ends)
}

// slideWindow lets a fan-out look for free slots.
func (e *execution) slideWindow() {
	if e.stall != nil && e.ending == nil && len(e.journal.stalled) > 0 {
		e.settle(e.stall, nil, nil)
	}
}
