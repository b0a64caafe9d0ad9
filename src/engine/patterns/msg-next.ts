// What a two-phase message does next (docs/internals/protocol.md §5.8; invariants in msg.ts).
//
// Its first branch row (`CALLBACK_ROW`) is the check-back, which asks the sender whether it has
// committed. Each later row is one action. Actions are called in order, with at most one
// uncommitted success before them, or all at once with `concurrent`.

import {
  actionFailedReason,
  type BranchResult,
  type BranchStatus,
  type Decision,
  FAIL_MESSAGE_LOST,
  preparedStartOf,
  type Transaction,
} from '../transaction/index.ts';
import {
  CALLBACK_ROW,
  earliest,
  proposalDeadlineMs,
  recordedResults,
  uncommittedResultsOf,
} from './attempts.ts';
import { deliverAtMs } from './msg-input.ts';

import type { NextActions, UncommittedProgress } from './types.ts';

interface MsgView {
  readonly transaction: Transaction;
  readonly pending: UncommittedProgress;
  /**
   * The results that the leader has in memory and the log lacks, for unfinished rows.
   * Sorted by row.
   */
  readonly uncommittedResults: readonly BranchResult[];
}

export function nextMsg(
  transaction: Transaction,
  nowMs: number,
  pending: UncommittedProgress,
): NextActions {
  const view = {
    transaction,
    pending,
    uncommittedResults: uncommittedResultsOf(transaction, pending),
  };
  switch (transaction.state.status) {
    case 'prepared':
      return nextPrepared(view, nowMs);
    case 'submitted':
      return nextSubmitted(view, nowMs);
    case 'aborting':
    case 'succeed':
    case 'failed':
      // Late results are recorded, as after a forced stop (docs/internals/protocol.md §12.25).
      return {
        call: [],
        record: view.uncommittedResults.length === 0 ? undefined : recordOf(view, undefined),
        waitUntilMs: undefined,
        waitingFor: () => 'nothing: it is finished',
      };
  }
}

/**
 * When the check-back is due, unless the client decides first: after the timeout, and then at its
 * retry time.
 */
export function checkBackAtMs({ definition, state }: Transaction): number {
  const { timeoutMs, gid } = definition;
  if (timeoutMs === undefined) throw new Error(`${gid} has no timeout`);
  const retryAtMs = state.branches[CALLBACK_ROW]?.retryAtMs;
  // A request for the workflow that this message starts can bring the check-back forward.
  if (retryAtMs !== undefined && preparedStartOf(definition) !== undefined) return retryAtMs;
  return Math.max(state.createTimeMs + timeoutMs, retryAtMs ?? 0);
}

/**
 * The check-back's result decides. Without a check-back URL, the sender's local transaction counts
 * as committed (docs/internals/protocol.md §5.8).
 */
function nextPrepared(view: MsgView, nowMs: number): NextActions {
  const { transaction, pending } = view;
  const checkBack = effectiveStatus(view, CALLBACK_ROW);
  if (checkBack === 'succeed') return decide(view, { to: 'submitted' });
  if (checkBack === 'failed') return decide(view, { to: 'failed', reason: checkBackReason(view) });
  if (view.uncommittedResults.length > 0)
    return waiting('the commit of results', recordOf(view, undefined));
  if (pending.inflight.has(CALLBACK_ROW)) return waiting('the response of query_prepared');
  const atMs = checkBackAtMs(transaction);
  if (nowMs < atMs) {
    return { ...waiting('its submit or abort'), waitUntilMs: atMs };
  }
  return { ...waiting('the response of query_prepared'), call: [CALLBACK_ROW] };
}

