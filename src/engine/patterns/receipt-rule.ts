// Which calls require a receipt, as proof that a handler has responded (docs/internals/protocol.md §10.7).
// An error envelope or a login page can have any status and body, but has no receipt.
//
// Invariants
//   NR1. Under the defaults of 1.0, a call is parked at its third success without a receipt. Only
//        an operator sends it again, because a service without a barrier executes every attempt.

import {
  type Attempt,
  type BranchProgress,
  defaultsOf,
  isKeySent,
  isListedUrl,
  lastAttempt,
  NO_RECEIPT_ATTEMPTS_MAX,
  NO_RECEIPT_KIND,
  stepOptionsOf,
  type Transaction,
} from '../transaction/index.ts';

/** Ten years, which in practice only an operator ends. */
const PARKED_MS = 3_650 * 86_400_000;

export function requiresReceipt(transaction: Transaction, row: number): boolean {
  const { definition, state } = transaction;
  const progress = state.branches[row];
  const isToProvider = isKeySent(progress?.key);
  if (isToProvider) return false;
  const step = stepOptionsOf(definition, row);
  const ofStep = progress?.details?.requiresReceipt ?? step?.requiresReceipt;
  if (ofStep !== undefined) return ofStep;
  const { extensions } = definition.options;
  if (extensions?.requiresReceipt !== true) return false;
  if (step?.isReadOnly === true && defaultsOf(transaction) !== undefined) return false;
  return !isListedUrl(extensions.withoutReceipts, definition.branches[row]?.url ?? '');
}

/** The time from an attempt with this error until the next, which is `plannedMs` unless NR1 applies. */
export function delayUnlessParked(
  transaction: Transaction,
  row: number,
  error: Attempt['error'],
  plannedMs: number,
): number {
  if (error?.kind !== NO_RECEIPT_KIND || defaultsOf(transaction) === undefined) return plannedMs;
  const { firstAttempts = [], lastAttempts = [] } = transaction.state.branches[row] ?? {};
  const earlier = [...firstAttempts, ...lastAttempts].filter(lacksReceipt);
  return earlier.length + 1 >= NO_RECEIPT_ATTEMPTS_MAX ? PARKED_MS : plannedMs;
}

function lacksReceipt({ error }: Attempt): boolean {
  return error?.kind === NO_RECEIPT_KIND;
}

/** Whether the call was parked after this attempt. No backoff comes near that delay. */
export function isParkingAttempt(attempt: Attempt): boolean {
  return lacksReceipt(attempt) && (attempt.retryAtMs ?? 0) - attempt.atMs > PARKED_MS / 2;
}

export function isParkedCall(progress: BranchProgress): boolean {
  const last = lastAttempt(progress);
  if (progress.status !== 'prepared' || last === undefined) return false;
  return isParkingAttempt(last) && progress.retryAtMs === last.retryAtMs;
}
