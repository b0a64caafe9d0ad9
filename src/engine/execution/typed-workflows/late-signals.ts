// A wait that times out after an uncommitted pivot is no refusal, because the signal may still say
// what has become of the payout. Go and Python report such a timeout as an error.
//
// Invariants
//   PV10. If the function does not handle that timeout, the workflow is stuck instead of failed.
//   PV11. A late signal then replaces the timeout, unless the function has begun a step since.
//   PV12. While it is open whether the function handles the timeout, the signal's sender must retry.

import {
  allPivots,
  isRunning,
  isStep,
  isTimer,
  isWorkerFailing,
  leaseHolder,
  pivotsOf,
  timerEndMs,
} from '../../patterns/index.ts';
import type { OperationResult, WorkflowEvent } from '../../transaction/index.ts';
import { type Loader, pivotsAbove, runningAncestorsOf, withinFamily } from './ancestors.ts';
import type { WorkflowDraft } from './draft.ts';
import type { EndingContext } from './endings.ts';
import { isClosed, repeatableNameOf } from './signal-slots.ts';

/** docs/workflow-protocol.md, "All-or-nothing workflows", gives this text to every SDK. */
const TIMED_OUT = /^failed: .*?the wait for the signal (\S+) has timed out/s;

const UNDECIDED: OperationResult = {
  kind: 'error',
  code: 'OVERLOADED',
  message:
    'the wait for this signal has timed out after a pivot, and the signal still counts unless the workflow handles that timeout. Send it again; nothing was changed',
};

/** The row of the last wait for the signal, or -1. */
function lastWaitOf({ rows }: WorkflowDraft, signal: string): number {
  return rows.findLastIndex(
    ({ op, branchId }) => op === 'wait' && (repeatableNameOf(branchId) ?? branchId) === signal,
  );
}

/** The row of the wait's result, or -1 if it has none, or if a step or a timer has followed it. */
function lastingTimeoutRow(draft: WorkflowDraft, wait: number): number {
  const row = draft.find(draft.rows[wait]?.branchId ?? '', 'result');
  const isFollowed = draft.rows.slice(row).some(({ op }) => isStep(op) || isTimer(op));
  return draft.progressOf(wait)?.status !== 'failed' || isFollowed ? -1 : row;
}

/** Whether a pivot of the family is in doubt, or has succeeded and is not committed. */
function isAfterPivot(table: Loader, { transaction }: WorkflowDraft): boolean {
  const ancestors = withinFamily(transaction, runningAncestorsOf(table, transaction));
  const pivots = allPivots([pivotsOf(transaction.state), pivotsAbove(transaction, ancestors)]);
  return pivots.hasUncommitted || pivots.isInDoubt;
}

/** Replaces a `fail`, and what follows it, by an `error` (PV10). */
export function withUnhandledTimeoutAsError(
  { table }: EndingContext,
  draft: WorkflowDraft,
  events: readonly WorkflowEvent[],
): readonly WorkflowEvent[] {
  const at = events.findIndex(({ type }) => type === 'fail');
  const event = events[at];
  const signal = event?.type === 'fail' ? TIMED_OUT.exec(event.reason)?.[1] : undefined;
  const wait = signal === undefined ? -1 : lastWaitOf(draft, signal);
  if (!isRunning(draft.state) || lastingTimeoutRow(draft, wait) < 0) return events;
  const earlier = events.slice(0, at);
  if (!isAfterPivot(table, draft)) return events;
  draft.addDetails(wait, { isTimeoutUnhandled: true });
  const detail = `the wait for the signal ${signal} has timed out after a pivot, and the function does not handle that. Send the signal, deploy code that handles the timeout, or run "assent txn abort --now"`;
  return [...earlier, { type: 'error', detail }];
}

/** Opens the wait for this signal again if PV11 applies. Returns the response if PV12 does. */
export function admitLateSignal(
  table: Loader,
  draft: WorkflowDraft,
  name: string,
): OperationResult | undefined {
  const wait = lastWaitOf(draft, repeatableNameOf(name) ?? name);
  const progress = draft.progressOf(wait);
  const slot = draft.rows[wait]?.branchId ?? '';
  if (progress === undefined || !isRunning(draft.state) || isClosed(draft, slot)) return undefined;
  if (draft.hasSignal(slot) || (timerEndMs(progress) ?? Number.POSITIVE_INFINITY) > draft.at.timeMs)
    return undefined;
  const result = lastingTimeoutRow(draft, wait);
  const isRunUnderWay = leaseHolder(draft.transaction) !== undefined;
  if (result >= 0 && progress.details?.isTimeoutUnhandled === true) {
    if (isRunUnderWay) return UNDECIDED;
    draft.withdraw(result);
    draft.change(wait, { status: 'prepared', finishTimeMs: undefined, intervalMs: 0 });
    draft.addDetails(wait, { isTimeoutUnhandled: undefined });
    draft.planCallback(draft.at.timeMs);
    return undefined;
  }
  const isUnseen =
    progress.status === 'prepared' ||
    (result >= 0 && (isRunUnderWay || isWorkerFailing(draft.transaction)));
  return isUnseen && isAfterPivot(table, draft) ? UNDECIDED : undefined;
}
