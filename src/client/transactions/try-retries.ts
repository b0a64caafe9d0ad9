// Retries a try while its outcome is unknown, but only if a retry cannot repeat an effect.
//
// Source: docs/internals/protocol.md §10.9.

import { deniesSuccess } from '../../shared/responses/receipts.ts';
import { type BranchCall, UnsentCallError } from '../branches/branch-caller.ts';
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

const NOT_RETRIED =
  'The try is not retried, because its route has sent this client no receipt, so the service may execute every attempt. If the service has a barrier, declare that with `barrier: true`';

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

function notRetried(error: BranchError | OngoingError): Error {
  const message = error.message === '' ? NOT_RETRIED : `${error.message}. ${NOT_RETRIED}`;
  return new (error instanceof OngoingError ? OngoingError : BranchError)(message, error.cause);
}

export async function retryTry<T>(
  { clock, random }: Context,
  { untilMs, signal, hasBarrier }: TryRetries,
  attempt: (listener: Pick<BranchCall, 'onVerdict'>) => Promise<T>,
): Promise<T> {
  // Only the handlers of Assent's SDKs send a verdict.
  let hasHandler = false;
  const onVerdict = (verdict: string | undefined): void => {
    hasHandler ||= deniesSuccess(verdict);
  };
  const isSafeAfter = (error: Error): boolean =>
    error instanceof UnsentCallError || hasHandler || hasBarrier();
  for (let backoffMs = BACKOFF_MS_MIN; ; backoffMs = Math.min(2 * backoffMs, BACKOFF_MS_MAX)) {
    const pauseMs = (backoffMs * (1 + random())) / 2;
    try {
      return await attempt({ onVerdict });
    } catch (error) {
      if (!(error instanceof BranchError || error instanceof OngoingError)) throw error;
      if (!isSafeAfter(error)) throw notRetried(error);
      if (clock.nowMs() + pauseMs >= untilMs) throw error;
    }
    await pause(clock, pauseMs, signal);
  }
}
