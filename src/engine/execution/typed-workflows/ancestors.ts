// What a child workflow needs to know of its ancestors.

import {
  allPivots,
  isRunning,
  type PivotSummary,
  pivotsBeside,
  stateBeside,
} from '../../patterns/index.ts';
import { IncompleteTransactionError, type ReadableState, readingOf } from '../../state/index.ts';
import type { Transaction } from '../../transaction/index.ts';

export interface Loader {
  loadIfIntact(gid: string): Transaction | undefined;
}

/** Reads transactions without their payloads, for code that has no transaction table. */
export function loaderOf(
  state: ReadableState,
  onRead?: (value: Uint8Array | undefined) => void,
): Loader {
  return {
    loadIfIntact(gid) {
      const reading = readingOf(gid, 'withoutPayloads');
      try {
        let next = reading.next();
        while (next.done !== true) {
          const values = next.value.map((key) => state.get(key));
          for (const value of values) onRead?.(value);
          next = reading.next(values);
        }
        return next.value;
      } catch (error) {
        if (error instanceof IncompleteTransactionError) return undefined;
        throw error;
      }
    },
  };
}

/** The parent first. The list ends before one that is gone, or whose gid has been used again. */
export function ancestorsOf(table: Loader, child: Transaction): readonly Transaction[] {
  const link = child.state.lineage?.parent;
  const parent = link && table.loadIfIntact(link.gid);
  if (parent === undefined || parent.state.createTimeMs > child.state.createTimeMs) return [];
  return [parent, ...ancestorsOf(table, parent)];
}

/** The ancestors up to the first whose function has ended. */
export function runningAncestorsOf(table: Loader, child: Transaction): readonly Transaction[] {
  const ancestors = ancestorsOf(table, child);
  const ended = ancestors.findIndex(({ state }) => !isRunning(state));
  return ended < 0 ? ancestors : ancestors.slice(0, ended);
}

/** Whether an ancestor's force stop is on its way down. That stop has promised to undo nothing. */
export function awaitsForceStop(table: Loader, workflow: Transaction): boolean {
  const ended = ancestorsOf(table, workflow).find(({ state }) => !isRunning(state));
  return ended?.state.forced !== undefined;
}

/**
 * The workflow, followed by its ancestors. Each ancestor's state omits the pivots of its child in
 * this list, so that no pivot counts twice.
 */
export function familyOf(
  workflow: Transaction,
  ancestors: readonly Transaction[],
): readonly [Transaction, ...Transaction[]] {
  const others = ancestors.map(({ definition, state }, at) => ({
    definition,
    state: stateBeside(state, (ancestors[at - 1] ?? workflow).state.gid),
  }));
  return [workflow, ...others];
}

export function isIndependent({ state }: Transaction): boolean {
  return state.lineage?.parent?.isIndependent === true;
}

/** An independent item of a fan-out is a family of its own, so the list ends with such an item. */
export function withinFamily(
  child: Transaction,
  ancestors: readonly Transaction[],
): readonly Transaction[] {
  const head = [child, ...ancestors].findIndex(isIndependent);
  return head < 0 ? ancestors : ancestors.slice(0, head);
}

/** The ancestors that a failure of this workflow can roll back. */
export function affectedAncestors(table: Loader, child: Transaction): readonly Transaction[] {
  if (child.state.lineage?.hasReturned === true) return [];
  const ancestors = withinFamily(child, ancestorsOf(table, child));
  const ended = ancestors.findIndex(({ state }) => !isRunning(state));
  if (ended < 0) return ancestors;
  // A rollback further up reaches all of them anyway.
  return ancestors[ended]?.state.status === 'aborting' ? [] : ancestors.slice(0, ended);
}

/** The pivots of these ancestors, other than those of the child and its descendants. */
export function pivotsAbove(child: Transaction, ancestors: readonly Transaction[]): PivotSummary {
  return allPivots(
    ancestors.map(({ state }, at) => pivotsBeside(state, (ancestors[at - 1] ?? child).state.gid)),
  );
}

export function parentRollbackReason({ state }: Transaction): string {
  return `cancelled: its parent ${state.lineage?.parent?.gid} is being rolled back`;
}
