package barrier

import (
	"context"
	"fmt"

	"assent.example/assent/internal/core"
)

func messageRow(gid string) row {
	return row{transType: opMsg, gid: gid, branchID: "00", op: opMsg, barrierID: "01", reason: opMsg}
}

// insertMessage lets a call that runs commit the message of assent.Client.DoAndSubmitWithin, if it is in one.
func (b *Barrier[Tx]) insertMessage(ctx context.Context, s session) error {
	message := core.MessageFrom(ctx)
	if message == nil {
		return nil
	}
	if message.HasEnded {
		return fmt.Errorf("barrier: the gid %s belongs to a message that another call has sent", message.GID)
	}
	isFirst, err := b.table.insert(ctx, s, messageRow(message.GID))
	if err == nil && !isFirst {
		return fmt.Errorf("barrier: the message %s was aborted by its check-back, or committed by another call", message.GID)
	}
	return err
}

// takeMessage returns the function that ends the call. A call that has not returned nil leaves the message to the next.
func (b *Barrier[Tx]) takeMessage(ctx context.Context) (end func(hasReturned bool), err error) {
	message, isWaiting := core.EnclosingMessage(ctx), core.MessageFrom(ctx) != nil
	if isWaiting {
		if err := message.Take(ctx); err != nil {
			return nil, err
		}
	}
	return func(hasReturned bool) {
		if hasReturned && message != nil {
			message.Keep(func(ctx context.Context, gid string) (bool, error) {
				reason, err := b.readRow(ctx, messageRow(gid))
				return reason == opMsg, err
			})
		}
		if isWaiting {
			message.Release()
		}
	}, nil
}
