// Fires the due timers of a typed workflow, in time order with its signals. A timer is a
// sleep, the timeout of a wait for a signal, or the end of a child workflow.
//
// Invariants
//   TM1. A wait times out only if no signal has arrived, so an accepted signal is never lost to it.
//   TM2. Timers and signals reach the workflow function in the order of their times, so a race has
//        the same winner whether or not the worker was down. A timer waits here for the signals
//        before it, and the worker holds back those that came after it (`lateSignals` in
//        patterns/typed-workflows/journal.ts).

import { openTimers, pendingSignals } from '../../patterns/index.ts';
import type { WorkflowDraft } from './draft.ts';

/**
 * Returns whether any timer has fired. `isCaughtUp`: the worker has seen all recorded results, and
 * has consumed the signals that its function waits for. The results added here are not checked
 * against the row limit (`rowsMax`), because each belongs to a timer that was.
 */
export function fireTimers(draft: WorkflowDraft, isCaughtUp: boolean): boolean {
  if (draft.state.status !== 'prepared') return false;
  const { transaction } = draft;
  let signalMs: number | undefined;
  let hasFired = false;
  for (const { row, op, endMs } of openTimers(transaction)) {
    if (endMs === undefined || endMs > draft.at.timeMs) break;
    signalMs ??= pendingSignals(transaction)[0]?.atMs ?? Number.POSITIVE_INFINITY;
    // Stops at a timer that an unconsumed signal precedes (TM2): after any new result, the function
    // may begin to wait for a signal that it has ignored so far.
    if (signalMs < endMs && (hasFired || !isCaughtUp)) break;
    const report = draft.progressOf(row)?.details?.report;
    draft.end(row, report?.status ?? (op === 'sleep' ? 'succeed' : 'failed'), report?.payload);
    hasFired = true;
  }
  return hasFired;
}
