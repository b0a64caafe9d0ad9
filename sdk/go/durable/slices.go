package durable

// A journal is too small for 100,000 children. So a fan-out cuts its items into slices, and runs a built-in
// workflow for each, whose children are the items. The names and the cuts are stored, so the way to make them
// never changes.

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf16"

	"assent.example/assent"
)

const (
	fanOutName = "assent.fanOut"
	// An older worker does not know this name, and so cannot mistake independent items for dependent ones.
	fanOutIndependentName = "assent.fanOutIndependent"
	concurrencyMax        = childrenMax
	// A child takes three rows of 2,000, and each change of one costs time in proportion to them.
	sliceItemsMin   = concurrencyMax
	sliceItemsMax   = 500
	slicesWantedMax = 500
	sliceCharsMax   = 128 << 10
	// Leaves room for the rest of the request that reports them.
	sliceResultsBytesMax = resultBytesMax - 64<<10
	itemReasonBytesMax   = 200

	labelsMax          = 16
	labelsCharsMax     = 1024
	labelValueCharsMax = 128
)

func isFanOut(workflow string) bool {
	return workflow == fanOutName || workflow == fanOutIndependentName
}

var labelKey = regexp.MustCompile(`^[A-Za-z0-9][\w./-]{0,62}$`)

type slice struct {
	Workflow string `json:"workflow"`
	// From is the position of the first item.
	From        int                 `json:"from"`
	Concurrency int                 `json:"concurrency"`
	Labels      []map[string]string `json:"labels,omitempty"`
	// Invalid says why independent items do not run, by their index in Items. It is stored, so that it outlasts a
	// change of the rules.
	Invalid map[int]string    `json:"invalid,omitempty"`
	Items   []json.RawMessage `json:"items"`

	isIndependent bool
	validate      func(item int) error
	// inFieldOrder returns an item as TypeScript writes it, which does not sort the keys.
	inFieldOrder func(item int) string
}

// charsOf counts as the cluster does.
func charsOf(text string) int { return len(utf16.Encode([]rune(text))) }

// slicesOf returns copies of common, with their items.
func slicesOf(common slice, items []string) []*slice {
	countMax := min(sliceItemsMax, max(sliceItemsMin, (len(items)+slicesWantedMax-1)/slicesWantedMax))
	var all []*slice
	chars := 0
	for from, item := range items {
		item = cmp.Or(item, "null")
		length := charsOf(item)
		if chars += length; from == 0 || len(all[len(all)-1].Items) == countMax || chars > sliceCharsMax {
			next := common
			next.From = from
			all, chars = append(all, &next), length
		}
		last := all[len(all)-1]
		last.Items = append(last.Items, json.RawMessage(item))
	}
	return all
}

// addLabels applies the cluster's rules. A slice's input is stored, so no deploy could fix a label that it rejects.
func (s *slice) addLabels(item int, labels map[string]string) error {
	own := map[string]string{}
	isValid := len(labels) <= labelsMax
	for key, value := range labels {
		own[key] = value
		isValid = isValid && labelKey.MatchString(key) && isLabelValue(value)
	}
	if text, _ := marshal(own); !isValid || charsOf(text) > labelsCharsMax {
		return fmt.Errorf("the labels of item %d must be at most %d, of %d characters together. A key has 1 to 63 letters, digits and _ . / -, and a value 1 to 128 printable characters without a comma or blanks at its ends", item, labelsMax, labelsCharsMax)
	}
	s.Labels = append(s.Labels, own)
	return nil
}

func isLabelValue(value string) bool {
	return value != "" && charsOf(value) <= labelValueCharsMax && value == strings.TrimSpace(value) &&
		!strings.ContainsFunc(value, func(r rune) bool { return r == ',' || !unicode.IsGraphic(r) })
}

func (e *execution) sliceStep(part slice, concurrency int, recorded *row, decode decoder) *step {
	part.Concurrency = concurrency
	if part.isIndependent && recorded == nil {
		part.Invalid = map[int]string{}
		for at := range part.Items {
			if err := part.validate(part.From + at); err != nil {
				part.Invalid[at] = truncate(err.Error(), itemReasonBytesMax)
			}
		}
	}
	input, _ := marshal(part)
	name := fanOutName
	if part.isIndependent {
		name = fanOutIndependentName
	}
	inherited := defineSettings{header: e.def.header, retryInterval: e.def.retryInterval}
	s := childStep(&definition{name: name, defineSettings: inherited}, input, &settings{}, decode)
	s.begin.Fingerprint, s.hasOwnResult = part.fingerprint(part.Items), true
	if recorded != nil && !strings.HasPrefix(recorded.Data, s.begin.Fingerprint) {
		unsorted := make([]json.RawMessage, len(part.Items))
		for i := range unsorted {
			unsorted[i] = json.RawMessage(part.inFieldOrder(part.From + i))
		}
		s.begin.Fingerprint = part.fingerprint(unsorted)
	}
	return s
}

