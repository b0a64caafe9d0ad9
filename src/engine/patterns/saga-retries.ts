// `retry_limit`: how often a saga's actions may end without a result before the saga is rolled
// back.
//
// Unknown errors and ongoing (425) responses both count, over all actions, and a limit of L allows
// L + 1 calls (docs/internals/protocol.md §5.7). The count comes from the recorded branch rows
// (docs/reference/glossary.md), so it survives a crash or a change of leader. The first retry is immediate.
// Later ones have a short exponential backoff, where dtm has none (docs/internals/protocol.md §12.17).
// Compensations are not counted, and keep their usual backoff.

import { lastAttempt, type Transaction } from '../transaction/index.ts';
import { isFollowed } from './payments.ts';
import { ignoresLimits } from './saga-pivot.ts';
import { isActionRow, type SagaView } from './saga-view.ts';

/** The delay of a transaction's second quick retry. It doubles for each further one. */
const QUICK_RETRY_DELAY_MS = 50;

export function hasRetryLimit(transaction: Transaction): boolean {
  return transaction.definition.options.retryLimit > 0 && !ignoresLimits(transaction);
}

/** The recorded action calls without a result, plus the `retry_count` that the client sent. */
export function endedWithoutResult(transaction: Transaction): number {
  let count = Math.max(0, transaction.definition.options.retryCount);
  for (const [row, progress] of transaction.state.branches.entries()) {
    if (isActionRow(row)) count += progress.ongoingCount + progress.unknownCount;
  }
  return count;
}

/**
 * Returns a function that gives a row's earliest retry time (undefined: at once). The backoff
 * depends on the count over all rows.
 */
export function notBeforeOf(transaction: Transaction): (row: number) => number | undefined {
  const { branches } = transaction.state;
  if (!hasRetryLimit(transaction)) return (row) => branches[row]?.retryAtMs;
  const doublings = endedWithoutResult(transaction) - 2;
  const delayMs = doublings < 0 ? 0 : QUICK_RETRY_DELAY_MS * 2 ** Math.min(doublings, 20);
  return (row) => {
    const progress = branches[row];
    if (progress?.retryAtMs === undefined || !isActionRow(row) || isFollowed(progress))
      return progress?.retryAtMs;
    const last = lastAttempt(progress);
    // A retried call has a `status` only if the service sent Retry-After, whose time is then kept.
    return last === undefined || last.status !== undefined || last.parkedFor !== undefined
      ? progress.retryAtMs
      : Math.min(progress.retryAtMs, last.atMs + last.durationMs + delayMs);
  };
}

/**
 * Counts the uncommitted results too. Returns how much to add to the stored retry
 * count, and whether the limit is exceeded.
 */
export function retriesOf(view: SagaView): {
  readonly retries: number;
  readonly exceeded: boolean;
} {
  const { definition, state } = view.transaction;
  if (!hasRetryLimit(view.transaction)) return { retries: 0, exceeded: false };
  let count = endedWithoutResult(view.transaction);
  for (const { row, outcome, provider } of view.uncommittedResults) {
    // A pending payment uses up no retries (payments.ts). Whether a provider's `ongoing` means such
    // a payment is known only once the result is recorded.
    const isOngoing = outcome === 'ongoing' && provider === undefined;
    if (isFollowed(state.branches[row])) continue;
    if (isActionRow(row) && (isOngoing || outcome === 'unknown')) count += 1;
  }
  const limit = definition.options.retryLimit;
  return {
    retries: Math.max(0, Math.min(count, limit) - state.retryCount),
    exceeded: count > limit,
  };
}
