// Transactions with the same concurrency key run one at a time. Every save of one passes through
// here (transaction-table.ts), so no way to create or end a transaction needs a rule of its own.
//
// Invariants
//   CK2. A key has one holder. The others with that key wait in the order of their creation.
//   CK3. The command that ends the holder passes the key on. After a force stop that leaves steps,
//        also one of a descendant, only an operator does.
//   CK4. A family has at most one key, its root's, and takes it before its first step. So no holder
//        waits for a key, and there is no deadlock.
//   CK5. A restored transaction counts as one that may have run, even if it was queued.
//   CK7. The record of a transaction that keeps its key does not expire before the release.

import { assertThat } from '../../raft/index.ts';
import { type Actor, isAllowedGid, prefixDenial } from '../commands/index.ts';
import { effectsOf, hasOpenJoins } from '../patterns/index.ts';
import {
  addWaiter,
  isFromOldCluster,
  type KeyLock,
  lockOf,
  type MutableState,
  type ReadableState,
  removeWaiter,
  writeLock,
} from '../state/index.ts';
import {
  concurrencyKeyOf,
  draftOf,
  hasStoppedChild,
  isFinal,
  isQueued,
  KEY_HELD,
  type OperationResult,
  type StateDetails,
  type Transaction,
  type TransactionInput,
} from '../transaction/index.ts';

export const WAITERS_MAX = 1_000_000;

export interface KeyContext {
  readonly state: MutableState;
  readonly table: {
    loadIfIntact(gid: string): Transaction | undefined;
    save(before: Transaction, after: Transaction, by: { readonly takesKey: true }): unknown;
  };
  readonly term: number;
  readonly timeMs: number;
  readonly aheadOfWallMs?: number;
}

/** Why a new transaction cannot have its key, or undefined. */
export function rejectionOfKey(
  { state, actor }: { readonly state: ReadableState; readonly actor?: Actor | undefined },
  { options: { extensions } }: TransactionInput,
): OperationResult | undefined {
  const key = extensions?.concurrencyKey;
  if (key === undefined) return undefined;
  if (actor !== undefined && !isAllowedGid(actor, key)) {
    return { kind: 'error', code: 'FORBIDDEN', message: prefixDenial(actor, 'concurrency keys') };
  }
  const lock = lockOf(state, key);
  if (lock === undefined) return undefined;
  // These texts omit the key, in which dtm's clients could find the word FAILURE.
  if (extensions?.isRefusedIfHeld === true) {
    const message = 'another transaction holds the concurrency key, so this request did nothing';
    return { kind: 'error', code: KEY_HELD, message };
  }
  if (lock.waiting < WAITERS_MAX) return undefined;
  const message = `${WAITERS_MAX} transactions wait for the concurrency key; nothing was changed`;
  return { kind: 'error', code: 'OVERLOADED', message };
}

export function mustQueue(state: ReadableState, created: Transaction): boolean {
  const key = concurrencyKeyOf(created);
  return key !== undefined && lockOf(state, key) !== undefined;
}

/** Marks `after` as queued or not, whatever the code that has built it knows of keys. */
export function withQueueMark(
  state: ReadableState,
  before: Transaction | undefined,
  after: Transaction,
): Transaction {
  const hasEnded = isFinal(after.state.status);
  const waits = before === undefined ? !hasEnded && mustQueue(state, after) : isQueued(before);
  const isMarked = waits && !(hasEnded && isFromOldCluster(state, after));
  return isMarked === isQueued(after)
    ? after
    : withLineage(after, { isQueued: isMarked || undefined });
}

/** Whether only an operator frees the key, now that `before` has ended as `after` (CK3, CK5). */
export function keepsKey(state: ReadableState, before: Transaction, after: Transaction): boolean {
  const key = concurrencyKeyOf(after);
  if (key === undefined || isFinal(before.state.status) || !isFinal(after.state.status))
    return false;
  return isQueued(before)
    ? after.state.forced !== undefined && isFromOldCluster(state, after)
    : lockOf(state, key)?.holder === after.state.gid && isStoppedHalfway(after);
}

/** Suspends its retention, or resumes it (CK7). */
export function withKeptKey(transaction: Transaction, isKept: boolean): Transaction {
  return withLineage(transaction, { keepsKey: isKept || undefined });
}

function withLineage({ definition, state }: Transaction, change: StateDetails): Transaction {
  const draft = draftOf(state);
  const lineage = { ...state.lineage, ...change };
  draft.lineage = Object.values(lineage).every((one) => one === undefined) ? undefined : lineage;
  return { definition, state: draft };
}

/** Takes or awaits the key for a new transaction, and gives it up for one that has ended. */
export function updateKey(
  context: KeyContext,
  key: string,
  before: Transaction | undefined,
  saved: Transaction,
): void {
  const { state, timeMs } = context;
  const { gid, status } = saved.state;
  if (before === undefined) {
    if (isQueued(saved)) addWaiter(state, key, gid);
    else if (!isFinal(status)) {
      assertThat(lockOf(state, key) === undefined, 'CK2: a key gets a second holder');
      writeLock(state, key, undefined, { holder: gid, sinceMs: timeMs, waiting: 0 });
    }
    return;
  }
  if (!isFinal(status) || isFinal(before.state.status)) return;
  if (isQueued(before)) {
    // A restored waiter that was stopped keeps its place, and then the key (CK5).
    if (!keepsKey(state, before, saved)) removeWaiter(state, gid);
    return;
  }
  const lock = lockOf(state, key);
  if (lock?.holder !== gid) return;
  if (isStoppedHalfway(saved)) writeLock(state, key, lock, { ...lock, isKept: true });
  else passKeyOn(context, key, lock);
}

/** Whether a force stop of it, or of a descendant, has left steps done or in doubt. */
export function isStoppedHalfway(transaction: Transaction): boolean {
  if (hasStoppedChild(transaction)) return true;
  const { forced } = transaction.state;
  return forced !== undefined && (hasOpenJoins(transaction) || effectsOf(transaction).length > 0);
}

/** Gives the key to its first waiter, or frees it. */
export function passKeyOn(context: KeyContext, key: string, lock: KeyLock): void {
  const { state, table, term, timeMs, aheadOfWallMs = 0 } = context;
  const holder = lock.first;
  if (holder === undefined) {
    writeLock(state, key, lock, undefined);
    return;
  }
  removeWaiter(state, holder);
  const rest = lockOf(state, key) ?? lock;
  const next = table.loadIfIntact(holder);
  const isWaiting = next !== undefined && isQueued(next) && concurrencyKeyOf(next) === key;
  // If the next waiter's records are lost, it keeps the key, so that no later waiter overtakes it.
  writeLock(state, key, rest, {
    ...rest,
    holder,
    sinceMs: timeMs,
    isKept: isWaiting ? undefined : true,
  });
  if (!isWaiting) return;
  const startMs = next.state.type === 'workflow' ? timeMs - aheadOfWallMs : undefined;
  const { definition, state: running } = withLineage(next, { isQueued: undefined, startMs });
  // No earlier leader can have called its steps.
  const isUncalled = running.acceptedTerm !== 0 && !isFromOldCluster(state, next);
  const acceptedTerm = isUncalled ? term : running.acceptedTerm;
  const started = { ...running, acceptedTerm, updateTimeMs: timeMs };
  table.save(next, { definition, state: started }, { takesKey: true });
}
