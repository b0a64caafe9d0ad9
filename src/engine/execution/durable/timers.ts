// Ends the timers of a durable workflow and the steps of its children, in turn with its signals.
//
// Invariants
//   TM1. A wait times out only if no signal has arrived, so an accepted signal is never lost to it.
//   TM2. Timers and signals reach the function in the order of their times, so a race has the same
//        winner whether or not the program was down. A timer waits here for the signals before it,
//        and the run holds back those that came after one (`lateSignals`).

import { openTimers, pendingSignals } from '../../patterns/index.ts';
import type { WorkflowDraft } from './draft.ts';

/**
 * Returns whether any has ended. `isCaughtUp`: the run has seen the whole journal, and has taken the
 * signals that its function waits for. The results are not bounded by `rowsMax`: each has a timer
 * that was.
 */
export function fireTimers(draft: WorkflowDraft, isCaughtUp: boolean): boolean {
  if (draft.state.status !== 'prepared') return false;
  const { transaction } = draft;
  let signalMs: number | undefined;
  let hasFired = false;
  for (const { row, op, endMs } of openTimers(transaction)) {
    if (endMs === undefined || endMs > draft.at.timeMs) break;
    signalMs ??= pendingSignals(transaction)[0]?.atMs ?? Number.POSITIVE_INFINITY;
    // After any news, the function may begin to wait for a signal that it has ignored so far.
    if (signalMs < endMs && (hasFired || !isCaughtUp)) break;
    const report = draft.progressOf(row)?.details?.report;
    draft.end(row, report?.status ?? (op === 'sleep' ? 'succeed' : 'failed'), report?.payload);
    hasFired = true;
  }
  return hasFired;
}
