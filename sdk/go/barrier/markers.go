package barrier

// The rows that record a pending refusal: its marker, its message and its release (docs/internals/protocol.md §10.1).

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

const (
	notePending = "pending"
	noteEnded   = "ended"
	noteUndone  = "undone"
	// In base64, partBytes fills the 45 characters of a reason.
	partBytes       = 33
	partsMax        = 8
	messageBytesMax = partBytes * partsMax
)

var errMarkerGone = errors.New("barrier: the marker was deleted")

// A slot is the place of a marker.
type slot struct {
	own row
	// use counts the refusals of a request that reuses the call's number. It is empty for the first.
	use string
	// generation counts the markers that were released without a DELETE, from 1.
	generation int
}

func (s slot) note(suffix, reason string) row {
	s.own.barrierID, s.own.reason = s.own.barrierID+"-"+suffix, reason
	return s.own
}

func (s slot) suffix(word string) string {
	if s.generation == 1 {
		return word + s.use
	}
	return fmt.Sprintf("%s%s.%d", word, s.use, s.generation)
}

// claim is the row that a call and a marker compete for.
func (s slot) claim() row { return s.note(s.suffix(notePending), s.own.op) }

// release is the row that releases a marker which is not deleted.
func (s slot) release() row { return s.note(s.suffix(noteEnded), noteEnded) }

type marker struct {
	slot
	// reason is pending:TOKEN.PARTS: and a suffix that is ignored. The token keeps a slow request from releasing a later marker.
	reason, token string
	parts         []row
	message       string
	// hasMessage is false in the markers of SDK 0.25 and earlier.
	hasMessage bool
}

func (m marker) row() row { return m.note(m.suffix(notePending), m.reason) }

// join holds the time, in seconds, at which a second request first got the marker's refusal. It is negative if a
// request is releasing the marker, so that no other may join.
func (m marker) join(seconds int64) row {
	return m.note("joined-"+m.token, strconv.FormatInt(seconds, 10))
}

func (m marker) nextPart(text string) row {
	return m.note(fmt.Sprintf("text-%s-%d", m.token, len(m.parts)+1), text)
}

func newMarker(s slot, message string) *marker {
	m := &marker{slot: s, token: rand.Text()[:8], message: message[:min(len(message), messageBytesMax)], hasMessage: true}
	for part := range slices.Chunk([]byte(m.message), partBytes) {
		m.parts = append(m.parts, m.nextPart(base64.StdEncoding.EncodeToString(part)))
	}
	m.reason = fmt.Sprintf("%s:%s.%d:", notePending, m.token, len(m.parts))
	return m
}

// markerIn returns the marker with this reason, or nil if a call has taken its row.
func (b *Barrier[Tx]) markerIn(ctx context.Context, s slot, reason string) (*marker, error) {
	if reason == "" {
		return nil, errMarkerGone
	}
	fields := strings.Split(reason, ":")
	if len(fields) != 3 || fields[0] != notePending {
		return nil, nil
	}
	token, digits, hasMessage := strings.Cut(fields[1], ".")
	count, _ := strconv.Atoi(digits)
	m := &marker{slot: s, reason: reason, token: token, hasMessage: hasMessage}
	for range min(count, partsMax) {
		text, err := b.readRow(ctx, m.nextPart(""))
		if err != nil {
			return nil, err
		}
		if text == "" {
			return nil, errMarkerGone
		}
		part, err := base64.StdEncoding.DecodeString(text)
		if err != nil {
			return nil, err
		}
		m.parts, m.message = append(m.parts, m.nextPart(text)), m.message+string(part)
	}
	return m, nil
}

func (b *Barrier[Tx]) readMarker(ctx context.Context, s slot) (*marker, error) {
	reason, err := b.readRow(ctx, s.claim())
	if err != nil {
		return nil, err
	}
	return b.markerIn(ctx, s, reason)
}

// openSlot returns the first generation that is not released. Without the DELETE privilege each retry of a
// refused call adds one, so this is an exponential search.
func (b *Barrier[Tx]) openSlot(ctx context.Context, s slot) (slot, error) {
	released, open := 0, 0
	for open == 0 || open-released > 1 {
		if s.generation = (released + open) / 2; open == 0 {
			s.generation = max(1, 2*released)
		}
		switch reason, err := b.readRow(ctx, s.release()); {
		case err != nil:
			return s, err
		case reason == "":
			open = s.generation
		default:
			released = s.generation
		}
	}
	s.generation = open
	return s, nil
}

// readRow returns the row's reason, which is empty if the row is missing.
func (b *Barrier[Tx]) readRow(ctx context.Context, r row) (reason string, err error) {
	err = b.alone(ctx, func(s session) (err error) {
		reason, err = b.table.readIfPresent(ctx, s, r)
		return err
	})
	return reason, err
}
