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
	isFirst, err := b.table.insert(ctx, s, messageRow(message.GID))
	if err == nil && !isFirst {
		return fmt.Errorf("barrier: the message %s was aborted by its check-back, or committed by another call", message.GID)
	}
	return err
}

// noteMessage leaves the message to the next call, unless this call has returned nil.
func (b *Barrier[Tx]) noteMessage(ctx context.Context, hasReturned bool) {
	message := core.MessageFrom(ctx)
	if message == nil {
		return
	}
	if message.WasTried = true; hasReturned {
		message.HasCommitted = func(ctx context.Context) (bool, error) {
			reason, err := b.readRow(ctx, messageRow(message.GID))
			return reason == opMsg, err
		}
	}
}
