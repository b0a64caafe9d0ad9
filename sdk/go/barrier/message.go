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
func (b *Barrier[Tx]) insertMessage(ctx context.Context, s session, own row) error {
	message := core.MessageFrom(ctx)
	if message == nil || !message.IsHeldBy(own.barrierID) {
		return nil
	}
	isFirst, err := b.table.insert(ctx, s, messageRow(message.GID))
	if err == nil && !isFirst {
		return fmt.Errorf("barrier: the message %s was aborted by its check-back, or committed by another call", message.GID)
	}
	return err
}

// takeMessage returns the function that ends the call. A call that has not returned nil leaves the message to the next.
func (b *Barrier[Tx]) takeMessage(ctx context.Context, own row) (end func(hasReturned bool)) {
	message := core.MessageFrom(ctx)
	if message == nil || !message.Take(own.barrierID) {
		return func(bool) {}
	}
	return func(hasReturned bool) {
		if !hasReturned {
			message.Release()
			return
		}
		message.Keep(func(ctx context.Context) (bool, error) {
			reason, err := b.readRow(ctx, messageRow(message.GID))
			return reason == opMsg, err
		})
	}
}
