package barrier

// A refusal is pending from before a function sees it until the end of a request releases it. Meanwhile the
// function may be paying in another way, which leaves no row, or may have crashed there. So a repeat is
// refused too (docs/internals/protocol.md §10.1).
//
// The marker is a row with an id of its own, so no other barrier takes it for a duplicate of the call. A call
// whose refusal is not stored at once inserts that row too, so the unique index decides between the two.

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"sync"
	"time"

	"assent.example/assent"
	"assent.example/assent/internal/core"
)

const (
	// triesMax bounds the tries of a request that keeps finding markers which others then release.
	triesMax = 5
	// markersMax bounds the markers of a request that reuses a number after each refusal.
	markersMax = 16
	// fallbackTime is how long a provider may need for a request. Stripe's SDKs wait 80 seconds.
	fallbackTime = 90 * time.Second
	markTimeout  = 10 * time.Second
)

var (
	errClaimTaken = errors.New("barrier: other requests keep refusing the same call")
	warnNoDelete  sync.Once
)

// A refusal is on its way to the function.
type refusal struct {
	err error
	// marker is nil if there is none to release.
	marker *marker
	// isJoined says that another request has written the marker.
	isJoined bool
	// wasStored says that an earlier request has stored the refusal.
	wasStored bool
}

// A repeatedError has the message of the earlier request's error, whose type and causes are not stored.
type repeatedError struct{ error }

func (e *repeatedError) Unwrap() error { return e.error }

// Is matches a failure with the same text, so that a repeat finds the sentinel that the first request found.
func (e *repeatedError) Is(target error) bool {
	if !assent.IsFailure(target) {
		return false
	}
	text := target.Error()
	return text[:min(len(text), messageBytesMax)] == e.Error()
}

func repeatedRefusal(m *marker, generic error) refusal {
	if m.hasMessage {
		generic = &repeatedError{assent.Fail("%s", m.message)}
	}
	return refusal{err: generic, marker: m, isJoined: true}
}

// runMarked returns a refusal only once it is marked as pending, or stored.
func (b *Barrier[Tx]) runMarked(ctx context.Context, own row, key core.BarrierKey, work job[Tx]) refusal {
	scope := core.ScopeFrom(ctx)
	earlier := scope.Refusals(key)
	// Only the end of a function releases a marker.
	if !scope.IsWatched() || own.op == opMsg || earlier == markersMax {
		err := b.run(ctx, own, nil, work)
		return refusal{err: err, wasStored: errors.Is(err, errRefusedBefore)}
	}
	s := slot{own: own, generation: 1}
	if earlier > 0 {
		s.use = strconv.Itoa(earlier + 1)
	}
	isFinal := storesAtOnce(ctx)
	var r refusal
	if isFinal {
		r.err = b.run(ctx, own, nil, work)
	} else {
		r = b.runUnlessPending(ctx, s, work)
	}
	if !assent.IsFailure(r.err) {
		return r
	}
	// A marker whose refusal the function never sees would look like a crash.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), markTimeout)
	defer cancel()
	var problem error
	switch {
	case r.marker != nil:
	case errors.Is(r.err, errRefusedBefore):
		r, problem = b.storedRefusal(ctx, s, r.err)
	default:
		r, problem = b.markPending(ctx, s, r.err, isFinal)
		if problem == nil && !isFinal {
			problem = b.checkNotRun(ctx, own)
		}
	}
	if problem != nil {
		return refusal{err: fmt.Errorf("barrier: the refusal was not stored: %v", problem)}
	}
	scope.NoteRefusal(key, b.pending(r, isFinal))
	return r
}

// pending returns what the end of the request needs of the marker.
func (b *Barrier[Tx]) pending(r refusal, isFinal bool) *core.PendingRefusal {
	m := r.marker
	if m == nil {
		return nil
	}
	return &core.PendingRefusal{
		IsStored:         isFinal || r.wasStored,
		IsJoined:         r.isJoined,
		CheckNoDuplicate: func(ctx context.Context) error { return b.checkNoDuplicate(ctx, m) },
		Release:          func(ctx context.Context) { b.release(ctx, m, isFinal) },
	}
}

// runUnlessPending returns a refusal with a marker if that has kept the call from running.
func (b *Barrier[Tx]) runUnlessPending(ctx context.Context, s slot, work job[Tx]) refusal {
	for range triesMax {
		tried, claim := s, s.claim()
		err := b.run(ctx, s.own, &claim, work)
		if !errors.Is(err, errClaimTaken) {
			return refusal{err: err}
		}
		if s, err = b.openSlot(ctx, s); err != nil {
			return refusal{err: err}
		}
		if s != tried {
			continue
		}
		switch m, err := b.readMarker(ctx, s); {
		case errors.Is(err, errMarkerGone):
		case err != nil:
			return refusal{err: err}
		case m == nil:
			return refusal{err: b.run(ctx, s.own, nil, work)}
		default:
			if isJoined, err := b.join(ctx, m); err != nil {
				return refusal{err: err}
			} else if !isJoined {
				continue
			}
			return repeatedRefusal(m, assent.Fail("%s was refused in an earlier request, which has not ended", s.own.name()))
		}
	}
	return refusal{err: errClaimTaken}
}

