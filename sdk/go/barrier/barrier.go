// Package barrier makes the effect of a branch happen once, however often and in whatever order its calls
// arrive. It works on PostgreSQL and MySQL, with database/sql, pgx, sqlx or GORM, and shares its table with the
// TypeScript client and with dtm's.
//
// Each call inserts a row in the same transaction as the effect, and a compensation also inserts the row of
// the action that it undoes. The first insert wins. So a repeat is skipped, a compensation without an action
// is empty, and an action that comes after its compensation is skipped.
//
// The branch comes from the context: that of a durable.Handler, or of a workflow's step.
package barrier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"

	"assent.example/assent"
	"assent.example/assent/internal/core"
	"assent.example/assent/internal/handler"
)

const deadlockTriesMax = 10

// ErrDuplicate says that the local transaction of this message was committed or refused before.
var ErrDuplicate = errors.New("barrier: the message was committed or refused before")

// A Barrier runs transactions of the type Tx. It is safe for concurrent use.
type Barrier[Tx any] struct {
	table table
	// database is comparable, and the same for all barriers on one pool.
	database any
	begin    func(context.Context) (Tx, session, error)
	// invalid is the error of an option, which every call returns.
	invalid       error
	hasDatabaseID atomic.Bool
}

// Call runs fn at most once for the branch and op, in one transaction with the barrier's rows. It commits
// if fn returns nil, and otherwise rolls back. Fn must not end the transaction itself.
//
// Call returns nil without running fn for a repeat, an empty compensation and a late action. So a value that
// fn assigns to a variable is missing in a repeat: return it through [Remember].
//
// After an error, Call can be tried again with the same context. An error that matches
// assent.ErrOutcomeUnknown says that the transaction may have committed. A second transaction for the same
// branch needs [Nth].
//
// After any error, also a refusal, the handler or step must return an error, retry the call, or pass the error to
// [Handled]. Otherwise any other barrier call gets assent.ErrUsage, and so does a return of nil. The error is wrapped,
// so test it with [errors.Is] and [errors.As].
//
// If an action or a try is skipped after its compensation, the handler's success is sent as a refusal.
func (b *Barrier[Tx]) Call(ctx context.Context, fn func(tx Tx) error) error {
	return b.transact(ctx, job[Tx]{run: func(tx Tx, entered entry) error {
		if entered.skips {
			return nil
		}
		return fn(tx)
	}})
}

type numberKey struct{}

type numbered struct {
	scope  *core.Scope
	number int
}

// Nth returns the context for a branch's transaction number n, from 1 to 99. The default is 1. Each is
// deduplicated on its own, and is compensated by the one with the same number.
//
// If a call was refused and another transaction follows, the refusal is stored, and every redelivery gets
// it. After any other error, only a retry of the same transaction may follow.
//
// dtm's client and the TypeScript client count the calls instead, with the same numbers. Counting would
// confuse two goroutines, or a retry, with another transaction.
func Nth(ctx context.Context, n int) context.Context {
	return context.WithValue(ctx, numberKey{}, numbered{core.ScopeFrom(ctx), n})
}

// An entry is an open transaction in which the rows of a call were inserted.
type entry struct {
	session
	own   row
	skips bool
}

// A job is what a call does in its transaction.
type job[Tx any] struct {
	run func(Tx, entry) error
	// attempt is nil unless the call sends or starts on commit.
	attempt *attempt
}

func (b *Barrier[Tx]) transact(ctx context.Context, work job[Tx]) error {
	scope, number := core.ScopeFrom(ctx), 1
	// A number from Nth applies only to its own branch, and not to a branch that is started within it.
	if given, ok := ctx.Value(numberKey{}).(numbered); ok && given.scope == scope {
		number = given.number
	}
	own, err := b.rowOf(ctx, number)
	if err != nil {
		return err
	}
	committed := false
	end, err := scope.StartBarrier(number)
	if err != nil {
		return usagef("%v", err)
	}
	defer func() { end(committed) }()

	key := core.BarrierKey{Database: b.database, Table: b.table.name, Number: number}
	if err := settleFailed(ctx, scope, key); err != nil {
		return err
	}
	outcome := b.runMarked(ctx, own, key, work)
	err = tracked(b.storeFinalRefusal(ctx, own, number, outcome.err))
	committed = err == nil
	// A message's local transaction is never redelivered.
	if own.op != opMsg {
		b.noteOutcome(ctx, own, key, err, outcome)
	}
	return err
}

