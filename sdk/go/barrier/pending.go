package barrier

// A refusal is pending from before a function sees it until a request ends with a refusal. Meanwhile the
// function may be paying in another way, which leaves no row, or may have crashed there. So a repeat is
// refused too (docs/protocol.md §10.1).
//
// The marker is a row with an id of its own, so no other barrier takes it for a duplicate of the call. A call
// whose refusal is not stored at once inserts that row too, so the unique index decides between the two.

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"

	"assent.example/assent"
	"assent.example/assent/internal/core"
)

const (
	notePending = "pending"
	noteEnded   = "ended"
	// triesMax bounds the tries of a request that keeps finding markers which others then release.
	triesMax = 5
	// markersMax bounds the markers of a request that reuses a number after each refusal.
	markersMax = 16
)

var (
	errClaimTaken = errors.New("barrier: other requests keep refusing the same call")
	warnOnce      sync.Once
)

type marker struct {
	// row has the reason pending:TOKEN:KIND. The token keeps a slow request from releasing a later marker.
	row
	kind string
	// isReleased says that the marker's row was not deleted, but has an "ended" row.
	isReleased bool
}

func (m marker) ended() row {
	m.barrierID, m.reason = strings.Replace(m.barrierID, notePending, noteEnded, 1), noteEnded
	return m.row
}

// runMarked returns a refusal only once it is marked as pending, or stored.
func (b *Barrier[Tx]) runMarked(ctx context.Context, own row, key core.BarrierKey, work func(Tx, entry) error) error {
	scope := core.ScopeFrom(ctx)
	earlier := scope.Refusals(key)
	// Only the end of a function releases a marker.
	if !scope.IsWatched() || own.op == opMsg || earlier == markersMax {
		return b.run(ctx, own, nil, work)
	}
	slot := own
	slot.barrierID += "-" + notePending
	if earlier > 0 {
		slot.barrierID += fmt.Sprint(earlier + 1)
	}
	isFinal := storesAtOnce(ctx)
	var m *marker
	var err error
	if isFinal {
		err = b.run(ctx, own, nil, work)
	} else {
		m, err = b.runUnlessPending(ctx, own, slot, work)
	}
	if !assent.IsFailure(err) {
		return err
	}
	var problem error
	isRepeat := m != nil || errors.Is(err, errRefusedBefore)
	switch {
	case m != nil:
	case isRepeat:
		m, problem = b.readMarker(ctx, slot)
	default:
		m, problem = b.markPending(ctx, slot, kindOf(err))
		if problem == nil && !isFinal {
			problem = b.checkNotRun(ctx, own)
		}
	}
	if problem != nil {
		return fmt.Errorf("barrier: the refusal was not stored: %v", problem)
	}
	if m == nil {
		scope.NoteRefusal(key, nil)
		return err
	}
	differs := m.kind != kindOf(err)
	isInDoubt := func() bool { return differs }
	if isRepeat {
		repeated := &standIn{error: err, kind: m.kind}
		err, isInDoubt = repeated, repeated.isExamined.Load
	}
	scope.NoteRefusal(key, &core.PendingRefusal{
		Check: func() error {
			if m.isReleased || !isInDoubt() {
				return nil
			}
			return fmt.Errorf("%s was refused with another error in an earlier request, which may have gone on to a fallback. Its repeat must too: test the error with assent.IsFailure. If that request did nothing, delete the barrier's row with the barrier_id %s", own.name(), m.barrierID)
		},
		Release: func(ctx context.Context) { b.release(ctx, *m, isFinal) },
	})
	return err
}

// runUnlessPending returns a marker, with a refusal, if that has kept the call from running.
func (b *Barrier[Tx]) runUnlessPending(ctx context.Context, own, slot row, work func(Tx, entry) error) (*marker, error) {
	for range triesMax {
		if err := b.run(ctx, own, &slot, work); !errors.Is(err, errClaimTaken) {
			return nil, err
		}
		reason, err := b.readRow(ctx, slot)
		if err != nil {
			return nil, err
		}
		if reason == "" {
			continue
		}
		m, err := b.markerIn(ctx, slot, reason)
		switch {
		case err != nil:
			return nil, err
		case m == nil || m.isReleased:
			return nil, b.run(ctx, own, nil, work)
		}
		return m, assent.Fail("%s was refused in an earlier request, which has not ended", own.name())
	}
	return nil, errClaimTaken
}

// markPending returns the new marker, or that of another request. It is nil if a call has claimed the row.
func (b *Barrier[Tx]) markPending(ctx context.Context, slot row, kind string) (*marker, error) {
	slot.reason = notePending + ":" + rand.Text()[:8] + ":" + kind
	for range triesMax {
		switch reason, err := b.storeNote(ctx, slot); {
		case err != nil:
			return nil, err
		case reason == slot.reason:
			return &marker{row: slot, kind: kind}, nil
		case reason != "":
			return b.markerIn(ctx, slot, reason)
		}
	}
	return nil, errClaimTaken
}

// checkNotRun follows markPending, after which no other request can start the call.
func (b *Barrier[Tx]) checkNotRun(ctx context.Context, own row) error {
	reason, err := b.readRow(ctx, own)
	if err == nil && reason != "" && reason != reasonRefused && origins[reason] != own.op {
		return errMade
	}
	return err
}

func (b *Barrier[Tx]) readMarker(ctx context.Context, slot row) (*marker, error) {
	reason, err := b.readRow(ctx, slot)
	if err != nil {
		return nil, err
	}
	return b.markerIn(ctx, slot, reason)
}

func (b *Barrier[Tx]) markerIn(ctx context.Context, slot row, reason string) (*marker, error) {
	parts := strings.Split(reason, ":")
	if len(parts) != 3 || parts[0] != notePending {
		return nil, nil
	}
	slot.reason = reason
	m := &marker{row: slot, kind: parts[2]}
	ended, err := b.readRow(ctx, m.ended())
	m.isReleased = ended != ""
	return m, err
}

// release needs no DELETE if the refusal is final.
func (b *Barrier[Tx]) release(ctx context.Context, m marker, isFinal bool) {
	if !isFinal {
		err := b.alone(ctx, func(s session) error {
			if err := b.table.remove(ctx, s, m.row); err != nil || !m.isReleased {
				return err
			}
			return b.table.remove(ctx, s, m.ended())
		})
		if err == nil {
			return
		}
		warnOnce.Do(func() {
			slog.WarnContext(ctx, "assent: the barrier cannot delete a row, so it guards a fallback only after a call's first refusal. Grant DELETE on its table", "error", err)
		})
	}
	if !m.isReleased {
		_, _ = b.storeNote(ctx, m.ended()) // If that fails, the next repeat releases the marker.
	}
}

// readRow returns the row's reason, which is empty if the row is missing.
func (b *Barrier[Tx]) readRow(ctx context.Context, r row) (reason string, err error) {
	err = b.alone(ctx, func(s session) (err error) {
		reason, err = b.table.readIfPresent(ctx, s, r)
		return err
	})
	return reason, err
}
