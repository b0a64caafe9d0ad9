// Marks the children of a force-stopped workflow as orphans, which the scheduler then ends
// (children.ts). The force stop marks as many as its budget allows. The others wait in a replicated
// queue for the leader's task (replica/orphan-task.ts), because a finished parent is never
// scheduled again.

import { Journal, type MutableState } from '../../state/index.ts';
import { type Transaction, withDetails } from '../../transaction/index.ts';
import type { Relatives } from './child-reports.ts';
import { withRollbackEscalated } from './endings.ts';

/** Stored as JSON. It does not depend on the parent's record, which retention may delete first. */
interface PendingOrphans {
  readonly parent: string;
  readonly stoppedMs: number;
  readonly children: readonly string[];
}

interface Context {
  readonly table: Relatives;
  readonly state: MutableState;
}

/** It never drops a record. It is bounded by the unfinished children, each of which it lists once. */
export const ORPHAN_QUEUE = new Journal<PendingOrphans>('orphans', Number.POSITIVE_INFINITY);

export function orphanChildren(context: Context, parent: Transaction): void {
  const { gid, updateTimeMs } = parent.state;
  orphanBatch(context, { parent: gid, stoppedMs: updateTimeMs, children: openChildren(parent) });
}

/** Marks one batch. Parents take turns, so that a large family does not delay the others. */
export function orphanQueuedChildren(context: Context): void {
  const pending = ORPHAN_QUEUE.shift(context.state);
  if (pending !== undefined) orphanBatch(context, pending);
}

/** Bisects a batch that has failed, so that a child that always throws blocks no other. */
export function splitQueuedChildren(state: MutableState): void {
  const pending = ORPHAN_QUEUE.shift(state);
  if (pending === undefined) return;
  const half = Math.ceil(pending.children.length / 2);
  for (const children of [pending.children.slice(0, half), pending.children.slice(half)])
    if (children.length > 0) ORPHAN_QUEUE.append(state, () => ({ ...pending, children }));
}

/** The running children come first, because they go on calling services until they are marked. */
function openChildren({ definition, state }: Transaction): readonly string[] {
  const running = new Set<string>();
  const open: string[] = [];
  for (const [row, { status, details }] of state.branches.entries()) {
    if (status !== 'prepared' || details?.child === undefined) continue;
    if (definition.branches[row]?.op === 'join') open.push(details.child);
    else if (details.report === undefined) running.add(details.child);
  }
  return open.sort((one, other) => Number(running.has(other)) - Number(running.has(one)));
}

function orphanBatch({ table, state }: Context, pending: PendingOrphans): void {
  for (const [at, gid] of pending.children.entries()) {
    if (table.isBudgetSpent) {
      ORPHAN_QUEUE.append(state, () => ({ ...pending, children: pending.children.slice(at) }));
      return;
    }
    const child = table.loadIfIntact(gid);
    if (child === undefined) continue;
    const { status, lineage, createTimeMs } = child.state;
    // After their retention, both gids may belong to a new family.
    if (lineage?.parent?.gid !== pending.parent || createTimeMs > pending.stoppedMs) continue;
    if (status === 'prepared') table.save(child, withDetails(child, { isOrphan: true }));
    // The child's rollback goes on, but stops waiting for descendants that have passed a pivot.
    const escalated =
      status === 'aborting'
        ? withRollbackEscalated(child, { cause: 'forceStop', isImmediate: true })
        : child;
    if (escalated !== child) table.save(child, escalated);
  }
}
