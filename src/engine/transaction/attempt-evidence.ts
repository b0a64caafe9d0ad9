// What one recorded attempt proves. Missing evidence never counts as "nothing happened".

import type { Attempt, AttemptError } from './types.ts';

/**
 * The service rejected the request without running it. 408 and 499 only mean a timeout, and 409
 * and 425 can mean that it is running.
 */
const REJECTED =
  /^(?:http_4(?!08|09|25|99)\d\d|grpc_(?:invalid_argument|unimplemented|unauthenticated|permission_denied))$/;

/** Whether this attempt may have changed something. It says nothing of the row's other attempts. */
export function mayHaveTakenEffect({ outcome, error }: Attempt): boolean {
  if (outcome !== 'unknown') return outcome !== 'failure';
  // The text of an older record describes only the last hop, so it cannot rule out a redirect.
  if (error === undefined || error.delivery === 'indirect') return true;
  return error.delivery === 'sent' && !REJECTED.test(error.kind);
}

/** The error of a call that is not repeated, although an earlier attempt may have arrived. */
export const NOT_REPEATED: AttemptError = { kind: 'outcome_unknown', delivery: 'indirect' };
/** The error of a response that looks like a success, but cannot be used. */
export const BAD_ANSWER: AttemptError = { kind: 'bad_answer', delivery: 'sent' };

/** Older records have only this text to show a lost run, so it must not change. */
export const LOST_LEASE_DETAIL =
  'lost its lease: the worker crashed, blocked its thread, or could not reach the cluster';
/**
 * An attempt with this text is shown as `crashes_worker`. Its stored error kind is `lease_lost`,
 * which nodes of every release know.
 */
export const CRASHES_WORKER_DETAIL =
  'lost its lease again, although it ran apart from the other workflows that had lost theirs: it crashes or blocks its worker';

/** Copies the evidence that `from` has. Most attempts have none, and stay as they are. */
export function withEvidence<T extends object>(
  bare: T,
  from: Pick<Attempt, 'error' | 'receipt'>,
): T {
  const { error, receipt } = from;
  const withError = error === undefined ? bare : { error, ...bare };
  return receipt === undefined ? withError : { receipt, ...withError };
}

/** The response header in which a service lists the barrier calls that it has on record. */
export const RECEIPT_HEADER = 'assent-barrier';
export const EMPTY_RECEIPT = 'none';
/** The action has committed a message's local transaction, and made no barrier call of its own. */
export const MESSAGE_RECEIPT = '00';
const RECEIPT = /^(?:none|\d\d(?:\.\d\d){0,15})$/;

/** Undefined unless the value is a valid receipt, such as `01.02`. */
export function receiptIn(value: unknown): string | undefined {
  return typeof value === 'string' && RECEIPT.test(value) ? value : undefined;
}

/** What a call tells a barrier, as parameters whose values need no escaping. */
export type BarrierHints = Readonly<Record<string, string>>;
