package core

import (
	"context"
	"slices"
	"sync"
)

// A PendingMessage is a two-phase message that the next barrier call of a branch commits along with its own rows.
type PendingMessage struct {
	GID string
	// HasEnded says that the gid was submitted, so a call that runs must not commit it.
	HasEnded bool

	scope *Scope

	// turn is held by the barrier call that is running. A simultaneous call that committed without the message's row
	// would be skipped in a retry, and the message would be lost.
	turn chan struct{}

	mu       sync.Mutex
	wasTried bool
	// readers has one for each call that has returned nil. In a retry, the calls may begin in another order.
	readers []MessageReader
}

// A MessageReader reports whether the database of a barrier call has the commit of a message.
type MessageReader func(ctx context.Context, gid string) (bool, error)

// Take waits until no other barrier call has the message. Release must follow.
func (m *PendingMessage) Take(ctx context.Context) error {
	select {
	case m.turn <- struct{}{}:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.wasTried = true
	return nil
}

// Release lets the next call begin.
func (m *PendingMessage) Release() { <-m.turn }

// Keep records that a call has returned nil.
func (m *PendingMessage) Keep(reader MessageReader) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.readers = append(m.readers, reader)
}

func (m *PendingMessage) kept() []MessageReader {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.readers)
}

// WasTried reports whether a barrier call has begun.
func (m *PendingMessage) WasTried() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.wasTried
}

// HasCommitted looks for the commit of the gid in the databases of all calls that have returned nil.
func (m *PendingMessage) HasCommitted(ctx context.Context, gid string) (bool, error) {
	for _, read := range m.kept() {
		if hasCommitted, err := read(ctx, gid); err != nil || hasCommitted {
			return hasCommitted, err
		}
	}
	return false, nil
}

type messageKey struct{}

// WithMessage gives the message to the barrier calls of the context's branch.
func WithMessage(ctx context.Context, message *PendingMessage) context.Context {
	message.scope, message.turn = ScopeFrom(ctx), make(chan struct{}, 1)
	return context.WithValue(ctx, messageKey{}, message)
}

// MessageFrom returns the message that still waits for a barrier call, or nil.
func MessageFrom(ctx context.Context) *PendingMessage {
	if message := EnclosingMessage(ctx); message != nil && len(message.kept()) == 0 {
		return message
	}
	return nil
}

// EnclosingMessage also returns a message that a barrier call has kept.
func EnclosingMessage(ctx context.Context) *PendingMessage {
	if message, _ := ctx.Value(messageKey{}).(*PendingMessage); message != nil && message.scope == ScopeFrom(ctx) {
		return message
	}
	return nil
}

// NoteOtherCommit records that the function has committed a message's local transaction, which leaves no row of this
// branch. The receipt of a success then tells the cluster that a barrier in the compensation will not undo it.
func (s *Scope) NoteOtherCommit() { s.hasOtherCommit.Store(true) }
