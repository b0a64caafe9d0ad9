// Retries a try while its outcome is unknown.
//
// Source: docs/internals/protocol.md §10.9.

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

interface TryRetries {
  readonly untilMs: number;
  readonly signal: AbortSignal | undefined;
  /** Whether the service is declared or known to have a barrier. */
  readonly hasBarrier: () => boolean;
}

export async function retryTry<T>(
  { clock, random }: Context,
  { untilMs, signal, hasBarrier }: TryRetries,
  attempt: () => Promise<T>,
): Promise<T> {
  for (let backoffMs = BACKOFF_MS_MIN; ; backoffMs = Math.min(2 * backoffMs, BACKOFF_MS_MAX)) {
    const pauseMs = (backoffMs * (1 + random())) / 2;
    try {
      return await attempt();
    } catch (error) {
      // A service without a barrier would execute every retry.
      if (error instanceof UnprovenSuccessError && !hasBarrier()) throw error;
      const isUnknown = error instanceof BranchError || error instanceof OngoingError;
      if (!isUnknown || clock.nowMs() + pauseMs >= untilMs) throw error;
    }
    await pause(clock, pauseMs, signal);
  }
}