// run retries a deadlock, with which InnoDB ends some of the duplicates that wait for one row. It does not once work
// has begun, which may have effects outside the transaction. Own is zero for an attempt outside any branch.
func (b *Barrier[Tx]) run(ctx context.Context, own row, claim *row, work job[Tx]) error {
	hasBegun := false
	for tries := 1; ; tries++ {
		err := b.runOnce(ctx, own, claim, job[Tx]{attempt: work.attempt, run: func(tx Tx, entered entry) error {
			hasBegun = true
			return work.run(tx, entered)
		}})
		if err == nil || hasBegun || tries == deadlockTriesMax || !isDeadlock(err) {
			return err
		}
	}
}

func (b *Barrier[Tx]) runOnce(ctx context.Context, own row, claim *row, work job[Tx]) (err error) {
	tx, s, err := b.begin(ctx)
	if err != nil {
		return databaseError(err)
	}
	var id int64
	isPartial := false
	defer func() {
		s.end(ctx, err)
		if isPartial && id > 0 {
			if problem := b.markIncomplete(ctx, own, id); problem != nil {
				err = errors.Join(err, problem)
			}
		}
	}()
	entered := entry{session: s, own: own}
	hasBranch := own != row{}
	if hasBranch {
		if entered.skips, err = b.enter(ctx, s, own, claim); err != nil {
			return err
		}
	}
	isSending := work.attempt != nil && !entered.skips
	marked, err := b.table.mark(ctx, s)
	if err != nil {
		return databaseError(err)
	}
	if isSending {
		if err := work.attempt.claim(ctx, b.table, s); err != nil {
			return err
		}
	}
	if !entered.skips && hasBranch {
		id = marked
	}
	if !entered.skips && s.confine != nil {
		if err := s.confine(ctx); err != nil {
			return databaseError(err)
		}
	}
	err = work.run(tx, entered)
	isError := err != nil && !assent.IsFailure(err)
	if isError && id == 0 {
		return err
	}
	// Fn may have ended the transaction, or swallowed a deadlock that did. The rows and the effect may then
	// have different fates, and not even a refusal is certain.
	switch probe := b.table.checkMark(ctx, s); {
	case err != nil && (probe == nil || probe == errAborted):
		return err
	case isError:
		isPartial = true
		return err
	case probe != nil:
		// If a procedure has committed the row, no repeat would run the later statements.
		isPartial = err != nil || isSending || id > 0 && b.table.isMySQL && b.table.hasID(ctx, s, own, id) && s.commit(ctx) != nil
		return fmt.Errorf("%w: barrier: %v", assent.ErrOutcomeUnknown, errors.Join(probe, err))
	}
	if isSending {
		if err := work.attempt.finish(ctx, b.table, s); err != nil {
			return err
		}
	}
	if err := core.ProbeFrom(ctx).Commit(func() error { return s.commit(ctx) }); err != nil {
		if isSending {
			work.attempt.commitErr = databaseError(err)
		}
		return fmt.Errorf("%w: the commit failed: %w", assent.ErrOutcomeUnknown, databaseError(err))
	}
	return nil
}

// markIncomplete makes repeats fail if the row of a failed call was committed, with a part of its effect.
func (b *Barrier[Tx]) markIncomplete(ctx context.Context, own row, id int64) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rollbackTimeout)
	defer cancel()
	return b.alone(ctx, func(s session) error { return b.table.markIncomplete(ctx, s, own, id) })
}

// enter inserts the rows, starting with that of the op which the call undoes. The call does not run if the
// row claim exists (pending.go).
func (b *Barrier[Tx]) enter(ctx context.Context, s session, own row, claim *row) (skips bool, err error) {
	isEmpty := false
	origin, undoes := own.origin()
	if undoes {
		if isEmpty, err = b.table.insert(ctx, s, origin); err != nil {
			return false, err
		}
	}
	isClaimed := true
	if claim != nil {
		if isClaimed, err = b.table.insert(ctx, s, *claim); err != nil {
			return false, err
		}
	}
	isFirst, err := b.table.insert(ctx, s, own)
	branch, _ := core.BranchFrom(ctx)
	// These errors roll the inserts back, so a retry fails too.
	if err == nil && isFirst && undoes && !isEmpty && core.IsReused(branch) {
		return false, fmt.Errorf(`the gid %s was used before, so the action on record may belong to the earlier workflow. This %s was not run. Settle the step by hand, and use "assent txn resolve"`, own.gid, own.op)
	}
	if err == nil && isFirst && (isEmpty || !undoes) && core.WasRecorded(branch, own.barrierID) {
		return false, fmt.Errorf(`the barrier has lost its record of the %s of branch %s of %s (call %s), which was deleted, unless it used no barrier. This %s was not run. Restore the record, or settle the step by hand and use "assent txn resolve"`,
			cmp.Or(origin.op, own.op), own.branchID, own.gid, own.barrierID, own.op)
	}
	if err == nil && !isFirst && own.op == opMsg {
		return false, ErrDuplicate
	}
	if err == nil && !isFirst {
		err = b.checkRefused(ctx, s, own)
	}
	if err == nil && isFirst && !isEmpty && !isClaimed {
		return false, errClaimTaken
	}
	return isEmpty || !isFirst, err
}

