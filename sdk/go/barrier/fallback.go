package barrier

import (
	"context"
	"errors"
	"fmt"

	"assent.example/assent/internal/core"
)

// DeclareFallback says that the handler or step is about to act outside the database because a barrier call was
// refused, as by charging a card instead of a wallet. Call it before you act, and return its error.
//
// The refusal is then final: whatever happens to this request, no repeat runs the refused call, or refuses without
// reaching the declaration. A repeat gets only the refusal's text, so choose the fallback by assent.IsFailure, by
// that text, or by errors.Is with an assent.Fail that has it. It fails once the action has been compensated. A fallback that is another barrier call needs no declaration.
func DeclareFallback(ctx context.Context) error {
	scope := core.ScopeFrom(ctx)
	if scope == nil {
		return usagef("DeclareFallback needs the context of a handler or a step")
	}
	key, call := scope.LastRefused()
	if call == nil {
		return usagef("DeclareFallback must follow a refused barrier call of a request that is still running")
	}
	Handled(call.Err)
	if err := settleFailed(ctx, scope, key); err != nil {
		return err
	}
	if err := call.Refusal.DeclareFallback(ctx); err != nil {
		return err
	}
	scope.SetFailed(key, &core.FailedBarrier{Err: call.Err, Refusal: call.Refusal, HasFallback: true})
	return nil
}

// A refusedCall is a core.Refusal.
type refusedCall[Tx any] struct {
	b   *Barrier[Tx]
	own row
	refusal
	// isEarly says that it was stored before the function saw it, so its row does not show that a request went on.
	isEarly bool
	// isFinal says that the cluster does not retry the branch's refusal.
	isFinal bool
}

// sequel is the row that records whether the function went on after the refusal. The first request to write it wins.
func (c refusedCall[Tx]) sequel(reason string) row { return slot{own: c.own}.note("on", reason) }

func (c refusedCall[Tx]) declaration() row { return slot{own: c.own}.note("fallback", "declared") }

func (c refusedCall[Tx]) Store(ctx context.Context) error {
	err := c.b.storeRefusal(ctx, c.own)
	if err == nil && c.isEarly {
		_, err = c.b.storeNote(ctx, c.sequel(reasonWentOn))
	}
	return err
}

func (c refusedCall[Tx]) DeclareFallback(ctx context.Context) error {
	var first, undone string
	err := c.b.storeRefusal(ctx, c.own)
	if err == nil {
		_, err = c.b.storeNote(ctx, c.declaration())
	}
	if err == nil {
		first, err = c.b.storeNote(ctx, c.sequel(reasonWentOn))
	}
	if err == nil && c.isFinal {
		undone, err = c.b.readRow(ctx, undoneNote(c.own))
	}
	switch {
	case err != nil:
		return fmt.Errorf("barrier: the fallback was not stored: %v", err)
	case first == reasonRefused && c.isFinal:
		return c.err // The cluster may have the refusal of another request.
	case undone != "":
		return fmt.Errorf("barrier: %s was compensated, so its fallback must not begin", c.own.name())
	}
	return nil
}

func (c refusedCall[Tx]) CheckNoFallback(ctx context.Context, returned error) error {
	switch isMissed, err := c.missesFallback(ctx, returned); {
	case err != nil:
		return fmt.Errorf("barrier: the refusal of %s was not checked: %v", c.own.name(), err)
	case isMissed:
		return usagef("%s was refused in an earlier request, which went on. Its retry must go on too: test the error with assent.IsFailure", c.own.name())
	}
	return nil
}

func (c refusedCall[Tx]) missesFallback(ctx context.Context, returned error) (bool, error) {
	if !c.wasStored && !(c.isJoined && c.isFinal) {
		return false, nil
	}
	// A refusal that is not stored early is stored by a request that goes on, unless another has refused first.
	var first string
	var err error
	if c.wasStored && !c.isEarly {
		first, err = c.b.readRow(ctx, c.sequel(""))
	} else {
		first, err = c.b.storeNote(ctx, c.sequel(reasonRefused))
	}
	if err != nil || first == reasonRefused {
		return false, err
	}
	if errors.Is(returned, c.err) {
		return true, nil
	}
	// Any other refusal may be that of an undeclared fallback.
	declared, err := c.b.readRow(ctx, c.declaration())
	return declared != "", err
}
