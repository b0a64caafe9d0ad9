// Decides which calls with an idempotency key may start, and what must be on record first
// (patterns/keyed-steps.ts).

import {
  type ClockReadings,
  isLookup,
  isResolving,
  leaseMsOf,
  mayBeForgotten,
  notRepeatedText,
  UNTIL_RESOLVED_MS,
} from '../patterns/index.ts';
import type { BranchCall } from '../targets/index.ts';
import {
  type BranchResult,
  KEY_PLACEHOLDER,
  type KeyChanges,
  LOOKUP_SETTLE_MS,
  placeholdersIn,
  SENDER,
  type Transaction,
} from '../transaction/index.ts';
import { emptyUrlResult, progressOf, type StartedCall } from './branch-call.ts';
import type { SchedulerDeps } from './ports.ts';
import type { LeaderCommand, Run } from './run.ts';

export type AdvanceCommand = Extract<LeaderCommand, { readonly kind: 'advance' }>;

export function clockReadingsOf(deps: SchedulerDeps, term: number, nowMs: number): ClockReadings {
  const { behindMs = 0, aheadUntilMs = 0 } = deps.clockEvidence?.() ?? {};
  return {
    term,
    nowMs,
    wallMs: Math.max(deps.clock.wallMs(), nowMs + behindMs),
    aheadUntilMs: Math.max(aheadUntilMs, deps.recordedAheadUntilMs?.() ?? 0),
  };
}

type Verdict = 'call' | 'announce' | 'unsent' | 'stuck';

/** The row has no call in progress, and no held result. */
export function verdictOf(transaction: Transaction, row: number, at: ClockReadings): Verdict {
  const { key } = progressOf(transaction, row);
  if (key === undefined) return 'call';
  const isOnlyToUndo = isResolving(transaction, row);
  const hasExpired = mayBeForgotten(key, at, key.sender === at.term);
  // Any call of this leader would have left a result, and that changes the sender.
  if (key.sender === at.term && (isOnlyToUndo || hasExpired)) return 'unsent';
  if (isLookup(transaction, row)) return 'call';
  const isRestored = key.sender === SENDER.oldCluster;
  if (hasExpired || (isOnlyToUndo && isRestored)) return 'stuck';
  return key.sinceMs === undefined || isRestored ? 'announce' : 'call';
}

/** `callsMax` bounds the announcements, since a change of leader puts each of them in doubt. */
export function gateKeyedCalls(
  run: Run,
  rows: readonly number[],
  at: ClockReadings,
  callsMax: number,
): KeyChanges & { readonly call: readonly number[] } {
  const verdicts = rows.map((row) => verdictOf(run.transaction, row, at));
  const rowsWith = (verdict: Verdict): number[] =>
    rows.filter((_, one) => verdicts[one] === verdict);
  const command = run.outstanding?.command;
  const withdrawn = (command?.kind === 'advance' && command.keys?.unsent) || [];
  const call = rowsWith('call').filter((row) => !withdrawn.includes(row));
  const capacity = Math.max(call.length > 0 ? 0 : 1, callsMax - call.length - run.inflight.size);
  return { call, announced: rowsWith('announce').slice(0, capacity), unsent: rowsWith('unsent') };
}

/**
 * Adds the rows whose results are marked as unsent. Only this node's own results have that mark.
 */
export function withKeyChanges(command: AdvanceCommand, changes?: KeyChanges): AdvanceCommand {
  if (changes === undefined) return command;
  const { announced } = changes;
  const unsent = changes.unsent.concat(
    command.results.flatMap(({ row, isUnsent }) => (isUnsent ? [row] : [])),
  );
  return announced.length + unsent.length === 0
    ? command
    : { ...command, keys: { announced, unsent } };
}

/**
 * Returns the result of an attempt that is not made, so that the transaction shows as stuck with
 * the reason (keyed-steps.ts IK4).
 */
export function notRepeatedResult(
  transaction: Transaction,
  row: number,
  at: ClockReadings,
): BranchResult {
  return {
    ...emptyUrlResult(transaction, row, at),
    atMs: Math.round(at.nowMs),
    repairSeq: transaction.state.repairs?.at(-1)?.seq ?? 0,
    outcome: 'unknown',
    detail: notRepeatedText(transaction, row),
    retryAtMs: Math.round(at.nowMs) + UNTIL_RESOLVED_MS,
  };
}

export function keyedResult(
  transaction: Transaction,
  request: BranchCall,
  call: StartedCall,
  result: BranchResult,
): BranchResult {
  if (request.plainMethod === 'GET') return withSettleTime(transaction, call, result);
  return call.mayBeSent ? result : { ...result, isUnsent: true };
}

/** An action that is still in flight is not found either, so a 404 counts only after a while. */
function withSettleTime(
  transaction: Transaction,
  call: StartedCall,
  result: BranchResult,
): BranchResult {
  const { key } = progressOf(transaction, result.row);
  if (result.outcome !== 'failure' || key?.closedMs === undefined) return result;
  // Nor is an action found under a key that the provider has forgotten (keyed-steps.ts IK4).
  const isByKey = placeholdersIn(key.call.lookup?.url ?? '').includes(KEY_PLACEHOLDER);
  if (isByKey && call.mayBeForgotten === true) {
    const detail = notRepeatedText(transaction, result.row);
    return { ...result, outcome: 'unknown', detail, retryAtMs: result.atMs + UNTIL_RESOLVED_MS };
  }
  // A step of cluster time shortens no wait, nor the lease under which a run may still call.
  const leaseMs = transaction.state.lease === undefined ? 0 : leaseMsOf(transaction.definition);
  const closedMs = Math.max(key.closedMs, (call.steadySinceMs ?? -leaseMs) + leaseMs);
  const settledMs = closedMs + (key.call.lookup?.settleMs ?? LOOKUP_SETTLE_MS);
  if (result.atMs >= settledMs) return result;
  const detail = 'the lookup has not found the action, which may still be on its way';
  return { ...result, outcome: 'ongoing', detail, retryAtMs: settledMs };
}
