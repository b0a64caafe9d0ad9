// What a child workflow needs to know of its ancestors.
//
// Invariants
//   PV5. No pivot begins once an ancestor is rolling back or was stopped. A cancellation takes time
//        to reach a child, and the ancestor may be compensating by then.

import { hasPivotBeside, isRunning, pivotStateOf } from '../../patterns/index.ts';
import { type Checkpoint, isPivotEvent, type Transaction } from '../../transaction/index.ts';
import type { Relatives } from './child-reports.ts';

type Loader = Pick<Relatives, 'loadIfIntact'>;

/** The parent first. The list ends before one that is gone, or whose gid has been used again. */
export function ancestorsOf(table: Loader, child: Transaction): readonly Transaction[] {
  const link = child.state.lineage?.parent;
  const parent = link && table.loadIfIntact(link.gid);
  if (parent === undefined || parent.state.createTimeMs > child.state.createTimeMs) return [];
  return [parent, ...ancestorsOf(table, parent)];
}

/** The ancestors that a failure of this workflow can roll back. */
export function affectedAncestors(table: Loader, child: Transaction): readonly Transaction[] {
  if (child.state.lineage?.hasReturned === true) return [];
  const ancestors = ancestorsOf(table, child);
  const ended = ancestors.findIndex(({ state }) => !isRunning(state));
  if (ended < 0) return ancestors;
  // A rollback further up reaches all of them anyway.
  return ancestors[ended]?.state.status === 'aborting' ? [] : ancestors.slice(0, ended);
}

/** Whether the family has a passed or open pivot outside this workflow and its descendants. */
export function hasPivotElsewhere(table: Loader, child: Transaction): boolean {
  const ancestors = ancestorsOf(table, child);
  return ancestors.some(({ state }, depth) =>
    hasPivotBeside(state, (ancestors[depth - 1] ?? child).state.gid),
  );
}

/**
 * Drops a child's pending cancellation, which only its timeout can have asked for, once a pivot has
 * begun elsewhere in the family (timeouts.ts PV8).
 */
export function withOtherPivotsRespected(table: Loader, child: Transaction): Transaction {
  const { definition, state } = child;
  if (state.lineage?.pendingCancellation === undefined || !hasPivotElsewhere(table, child))
    return child;
  const lineage = { ...state.lineage, pendingCancellation: undefined };
  return { definition, state: { ...state, lineage } };
}

/**
 * The rollback reason for this child, if an ancestor's pending cancellation waits for no other pivot
 * than the child's (patterns/typed-workflows/cancellation.ts PV7).
 */
export function inheritedCancellationOf(table: Loader, child: Transaction): string | undefined {
  if (pivotStateOf(child.state) !== 'open') return undefined;
  const isPending = ancestorsOf(table, child).some(
    ({ state }) => state.lineage?.pendingCancellation !== undefined,
  );
  return isPending && !hasPivotElsewhere(table, child) ? parentRollbackReason(child) : undefined;
}

export function parentRollbackReason({ state }: Transaction): string {
  return `cancelled: its parent ${state.lineage?.parent?.gid} is being rolled back`;
}

/** Returns the checkpoint to record, with a cancellation before its pivot, or why it is invalid (PV5). */
export function withPivotChecked(
  table: Loader,
  stored: Transaction,
  checkpoint: Checkpoint,
): Checkpoint | string {
  const { events } = checkpoint;
  const at = events.findIndex(isPivotEvent);
  const isRepeat = checkpoint.seq <= (stored.state.lease?.seq ?? 0);
  if (at < 0 || isRepeat || !isRunning(stored.state)) return checkpoint;
  const ended = ancestorsOf(table, stored).find(({ state }) => !isRunning(state));
  if (ended === undefined) return checkpoint;
  if (ended.state.forced !== undefined)
    return `no pivot begins, because ${ended.state.gid} was force-stopped`;
  return {
    ...checkpoint,
    events: events.toSpliced(at, 0, { type: 'fail', reason: parentRollbackReason(stored) }),
  };
}
