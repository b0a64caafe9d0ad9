// Turns the end of a delivery into the outcome of a call, as a transport does with a response.

import type { CallOutcome } from '../targets/index.ts';
import type { Answer } from './types.ts';
import type { Delivery } from './worker.ts';

/**
 * After this outcome, the scheduler evaluates the transaction again at once, and counts no attempt.
 */
export const NOT_DELIVERED: CallOutcome = { kind: 'notSent', reason: 'lease' };

/**
 * The empty barrier receipt. A worker answers a check-back only from its barrier, so the answer
 * needs no further proof that a barrier has handled the call.
 */
const RECEIPT = 'none';

function isCheckBack({ reservation }: Delivery): boolean {
  return reservation.audience.kind === 'checkBack';
}

/** The outcome of a delivery that the committed state has made unnecessary. */
export function outcomeWhenOver(delivery: Delivery, nowMs: number): CallOutcome {
  // A check-back's success would submit its message, so only an answer may give that outcome.
  if (delivery.sent === undefined || isCheckBack(delivery)) return NOT_DELIVERED;
  return { kind: 'success', detail: '', durationMs: nowMs - delivery.sent.atMs };
}

export function outcomeOfTimeout(delivery: Delivery, nowMs: number): CallOutcome {
  if (delivery.sent === undefined || !isCheckBack(delivery)) return NOT_DELIVERED;
  const reason = `did not answer within ${delivery.request.timeoutMs} ms`;
  const durationMs = nowMs - delivery.sent.atMs;
  return {
    kind: 'unknown',
    reason,
    detail: reason,
    error: { kind: 'timeout', delivery: 'sent' },
    durationMs,
  };
}

/** Returns undefined if the item is a workflow that should be delivered again shortly. */
export function outcomeOfAnswer(
  delivery: Delivery,
  { outcome, detail, isUndelivered }: Answer,
  durationMs: number,
): CallOutcome | undefined {
  if (outcome === 'error') {
    const reason = 'threw in its worker';
    const error = { kind: 'exception', delivery: 'sent' } as const;
    return { kind: 'unknown', reason, detail: `${reason}: ${detail}`, error, durationMs };
  }
  if (!isCheckBack(delivery)) return undefined;
  if (isUndelivered === true) return NOT_DELIVERED;
  if (outcome === 'busy') return { kind: 'ongoing', detail, durationMs };
  return outcome === 'committed'
    ? { kind: 'success', detail, durationMs, receipt: RECEIPT }
    : { kind: 'failure', detail: detail || 'not committed', durationMs, receipt: RECEIPT };
}
