package core

import "context"

// A PendingMessage is a two-phase message that the next barrier call of a branch commits along with its own rows.
type PendingMessage struct {
	GID string
	// WasTried says that a barrier call has begun.
	WasTried bool
	// HasCommitted reads the message's row. It is set once a barrier call has returned nil.
	HasCommitted func(context.Context) (bool, error)

	scope *Scope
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
	if message == nil || message.scope != ScopeFrom(ctx) || message.HasCommitted != nil {
		return nil
	}
	return message
}

// NoteOtherCommit records that the function has committed a message's local transaction, which leaves no row of this
// branch. The receipt of a success then makes a barrier in the compensation fail, instead of skipping it.
func (s *Scope) NoteOtherCommit() { s.hasOtherCommit.Store(true) }
