package core

import (
	"context"
	"sync"
)

// A PendingMessage is a two-phase message that the next barrier call of a branch commits along with its own rows.
type PendingMessage struct {
	GID string

	scope *Scope

	// turn is held by the barrier call that is running. A simultaneous call that committed without the message's row
	// would be skipped in a retry, and the message would be lost.
	turn chan struct{}

	mu           sync.Mutex
	wasTried     bool
	hasCommitted func(context.Context) (bool, error)
}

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

// Keep records that a call has returned nil. hasCommitted reads the message's row.
func (m *PendingMessage) Keep(hasCommitted func(context.Context) (bool, error)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.hasCommitted = hasCommitted
}

// State reports whether a barrier call has begun. hasCommitted is nil until a call has returned nil.
func (m *PendingMessage) State() (wasTried bool, hasCommitted func(context.Context) (bool, error)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.wasTried, m.hasCommitted
}

type messageKey struct{}

// WithMessage gives the message to the barrier calls of the context's branch.
func WithMessage(ctx context.Context, message *PendingMessage) context.Context {
	message.scope, message.turn = ScopeFrom(ctx), make(chan struct{}, 1)
	return context.WithValue(ctx, messageKey{}, message)
}

// MessageFrom returns the message that still waits for a barrier call, or nil.
func MessageFrom(ctx context.Context) *PendingMessage {
	message, _ := ctx.Value(messageKey{}).(*PendingMessage)
	if message == nil || message.scope != ScopeFrom(ctx) {
		return nil
	}
	if _, hasCommitted := message.State(); hasCommitted != nil {
		return nil
	}
	return message
}

// NoteOtherCommit records that the function has committed a message's local transaction, which leaves no row of this
// branch. The receipt of a success then tells the cluster that a barrier in the compensation will not undo it.
func (s *Scope) NoteOtherCommit() { s.hasOtherCommit.Store(true) }
