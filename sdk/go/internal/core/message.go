package core

import (
	"context"
	"sync"
)

// A PendingMessage is a two-phase message that the next barrier call of a branch commits along with its own rows.
type PendingMessage struct {
	GID string

	scope *Scope

	mu       sync.Mutex
	wasTried bool
	// holder is the id of the barrier call that has taken the message, so that no simultaneous call inserts its row.
	holder       string
	hasCommitted func(context.Context) (bool, error)
}

// Take gives the message to a barrier call, unless another call has it.
func (m *PendingMessage) Take(barrierID string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.holder != "" {
		return false
	}
	m.wasTried, m.holder = true, barrierID
	return true
}

// IsHeldBy reports whether that barrier call has taken the message.
func (m *PendingMessage) IsHeldBy(barrierID string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.holder == barrierID
}

// Release leaves the message to the next call, after its holder has failed.
func (m *PendingMessage) Release() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.holder = ""
}

// Keep records that the holder has returned nil. hasCommitted reads the message's row.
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
	message.scope = ScopeFrom(ctx)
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
// branch. The receipt of a success then makes a barrier in the compensation fail, instead of skipping it.
func (s *Scope) NoteOtherCommit() { s.hasOtherCommit.Store(true) }
