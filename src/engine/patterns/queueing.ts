// Holds back a transaction that waits for its concurrency key, whatever its pattern would do.
//
// Invariants
//   CK1. No step, compensation or callback of a queued transaction is called. It can only be
//        decided, or end without an effect. The cleanups of a workflow that rolls back are the
//        exception: they undo what its starter did without the key.

import {
  concurrencyKeyOf,
  type Decision,
  isFinal,
  isQueued,
  NEVER_MS,
  type Transaction,
} from '../transaction/index.ts';
import { plannerOf } from './planned.ts';
import { NO_UNCOMMITTED_PROGRESS } from './saga-compensation.ts';
import type { NextActions, Pattern } from './types.ts';

/** A prepared message or saga is not held back: its check-back or its expiry has no effect. */
export function isHeldBack(transaction: Transaction): boolean {
  if (!isQueued(transaction)) return false;
  const { status, type } = transaction.state;
  if (type === 'workflow') return status === 'prepared';
  return !isFinal(status) && status !== 'prepared';
}

export function withQueueing(pattern: Pattern): Pattern {
  return {
    ...pattern,
    next(transaction, nowMs, pending): NextActions {
      const actions = pattern.next(transaction, nowMs, pending);
      return isHeldBack(transaction) ? heldBack(transaction, nowMs, actions) : actions;
    },
    dueMs(transaction, nowMs): number | undefined {
      if (!isHeldBack(transaction)) return pattern.dueMs(transaction, nowMs);
      const { record } = pattern.next(transaction, nowMs, NO_UNCOMMITTED_PROGRESS);
      return givesUp(record?.decision) ? nowMs : (deadlineOf(transaction, nowMs) ?? NEVER_MS);
    },
  };
}

function heldBack(transaction: Transaction, nowMs: number, { record }: NextActions): NextActions {
  // The result of a check-back can arrive after the submit.
  const hasResults = record !== undefined && record.results.length > 0;
  const undecided = hasResults ? { ...record, decision: undefined } : undefined;
  return {
    call: [],
    record: givesUp(record?.decision) ? record : undecided,
    waitUntilMs: deadlineOf(transaction, nowMs),
    waitingFor: () => {
      const planner = plannerOf(transaction);
      return planner === undefined
        ? `the concurrency key ${concurrencyKeyOf(transaction)}`
        : `its turn in the schedule ${planner}`;
    },
  };
}

function givesUp(decision: Decision | undefined): boolean {
  return decision?.to === 'aborting' || decision?.to === 'failed';
}

/** A message's timeout is only the time of its check-back. */
function deadlineOf({ definition, state }: Transaction, nowMs: number): number | undefined {
  const { timeoutMs, type } = definition;
  if (timeoutMs === undefined || type === 'msg' || state.status === 'aborting') return undefined;
  return state.createTimeMs + timeoutMs > nowMs ? state.createTimeMs + timeoutMs : undefined;
}