function nextSubmitted(view: MsgView, nowMs: number): NextActions {
  const { transaction, pending } = view;
  const proposeMs =
    view.uncommittedResults.length === 0
      ? undefined
      : proposalDeadlineMs(view.uncommittedResults, pending);
  const deliverMs = deliverAtMs(transaction);
  if (deliverMs !== undefined && nowMs < deliverMs) {
    const record = isDue(proposeMs, nowMs) ? recordOf(view, undefined) : undefined;
    const waitUntilMs = earliest([deliverMs, record === undefined ? proposeMs : undefined]);
    return { call: [], record, waitUntilMs, waitingFor: () => 'the time of its delivery' };
  }
  const { open, blocked } = openRows(view);
  if (open.length === 0) return decide(view, { to: 'succeed' });
  const call: number[] = [];
  const times: (number | undefined)[] = [];
  for (const row of blocked ? [] : open) {
    if (pending.inflight.has(row) || pending.uncommittedResults.has(row)) continue;
    const retryAtMs = transaction.state.branches[row]?.retryAtMs;
    if (retryAtMs === undefined || retryAtMs <= nowMs) call.push(row);
    else times.push(retryAtMs);
  }
  let record: NextActions['record'];
  if (view.uncommittedResults.length > 0 && (blocked || isDue(proposeMs, nowMs))) {
    record = recordOf(view, undefined);
  } else {
    times.push(proposeMs);
  }
  const waitingFor = () => describeWait(view, open, call);
  return { call, record, waitUntilMs: earliest(times), waitingFor };
}

/**
 * The unfinished rows to call next. If the client set `concurrent`, these are all of them.
 * Otherwise it is the first. If that has no URL, it needs no call, and the rows after it follow up
 * to the first one that has a URL. `blocked`: they wait until the successes before them are
 * committed.
 */
function openRows(view: MsgView): { readonly open: readonly number[]; readonly blocked: boolean } {
  const { transaction, pending } = view;
  const { definition, state } = transaction;
  const open: number[] = [];
  let uncommitted = 0;
  for (let row = CALLBACK_ROW + 1; row < state.branches.length; row += 1) {
    if (effectiveStatus(view, row) !== 'succeed') {
      const together = definition.concurrent || definition.branches[row]?.url === '';
      if (together || open.length === 0) open.push(row);
      if (!together) break;
    } else if (state.branches[row]?.status !== 'succeed' && definition.branches[row]?.url !== '') {
      uncommitted += 1;
    }
  }
  const uncommittedMax = pending.commitEachResult ? 0 : 1;
  return { open, blocked: !definition.concurrent && uncommitted > uncommittedMax };
}

/** A row's status once the uncommitted results are recorded. Only the check-back can fail. */
function effectiveStatus({ transaction, pending }: MsgView, row: number): BranchStatus {
  const committed = transaction.state.branches[row]?.status ?? 'prepared';
  if (committed !== 'prepared') return committed;
  const outcome = pending.uncommittedResults.get(row)?.outcome;
  if (outcome === 'success') return 'succeed';
  return outcome === 'failure' && row === CALLBACK_ROW ? 'failed' : committed;
}

function checkBackReason({ transaction, pending }: MsgView): string {
  const progress = transaction.state.branches[CALLBACK_ROW];
  const recorded = progress?.lastAttempts.at(-1) ?? progress?.firstAttempts.at(-1);
  const attempt = pending.uncommittedResults.get(CALLBACK_ROW) ?? recorded;
  return attempt?.outcome === 'failure'
    ? actionFailedReason(transaction.definition.queryPrepared, attempt.detail)
    : FAIL_MESSAGE_LOST;
}

function isDue(timeMs: number | undefined, nowMs: number): boolean {
  return timeMs !== undefined && timeMs <= nowMs;
}

function recordOf({ uncommittedResults }: MsgView, decision: Decision | undefined) {
  return { results: recordedResults(uncommittedResults), decision, retries: 0 };
}

function decide(view: MsgView, decision: Decision): NextActions {
  return waiting(`the commit of its decision: ${decision.to}`, recordOf(view, decision));
}

function waiting(waitingFor: string, record?: NextActions['record']): NextActions {
  return { call: [], record, waitUntilMs: undefined, waitingFor: () => waitingFor };
}

function describeWait(view: MsgView, open: readonly number[], call: readonly number[]): string {
  // By the time this is evaluated, those in `call` may be in flight.
  const called = new Set([...call, ...view.pending.inflight]);
  const running = open.filter((row) => called.has(row));
  const rows = running.length > 0 ? running : open;
  const first = rows[0] ?? CALLBACK_ROW;
  const branchId = view.transaction.definition.branches[first]?.branchId ?? '';
  const named =
    rows.length > 1 ? `action ${branchId} and ${rows.length - 1} more` : `action ${branchId}`;
  if (running.length > 0) return `the response of ${named}`;
  return view.uncommittedResults.length > 0
    ? 'the commit of results'
    : `the next attempt of ${named}`;
}
