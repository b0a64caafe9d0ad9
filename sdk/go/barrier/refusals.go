package barrier

import (
	"context"
	"errors"
	"fmt"

	"assent.example/assent"
	"assent.example/assent/internal/core"
)

// The reasons in the rows of a stored refusal (docs/internals/protocol.md §10.1).
const (
	reasonRefused       = "refused"
	reasonActionRefused = "action-refused"
	reasonWentOn        = "went-on"
)

var (
	errRefusedBefore = errors.New("was refused in an earlier request")
	errCompensated   = errors.New("another request has compensated the same call")
	errMade          = errors.New("another request has made the same call")
)

// settleFailed keeps the other failed calls of this request from taking effect in a redelivery, which would
// do both a call and its fallback. A retry needs none of this: it has the same row.
func settleFailed(ctx context.Context, scope *core.Scope, own core.BarrierKey) error {
	if err := scope.CheckHandled(own); err != nil {
		return scope.NotBegun(usagef("%v", err))
	}
	failed := scope.Failed()
	delete(failed, own)
	for key, call := range failed {
		if call.Refusal == nil {
			return usagef("transaction %d has failed, so only its retry may follow. Return its error, so that the request is retried: %v", key.Number, call.Err)
		}
	}
	for key, call := range failed {
		if err := call.Refusal.Store(ctx); err != nil {
			return fmt.Errorf("barrier: the refusal of transaction %d was not stored: %v", key.Number, err)
		}
		scope.SetFailed(key, nil)
	}
	return nil
}

// storesAtOnce reports whether a refusal is stored before the function sees it.
func storesAtOnce(ctx context.Context) bool {
	branch, _ := core.BranchFrom(ctx)
	return core.IsPivot(branch) || core.StoresRefusalEarly(ctx, branch)
}

// storeFinalRefusal stores a refusal before it is returned, so that no other attempt takes effect beside a fallback,
// or after a pivot's rollback. If one has taken effect meanwhile, the error is no refusal.
func (b *Barrier[Tx]) storeFinalRefusal(ctx context.Context, own row, number int, err error) error {
	if !assent.IsFailure(err) || !storesAtOnce(ctx) {
		return err
	}
	switch problem := b.storeRefusal(ctx, own); {
	case problem == nil:
		core.ScopeFrom(ctx).NoteStoredRefusal(number)
	case !errors.Is(problem, errCompensated):
		return fmt.Errorf("barrier: the refusal was not stored: %v", problem)
	}
	return err
}

// noteOutcome tells the scope how a call has ended. Err is what the function gets.
func (b *Barrier[Tx]) noteOutcome(ctx context.Context, own row, key core.BarrierKey, err error, outcome refusal) {
	scope := core.ScopeFrom(ctx)
	var call *core.FailedBarrier
	if err != nil {
		call = &core.FailedBarrier{Err: err}
	}
	if assent.IsFailure(err) {
		branch, _ := core.BranchFrom(ctx)
		outcome.err = err
		call.Refusal = refusedCall[Tx]{b, own, outcome, storesAtOnce(ctx), core.IsRefusalFinal(branch)}
		core.ProbeFrom(ctx).Refused(scope)
	}
	scope.SetFailed(key, call)
}

// storeNote inserts a row about a call with its parts, and returns the reason of the request that was first.
func (b *Barrier[Tx]) storeNote(ctx context.Context, note row, parts ...row) (first string, err error) {
	err = b.alone(ctx, func(s session) error {
		isFirst, err := b.table.insert(ctx, s, note)
		if first = note.reason; err == nil && !isFirst {
			first, err = b.table.readIfPresent(ctx, s, note)
			return err
		}
		for _, part := range parts {
			if err == nil {
				_, err = b.table.insert(ctx, s, part)
			}
		}
		return err
	})
	return first, err
}

// storeRefusal also inserts the rows of the ops that undo the call, so that every client skips them.
func (b *Barrier[Tx]) storeRefusal(ctx context.Context, own row) error {
	return b.alone(ctx, func(s session) error {
		r := own
		r.reason = reasonRefused
		isFirst, err := b.table.insert(ctx, s, r)
		if err != nil {
			return err
		}
		if !isFirst {
			reason, err := b.table.read(ctx, s, own, "reason")
			switch {
			case err != nil || reason == reasonRefused:
				return err
			case origins[reason] == own.op:
				return errCompensated
			}
			return errMade
		}
		for op, origin := range origins {
			if origin != own.op {
				continue
			}
			r.op, r.reason = op, reasonActionRefused
			if _, err := b.table.insert(ctx, s, r); err != nil {
				return err
			}
		}
		return nil
	})
}

// undoneNote says that a refused action was compensated, after which no fallback may begin.
func undoneNote(action row) row { return slot{own: action}.note(noteUndone, noteUndone) }

// checkRefused returns a failure if the row that a call has found is its stored refusal. A compensation of a refused
// action leaves a note.
func (b *Barrier[Tx]) checkRefused(ctx context.Context, s session, own row) error {
	reason, err := b.table.read(ctx, s, own, "reason")
	if err == nil {
		err = b.noteIfCompensated(ctx, s, own, reason)
	}
	if err == nil && reason == reasonRefused {
		return assent.Fail("%s %w", own.name(), errRefusedBefore)
	}
	if action, undoes := own.origin(); err == nil && undoes && reason == reasonActionRefused {
		_, err = b.table.insert(ctx, s, undoneNote(action))
	}
	return err
}