// CheckBack answers the check-back of the message whose branch is in the context. It returns nil if the
// local transaction has committed. Otherwise it keeps that from ever committing, and returns a failure. If that
// transaction is still open after a second, the error matches assent.ErrOngoing, and the cluster asks again.
func (b *Barrier[Tx]) CheckBack(ctx context.Context) error {
	own, err := b.rowOf(ctx, 1)
	if err != nil {
		return err
	}
	if err := b.checkAddressee(ctx); err != nil {
		return err
	}
	return b.checkBack(ctx, own, true)
}

// CheckBackHandler serves [Barrier.CheckBack], at the URL that [Barrier.Outbox] gets. The cluster calls it by GET.
// Put the Middleware of a signature.Verifier in front.
func (b *Barrier[Tx]) CheckBackHandler(options ...assent.HandlerOption) http.Handler {
	return handler.NewVoid(func(ctx context.Context, _ any) error { return b.CheckBack(ctx) }, options...)
}

// checkBack waits only briefly for a lock if isBrief is set. The cluster's check-backs of one long transaction could
// otherwise take the whole pool.
func (b *Barrier[Tx]) checkBack(ctx context.Context, of row, isBrief bool) error {
	r := row{transType: of.transType, gid: of.gid, branchID: "00", op: opMsg, barrierID: "01", reason: opRollback}
	err := b.alone(ctx, func(s session) error {
		if isBrief {
			if err := s.shortenLockWait(ctx); err != nil {
				return databaseError(err)
			}
		}
		_, err := b.table.insert(ctx, s, r)
		return err
	})
	if err != nil && isLockTimeout(err) {
		return fmt.Errorf("%w: the local transaction is still open", assent.ErrOngoing)
	}
	if err != nil {
		return err
	}
	// A new transaction sees the row that the insert has waited for.
	var reason string
	err = b.alone(ctx, func(s session) (err error) {
		reason, err = b.table.read(ctx, s, r, "reason")
		return err
	})
	if err == nil && reason == opRollback {
		return assent.Fail("the local transaction did not commit")
	}
	return err
}

// CreateTable creates the table and its schema, if they are missing.
func (b *Barrier[Tx]) CreateTable(ctx context.Context) error {
	if b.invalid != nil {
		return b.invalid
	}
	return b.alone(ctx, func(s session) error { return databaseError(s.run(ctx, b.table.creation()...)) })
}

// alone runs a transaction that has no business effect.
func (b *Barrier[Tx]) alone(ctx context.Context, work func(session) error) (err error) {
	_, s, err := b.begin(ctx)
	if err != nil {
		return databaseError(err)
	}
	defer func() { s.end(ctx, err) }()
	if err := work(s); err != nil {
		return err
	}
	return databaseError(s.commit(ctx))
}

func (b *Barrier[Tx]) rowOf(ctx context.Context, number int) (row, error) {
	branch, ok := assent.BranchFrom(ctx)
	switch {
	case b.invalid != nil:
		return row{}, b.invalid
	case !ok:
		return row{}, usagef("the context has no branch: pass the context of the handler or the step, or use assent.WithBranch")
	case number < 1 || number > 99:
		return row{}, usagef("Nth takes 1 to 99, got %d", number)
	}
	r := row{branch.TransType, branch.GID, branch.BranchID, branch.Op, fmt.Sprintf("%02d", number), branch.Op}
	return r, b.table.check(r)
}

func usagef(format string, args ...any) error {
	return fmt.Errorf("%w: barrier: %s", assent.ErrUsage, fmt.Sprintf(format, args...))
}

func databaseError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, assent.ErrFailure):
		// A driver may return the cause of a cancelled context, which is no refusal by this branch.
		return fmt.Errorf("barrier: %v", err)
	}
	return fmt.Errorf("barrier: %w", err)
}
