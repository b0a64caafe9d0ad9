// Retries a try that is declared safe to retry, while its outcome is unknown.
//
// Source: docs/internals/protocol.md §10.9.

import { NO_RECEIPT_ATTEMPTS_MAX } from '../../shared/responses/receipts.ts';
import { UnprovenSuccessError } from '../branches/branch-caller.ts';
import type { Context } from '../context.ts';
import { pause } from '../core/clock.ts';
import { BranchError, OngoingError } from '../core/errors.ts';
import type { TransactionOptions } from './transaction.ts';

/** The default of a cluster, and of dtm. */
const TIMEOUT_SECONDS = 35;
/** Left for the submit. */
const MARGIN_FRACTION = 0.1;
const BACKOFF_MS_MIN = 100;
const BACKOFF_MS_MAX = 2_000;

/** For how long after the prepare a retry may begin. */
export function retryPeriodMs({ timeoutToFailSeconds = 0 }: TransactionOptions): number {
  return (timeoutToFailSeconds || TIMEOUT_SECONDS) * 1_000 * (1 - MARGIN_FRACTION);
}

export async function retryTry<T>(
  { clock, random, rules }: Context,
  { untilMs, signal }: { readonly untilMs: number; readonly signal: AbortSignal | undefined },
  attempt: () => Promise<T>,
): Promise<T> {
  let unprovenCount = 0;
  for (let backoffMs = BACKOFF_MS_MIN; ; backoffMs = Math.min(2 * backoffMs, BACKOFF_MS_MAX)) {
    const pauseMs = (backoffMs * (1 + random())) / 2;
    try {
      return await attempt();
    } catch (error) {
      // A service without a barrier has executed each of these.
      if (error instanceof UnprovenSuccessError && rules.defaults !== undefined) unprovenCount += 1;
      if (unprovenCount === NO_RECEIPT_ATTEMPTS_MAX) throw error;
      const isUnknown = error instanceof BranchError || error instanceof OngoingError;
      if (!isUnknown || clock.nowMs() + pauseMs >= untilMs) throw error;
    }
    await pause(clock, pauseMs, signal);
  }
}
