package durable

// Invariants
//   - A value is in the checkpoint of the result that led to it, or in a later one, and never after a step that
//     follows it.
//   - So a value is dropped while the journal has a step that the function has not reached: an earlier run has
//     published it or a later one, and sending it would move the progress back.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"strconv"

	"assent.example/assent"
	"assent.example/assent/internal/core"
)

const progressBytesMax = 16 << 10

// ErrProgressNotReached says that a workflow has succeeded without the progress that was waited for.
var ErrProgressNotReached = errors.New("the workflow has succeeded without the progress that was waited for")

// A Progress is the one value, of type T, that a workflow publishes for any client to read. Only the latest is kept.
type Progress[T any] struct{}

// NewProgress declares the type of a workflow's progress.
func NewProgress[T any]() Progress[T] { return Progress[T]{} }

// Set publishes a value of at most 16 KiB as JSON. It is no step, so a deploy may add or remove the call. An invalid
// value stops the workflow, and so does a call from the code of a step.
func (Progress[T]) Set(flow *Flow, value T) {
	e := flow.e
	if !e.co.isCurrent() {
		// Unlike other uses of the flow from a wrong goroutine, this leaves no work undone, so the attempt counts.
		err := usagef("the progress is set outside the goroutine of the workflow's function, as in the code of a step. Set it after the step")
		if e.stray.CompareAndSwap(nil, &err) {
			e.onStray(err)
		}
		return
	}
	var isLive bool
	e.co.inside(func() { isLive = !e.journal.isRollingBack && e.skipped == 0 && !e.isBehind() })
	if !isLive {
		return
	}
	text, err := encodeProgress(value)
	e.co.inside(func() {
		if err != nil {
			e.stop(usagef("the progress of workflow %s is invalid: %v", e.def.name, err))
		}
		e.progress.unsent = text
	})
}

func encodeProgress[T any](value T) (string, error) {
	text, err := encodeCanonical(value)
	if text = cmp.Or(text, "null"); err != nil {
		return "", err
	}
	if len(text) > progressBytesMax {
		return "", fmt.Errorf("it has %d bytes, and can have at most %d", len(text), progressBytesMax)
	}
	_, err = decode[T](text)
	return text, cmp.Or(err, core.CheckContent(value))
}

type progressOutbox struct {
	unsent, sent string
	// ahead is the last recorded step that was found unreached. It saves a scan for each replayed call.
	ahead string
}

func (e *execution) isBehind() bool {
	if e.progress.ahead != "" && e.find(e.progress.ahead) == nil {
		return true
	}
	unreached := e.unreached()
	if len(unreached) > 0 {
		e.progress.ahead = unreached[len(unreached)-1].Name
	}
	return len(unreached) > 0
}

// recordProgress sends nothing of broken code, which may have stopped short of a value that is published.
func (e *execution) recordProgress(b *batch) {
	if p := &e.progress; p.unsent != p.sent && !b.isFull() && !e.journal.isRollingBack && !e.ending.isBroken() {
		b.add(&event{Type: "progress", Data: p.unsent})
		p.sent = p.unsent
	}
}

// Get returns the latest value, also after the workflow's end. If there is none yet, ok is false.
func (Progress[T]) Get(ctx context.Context, of Receiver) (value T, ok bool, err error) {
	h := of.receiver()
	v, err := h.query(ctx, "")
	if err != nil || v.Progress.Version == 0 {
		return value, false, err
	}
	value, err = decodeProgress[T](h.gid, v.Progress.Data)
	return value, err == nil, err
}

// Watch yields the current value, and then its changes until the workflow has succeeded. One that is soon replaced
// may be skipped. An error comes last. It is a [*FailedError] if the workflow has failed.
func (Progress[T]) Watch(ctx context.Context, of Receiver) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		var none T
		var seen progressView
		h := of.receiver()
		for p := newPoller(h, false); ; {
			v, err := p.next(ctx, "progress_after="+strconv.FormatInt(seen.Version, 10)+"&wait")
			if err != nil {
				yield(none, err)
				return
			}
			// It compares the values, because a restore from a backup can take the version back.
			if v.Progress.Version > 0 && v.Progress.Data != seen.Data {
				if value, err := decodeProgress[T](h.gid, v.Progress.Data); !yield(value, err) || err != nil {
					return
				}
			}
			if v.Status == statusFailed {
				yield(none, failedError(h.gid, v))
			}
			if v.isFinal() {
				return
			}
			if v.Progress.Version != seen.Version {
				p = newPoller(h, true)
			}
			seen = v.Progress
		}
	}
}

// Wait returns the value once accepts is true for it. A nil function accepts any. If the workflow ends without such
// a value, the error is a [*FailedError], or matches [ErrProgressNotReached].
func (p Progress[T]) Wait(ctx context.Context, of Receiver, accepts func(T) bool) (none T, err error) {
	for value, err := range p.Watch(ctx, of) {
		if err != nil || accepts == nil || accepts(value) {
			return value, err
		}
	}
	class := errors.Join(ErrProgressNotReached, assent.ErrRefused, assent.ErrOutcomeUnknown)
	return none, &classified{class, fmt.Sprintf("workflow %s has succeeded without the progress that was waited for", of.receiver().gid)}
}

// decodeProgress keeps a value valid that was so when it was published.
func decodeProgress[T any](gid, text string) (T, error) {
	value, err := decode[T](text)
	if err = excuse(err, true, false); err != nil {
		return value, usagef("the progress of workflow %s does not fit its type: %v", gid, err)
	}
	return value, nil
}