// storedRefusal serves a call that has found its row refused.
func (b *Barrier[Tx]) storedRefusal(ctx context.Context, s slot, generic error) (refusal, error) {
	r := refusal{err: generic, wasStored: true}
	open, err := b.openSlot(ctx, s)
	if err != nil {
		return r, err
	}
	for s = open; s.generation >= max(1, open.generation-1); s.generation-- {
		m, err := b.readMarker(ctx, s)
		if err != nil && !errors.Is(err, errMarkerGone) {
			return r, err
		}
		if m == nil {
			continue
		}
		r = repeatedRefusal(m, generic)
		if r.wasStored = true; s != open {
			r.marker = nil
			return r, nil
		}
		_, err = b.join(ctx, m)
		return r, err
	}
	return r, nil
}

// markPending writes a marker, or joins that of another request. A refusal that is final has one generation.
func (b *Barrier[Tx]) markPending(ctx context.Context, s slot, refused error, isFinal bool) (refusal, error) {
	r := refusal{err: refused}
	for range triesMax {
		mine := newMarker(s, refused.Error())
		reason, err := b.storeNote(ctx, mine.row(), mine.parts...)
		m := mine
		if err == nil && reason != mine.reason {
			m, err = b.markerIn(ctx, s, reason)
		}
		if errors.Is(err, errMarkerGone) {
			continue
		}
		if m == nil || err != nil {
			return r, err
		}
		if m != mine || !isFinal {
			s, err = b.openSlot(ctx, s)
		}
		isHeld := s == m.slot
		if err == nil && isHeld && m != mine {
			isHeld, err = b.join(ctx, m)
		}
		switch {
		case err != nil || isFinal && s != m.slot:
			return r, err
		case isHeld:
			r.marker, r.isJoined = m, m != mine
			return r, nil
		}
	}
	return r, errClaimTaken
}

// checkNotRun follows markPending, after which no other request can start the call.
func (b *Barrier[Tx]) checkNotRun(ctx context.Context, own row) error {
	reason, err := b.readRow(ctx, own)
	if err == nil && reason != "" && reason != reasonRefused && origins[reason] != own.op {
		return errMade
	}
	return err
}

func isRecent(seconds int64) bool { return time.Since(time.Unix(seconds, 0)) < fallbackTime }

// join records that a second request gets the marker's refusal. It returns false if that comes too late.
func (b *Barrier[Tx]) join(ctx context.Context, m *marker) (bool, error) {
	first, err := b.storeNote(ctx, m.join(time.Now().Unix()+1))
	if seconds, _ := strconv.ParseInt(first, 10, 64); err != nil || isRecent(-seconds) {
		return false, err
	}
	reason, err := b.readRow(ctx, m.row())
	return reason == m.reason, err
}

// checkNoDuplicate fails while another request may be in the fallback. A provider rejects a key that is in use,
// and a function may take that for a decline. Otherwise no request can join until the marker is released.
func (b *Barrier[Tx]) checkNoDuplicate(ctx context.Context, m *marker) error {
	closed := m.join(-time.Now().Unix())
	first, err := b.storeNote(ctx, closed)
	if seconds, _ := strconv.ParseInt(first, 10, 64); err == nil && isRecent(seconds) {
		return fmt.Errorf("%w: %s was refused in another request too, whose fallback may still pay", assent.ErrOngoing, m.own.name())
	}
	// It is deleted with the marker.
	m.parts = append(m.parts, closed)
	return err
}

// release needs no DELETE if the refusal is final. If it fails, the next repeat releases the marker.
func (b *Barrier[Tx]) release(ctx context.Context, m *marker, isFinal bool) {
	if isFinal || b.cannotDelete(ctx, m) {
		_, _ = b.storeNote(ctx, m.release())
	}
}

// cannotDelete tries to delete the marker. A generation must not be both deleted and released.
func (b *Barrier[Tx]) cannotDelete(ctx context.Context, m *marker) bool {
	var problem error
	// The first error may be transient, or may follow the commit.
	for range 2 {
		problem = b.alone(ctx, func(s session) error {
			for _, r := range append([]row{m.row()}, m.parts...) {
				if err := b.table.remove(ctx, s, r); err != nil {
					return err
				}
			}
			return nil
		})
		if problem == nil {
			return false
		}
	}
	if reason, _ := b.readRow(ctx, m.row()); reason != m.reason {
		return false
	}
	warnNoDelete.Do(func() {
		slog.WarnContext(ctx, "assent: the barrier cannot delete a row, so each retry of a refused call leaves a few. Grant DELETE on its table", "error", problem)
	})
	return true
}
