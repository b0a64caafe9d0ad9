// Payments that a provider accepts, and decides later (docs/reference/payments.md). A call with
// `follow` whose response is `ongoing` and names its payment is *pending at the provider*. Its result
// comes from a lookup, or from a webhook (execution/payments).
//
// Invariants
//   PF1. Once the provider has named the payment, its call is never sent again. So the lifetime of
//        the idempotency key no longer matters, and no worker has anything to do for the step.
//   PF2. A pending payment is in doubt, so a rollback waits for its result (keyed-steps.ts).
//   PF3. A pending payment is no error, and uses up no attempts, until it is overdue.
//   PF4. A compensation that its provider has rejected stays open, and is not sent under a new key
//        unless an operator asks for that. The provider may still retry it by itself. The same holds
//        for a saga's action after its pivot.
//   PF7. An operator who resolves a pending or rejected payment must state its outcome. The last word
//        of the provider was not a success, so a success is never assumed (repairs/keyed.ts).

import {
  type BranchProgress,
  type Follow,
  isProviderName,
  isReadableJson,
  jsonValuesAt,
  lastAttempt,
  type Payment,
  parseKeepingDigits,
} from '../transaction/index.ts';

const DAY_MS = 86_400_000;
const OVERDUE_MS = 7 * DAY_MS;
const LOOKUP_MS_MIN = 5_000;
const LOOKUP_MS_MAX = 3_600_000;
const LOOKUP_REPEAT_MS_MAX = 60_000;
const LOOKUP_DELAY_PER_AGE = 3;
const JITTER = 0.2;
/** Lookups that are this far off are due on a whole second, so that the leader makes them together. */
const ALIGNED = { delayMsMin: 60_000, stepMs: 1_000 };
const IDS_MAX = 16;

/** Whether the row is open, and the provider has named its payment (PF1). */
export function isFollowed(progress: BranchProgress | undefined): boolean {
  return progress?.key?.payment !== undefined && progress.status === 'prepared';
}

/** Whether the provider has yet to decide. */
export function isPendingAtProvider(progress: BranchProgress | undefined): boolean {
  const isDecided = progress?.key?.payment?.rejection ?? progress?.details?.resolution;
  return isFollowed(progress) && isDecided === undefined;
}

/** Whether the row follows its payment, and nothing is wrong with that (PF3). */
export function isFollowedQuietly(progress: BranchProgress): boolean {
  if (!isFollowed(progress) || progress.key?.payment?.rejection !== undefined) return false;
  return progress.details?.resolution !== undefined || lastAttempt(progress)?.outcome !== 'unknown';
}

/** Undefined: the response does not name its payment. */
export function paymentIdsIn({ id }: Follow, response: string): readonly string[] | undefined {
  const texts = isReadableJson(response) ? jsonValuesAt(response, id) : [];
  const ids = texts.map((text = 'null') => parseKeepingDigits(text));
  return ids.length > 0 && ids.length <= IDS_MAX && ids.every(isProviderName) ? ids : undefined;
}

export function overdueMsOf(follow: Follow | undefined, { sinceMs }: Payment): number {
  return sinceMs + (follow?.overdueMs ?? OVERDUE_MS);
}

/**
 * Whether the last lookup has failed, and the one before it has not. Only that lookup is repeated
 * early: a single error then keeps no payment stuck for an hour, and an outage costs the provider
 * one more request for each payment. A provider that limits the rate gets none.
 */
export function isFirstFailedLookup(progress: BranchProgress): boolean {
  const [before, last] = [...progress.firstAttempts, ...progress.lastAttempts].slice(-2);
  if (!isPendingAtProvider(progress) || last?.outcome !== 'unknown') return false;
  // A row may not have kept the attempt before its last.
  const wasPending = before?.outcome === 'ongoing' && before.attempt === last.attempt - 1;
  const kind = last.error?.kind;
  return wasPending && kind !== 'http_429' && kind !== 'payment_overdue';
}

/**
 * When the cluster next attends to the payment. The delay of a lookup grows with the payment's age,
 * so that its first hour has about six. The jitter keeps payments that began together from staying together.
 */
export function nextFollowUpMs(
  follow: Follow | undefined,
  payment: Payment,
  nowMs: number,
  isRepeat = false,
): number {
  const overdueMs = overdueMsOf(follow, payment);
  if (follow?.url === undefined && payment.rejection === undefined)
    return nowMs < overdueMs ? overdueMs : nowMs + DAY_MS;
  const growingMs = LOOKUP_DELAY_PER_AGE * (nowMs - payment.sinceMs);
  const delayMsMax = isRepeat ? LOOKUP_REPEAT_MS_MAX : LOOKUP_MS_MAX;
  const delayMs = Math.min(Math.max(growingMs, LOOKUP_MS_MIN), delayMsMax);
  const atMs = nowMs + Math.round(delayMs * (1 - JITTER * fractionOf(`${nowMs}${payment.ids[0]}`)));
  return delayMs < ALIGNED.delayMsMin ? atMs : atMs - (atMs % ALIGNED.stepMs);
}

/** A hash in [0, 1), because a command has no randomness. */
function fractionOf(text: string): number {
  let hash = 0;
  for (let at = 0; at < text.length; at += 1)
    hash = Math.imul(hash ^ text.charCodeAt(at), 0x9e3779b1);
  return (hash >>> 0) / 2 ** 32;
}