// fingerprint leaves out the concurrency and the labels, which a deploy may change.
func (s *slice) fingerprint(items []json.RawMessage) string {
	list, _ := marshal(items)
	if s.isIndependent {
		list += " independent"
	}
	return fingerprintOf("child", false, s.Workflow+" "+list)
}

// sliceWorkflow runs one slice, for a worker with these workflows.
func sliceWorkflow(name string, workflows map[string]*definition) *definition {
	return Define(name, func(flow *Flow, part slice) (rawResult, error) {
		child := workflows[part.Workflow]
		if child == nil {
			return "", usagef("this worker has no workflow named %s", part.Workflow)
		}
		if part.Concurrency < 1 {
			return "", errors.New("the slice has no concurrency")
		}
		part.Concurrency, part.isIndependent = min(part.Concurrency, concurrencyMax), name == fanOutIndependentName
		return part.run(flow, child)
	}).def
}

func (s *slice) run(flow *Flow, child *definition) (rawResult, error) {
	futures := make([]*Future[rawResult], len(s.Items))
	running := make([]Awaitable, len(s.Items))
	results := make([]string, len(s.Items))
	isLost := false
	nameOf := func(at int) string { return fmt.Sprintf("item-%d", s.From+at) }
	var valid []int
	for at := range s.Items {
		// A worker that does not know the field may have started the item.
		if reason, isInvalid := s.Invalid[at]; isInvalid && flow.e.recordedStep(nameOf(at)) == nil {
			results[at] = storedFailureOf(&FailedError{GID: flow.GID(), Kind: KindFailed, Reason: reason, isInvalid: true})
		} else {
			valid = append(valid, at)
		}
	}
	for next, ended := 0, 0; ended < len(valid); ended++ {
		for ; next < min(len(valid), ended+s.Concurrency); next++ {
			at := valid[next]
			futures[at] = begin[rawResult](flow, nameOf(at), func() (*step, error) { return s.itemStep(child, at) })
			running[at] = futures[at]
		}
		at := Select(flow, running[:valid[next-1]+1]...)
		running[at] = nil
		result, err := futures[at].Get()
		var failed *FailedError
		switch {
		case s.isIndependent && errors.As(err, &failed):
			results[at] = storedFailureOf(failed)
		case err != nil:
			return "", err
		case strings.HasPrefix(string(result), unrecordedPrefix):
			isLost = true
		case !s.isIndependent:
			results[at] = cmp.Or(string(result), "null")
		case result == "":
			results[at] = "{}"
		default:
			results[at] = `{"value":` + string(result) + "}"
		}
	}
	all := "[" + strings.Join(results, ",") + "]"
	// The parent then stops at the slice's step, which its ChangedSteps can list.
	if isLost || len(all) > sliceResultsBytesMax {
		all = unrecorded("the results of its items have more than 4 MiB")
	}
	return rawResult(all), nil
}

func (s *slice) itemStep(child *definition, at int) (*step, error) {
	// In a slice from TypeScript, an item has its keys in their own order.
	input, err := encodeCanonical(s.Items[at])
	options := &settings{isOptional: s.isIndependent}
	if at < len(s.Labels) {
		options.labels = s.Labels[at]
	}
	item := childStep(child, input, options, nil)
	item.begin.Concurrency, item.isItem = s.Concurrency, true
	return item, err
}

// A storedOutcome is how an independent item has ended, in the result of its slice. One that has failed has a GID.
type storedOutcome[Out any] struct {
	Value   Out          `json:"value,omitempty"`
	GID     string       `json:"gid"`
	Reason  string       `json:"reason"`
	Forced  bool         `json:"forced,omitempty"`
	Failure *failureView `json:"failure"`
	// Invalid says that the item has no child. GID is then that of its slice.
	Invalid bool `json:"invalid,omitempty"`
}

func storedFailureOf(failed *FailedError) string {
	f := failureView{Kind: string(failed.Kind), Step: failed.Step, Reason: truncate(failed.Reason, itemReasonBytesMax), Outcome: "none", Effects: failed.Effects}
	if failed.stepsStand {
		f.Outcome = "unknown"
	}
	text, _ := marshal(storedOutcome[any]{GID: failed.GID, Reason: cmp.Or(f.Reason, f.Kind), Forced: failed.Kind == KindStopped, Failure: &f, Invalid: failed.isInvalid})
	return text
}

func outcomeAt[Out any](sliceName string, stored []storedOutcome[Out], at int) ItemOutcome[Out] {
	if at >= len(stored) {
		return ItemOutcome[Out]{Err: &classified{assent.ErrOutcomeUnknown, "the item has ended, but the results of step " + sliceName + " could not be recorded"}}
	}
	if one := stored[at]; one.Invalid {
		return ItemOutcome[Out]{Err: &FailedError{Kind: KindFailed, Reason: one.Reason, isInvalid: true}}
	} else if one.GID != "" {
		return ItemOutcome[Out]{Err: failedError(one.GID, &view{Reason: one.Reason, Failure: one.Failure})}
	}
	return ItemOutcome[Out]{Value: stored[at].Value}
}
