// What follows from a change of a transaction, whichever command has made it. The transaction table
// applies these steps before it stores anything. Each step says why it comes after the one before.

import { blocksTransaction } from '../descriptions/index.ts';
import { isHeldBack, type Patterns, withReplayPlanned } from '../patterns/index.ts';
import {
  draftOf,
  isFinal,
  lastAttempt,
  NEVER_MS,
  type Transaction,
  type WaitReason,
} from '../transaction/index.ts';
import { keepsKey, withKeptKey } from './concurrency-keys.ts';
import { withKeysUpdated } from './keys.ts';
import { unparkedOnStatusChange } from './parking.ts';
import { withoutIdlePause } from './pause-rules.ts';
import { withPaymentsSettled } from './payments/settlement.ts';
import { withRecheckPlanned } from './typed-workflows/cancellation.ts';
import { type EndingContext, withPendingEndingDecided } from './typed-workflows/endings.ts';
import { withRestoreDoubt } from './typed-workflows/restore-doubt.ts';
import { withUnprovenCompensationsHeld } from './typed-workflows/reused-gids.ts';
import { withRetentionOfProblem } from './typed-workflows/workflow-problems.ts';
import { isHeld } from './uncertain.ts';

export interface SaveContext extends EndingContext {
  readonly patterns: Patterns;
}

interface Change {
  readonly before: Transaction | undefined;
  /** The due time, if the command sets one. */
  readonly dueMs: number | undefined;
}

type Step = (context: SaveContext, after: Transaction, change: Change) => Transaction;

const STEPS: readonly Step[] = [
  settlePayments,
  decidePendingEnding,
  markRestoreDoubt,
  unpark,
  updateKeysAndPivots,
  holdUnprovenCompensations,
  endIdlePause,
  setWait,
  keepConcurrencyKey,
  retainIfListed,
];

export function withDerivedState(
  context: SaveContext,
  changed: Transaction,
  change: Change,
): Transaction {
  let after = changed;
  for (const step of STEPS) after = step(context, after, change);
  return after;
}

/** First, because a pivot's result decides a pending ending. */
function settlePayments(context: SaveContext, after: Transaction, { before }: Change): Transaction {
  return withPaymentsSettled(context, after, before);
}

/** Early, because it alone can change the status, which all later steps read. */
function decidePendingEnding(context: SaveContext, after: Transaction): Transaction {
  // A rollback would end the hold of a restored workflow.
  if (after.state.lineage === undefined || isHeld(after)) return after;
  const decided = withRecheckPlanned(context, withPendingEndingDecided(context, after));
  return withReplayPlanned(after, decided, context);
}

/** Reacts to the beginning of a rollback. */
function markRestoreDoubt(
  context: SaveContext,
  after: Transaction,
  { before }: Change,
): Transaction {
  return withRestoreDoubt(context.state, before, after);
}

/** Reacts to any new status. */
function unpark(_context: SaveContext, after: Transaction, { before }: Change): Transaction {
  return unparkedOnStatusChange(before, after);
}

/** Decides which compensations are due, by the status and by what may have been sent. */
function updateKeysAndPivots({ state, timeMs }: SaveContext, after: Transaction): Transaction {
  return withKeysUpdated(state, after, timeMs);
}

/** Holds back some of the compensations that are due by now. */
function holdUnprovenCompensations({ timeMs }: SaveContext, after: Transaction): Transaction {
  if (after.state.lineage?.sharesBarrierRows !== true) return after;
  return withUnprovenCompensationsHeld(after, timeMs);
}

/** After every step that can end a row or begin a rollback. */
function endIdlePause({ timeMs }: SaveContext, after: Transaction): Transaction {
  return withoutIdlePause({ timeMs, term: 0 }, after);
}

/** After every step that changes what is called next. */
function setWait(context: SaveContext, after: Transaction, change: Change): Transaction {
  const dueMs = change.dueMs ?? dueMsOf(context, after);
  const waitsFor = dueMs === undefined ? undefined : waitReasonOf(after, dueMs);
  if (dueMs === after.state.dueMs && waitsFor === after.state.waitsFor) return after;
  const draft = draftOf(after.state);
  draft.dueMs = dueMs;
  draft.waitsFor = waitsFor;
  return { definition: after.definition, state: draft };
}

/** Late, because it depends on the effects that remain of a transaction that has ended. */
function keepConcurrencyKey(
  context: SaveContext,
  after: Transaction,
  { before }: Change,
): Transaction {
  if (before === undefined) return after;
  return keepsKey(context.state, before, after) ? withKeptKey(after, true) : after;
}

/** Likewise. */
function retainIfListed(
  _context: SaveContext,
  after: Transaction,
  { before }: Change,
): Transaction {
  if (after.definition.kind !== 'typedWorkflow') return after;
  return withRetentionOfProblem(before, after);
}

function dueMsOf({ patterns, timeMs }: SaveContext, transaction: Transaction): number | undefined {
  const { status, parked } = transaction.state;
  if (isFinal(status)) return undefined;
  if (parked !== undefined) return parked.untilMs;
  const pattern = patterns[transaction.definition.kind];
  if (pattern === undefined) throw new Error(`${transaction.definition.kind} has no pattern`);
  return pattern.dueMs(transaction, timeMs);
}

function waitReasonOf(transaction: Transaction, dueMs: number): WaitReason | undefined {
  const { parked, status, branches } = transaction.state;
  if (parked !== undefined && parked.cause !== 'fault') return parked.cause;
  if (isHeldBack(transaction)) return 'turn';
  for (let row = 0; row < branches.length; row += 1) {
    const progress = branches[row];
    if (progress?.retryAtMs !== NEVER_MS) continue;
    const parkedFor = lastAttempt(progress)?.parkedFor;
    if (parkedFor && blocksTransaction(status, transaction.definition.branches[row], progress))
      return parkedFor;
  }
  if (transaction.state.lineage?.pause !== undefined) return 'pause';
  return dueMs === NEVER_MS ? 'event' : undefined;
}
