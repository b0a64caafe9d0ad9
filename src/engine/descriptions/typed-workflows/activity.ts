// What a typed workflow is doing: running, sleeping or waiting. Its status does not
// tell, because that is `prepared` in all three cases. Pure.

import {
  isPendingAtProvider,
  isWorkerFailing,
  openTimers,
  pendingSignals,
} from '../../patterns/index.ts';
import { isQueued, type Transaction } from '../../transaction/index.ts';

interface Activity {
  readonly activity?: 'running' | 'sleeping' | 'waiting';
  readonly waitingOn?: 'signal' | 'child' | 'parent' | 'key' | 'provider' | 'pause';
}

const RUNNING: Activity = { activity: 'running' };

/** Empty in a rollback and after the end. Other transactions have no activity, but can be paused. */
export function activityOf(transaction: Transaction, nowMs: number): Activity {
  const { status, lineage, lease } = transaction.state;
  if (status !== 'prepared' && status !== 'submitted') return {};
  if (transaction.definition.kind !== 'typedWorkflow')
    return lineage?.pause === undefined ? {} : { waitingOn: 'pause' };
  if (status === 'submitted') return RUNNING;
  if (isQueued(transaction)) return { activity: 'waiting', waitingOn: 'key' };
  if (lineage?.hasReturned) return { activity: 'waiting', waitingOn: 'parent' };
  if (nowMs < (lease?.untilMs ?? 0) || isWorkerFailing(transaction)) return RUNNING;
  if (lineage?.pause !== undefined) return { activity: 'waiting', waitingOn: 'pause' };
  return suspendedActivity(transaction, nowMs);
}

/** A suspended workflow that is due to be woken counts as running. */
function suspendedActivity(transaction: Transaction, nowMs: number): Activity {
  const { definition, state } = transaction;
  let hasChild = false;
  for (const [row, { op }] of definition.branches.entries()) {
    const { status, details } = state.branches[row] ?? {};
    if (status !== 'prepared') continue;
    if (op === 'action' && !details?.isExhausted && !isPendingAtProvider(state.branches[row]))
      return RUNNING;
    if (op === 'child' && details?.report !== undefined) return RUNNING;
    hasChild ||= op === 'child';
  }
  const timers = openTimers(transaction);
  const arrived = new Set(pendingSignals(transaction).map(({ name }) => name));
  const isOver = ({ op, name, endMs }: (typeof timers)[number]): boolean =>
    (endMs !== undefined && endMs <= nowMs) || (op === 'wait' && arrived.has(name));
  if (timers.some(isOver)) return RUNNING;
  if (state.branches.some(isPendingAtProvider))
    return { activity: 'waiting', waitingOn: 'provider' };
  if (hasChild) return { activity: 'waiting', waitingOn: 'child' };
  // Report the timer that ends first, as `assent txn explain` does.
  const [first] = timers;
  if (first === undefined) return RUNNING;
  return first.op === 'sleep'
    ? { activity: 'sleeping' }
    : { activity: 'waiting', waitingOn: 'signal' };
}
