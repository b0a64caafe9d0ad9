// Encodes the waits that have no time (transaction/waits.ts), and gives their reasons to the records
// of cluster version 19 and below, which have only a distant time.

import {
  type Attempt,
  type CallWait,
  HOLD_TEXTS,
  lastAttempt,
  NEVER_MS,
  NO_RECEIPT_KIND,
  NOT_REPEATED,
  needsOperator,
  type ParkedState,
  type ParkingCause,
  REFUSED_START_TEXT,
  type TransactionState,
  type WaitReason,
} from '../transaction/index.ts';

/**
 * Where the due index has the transactions that wait for an operator: at the start of the year 9999,
 * which is the last year that dtm's clients can read.
 */
export const OPERATOR_DUE_MS = 253_370_764_800_000;
/** Where the due index has the other transactions that are never due. */
export const IDLE_DUE_MS = OPERATOR_DUE_MS - 1;

/**
 * Ten years. A worker is told this delay, and Go's durations overflow at 292 years. Records up to
 * 1.0.0-rc.6 have it as the retry delay of a parked call.
 */
export const PARKED_CALL_DELAY_MS = 3_650 * 86_400_000;

/** The transaction's time in the due index and in its record, which is also dtm's `next_cron_time`. */
export function indexedDueMs({ dueMs, waitsFor }: TransactionState): number | undefined {
  if (dueMs !== NEVER_MS) return dueMs;
  return needsOperator(waitsFor) ? OPERATOR_DUE_MS : IDLE_DUE_MS;
}

export function decodedDueMs(storedMs: number | undefined): number | undefined {
  return storedMs === OPERATOR_DUE_MS || storedMs === IDLE_DUE_MS ? NEVER_MS : storedMs;
}

/** The reason of a record that has none. It keeps the record's time in the due index. */
export function inferredWaitReason(
  storedDueMs: number | undefined,
  { parked, lineage, branches }: Pick<TransactionState, 'parked' | 'lineage' | 'branches'>,
): WaitReason | undefined {
  if (storedDueMs === undefined) return undefined;
  if (storedDueMs === IDLE_DUE_MS) return lineage?.isQueued ? 'turn' : 'event';
  if (parked !== undefined && parked.cause !== 'fault') return parked.cause;
  if (storedDueMs === OPERATOR_DUE_MS) return 'resolution';
  const parkedRow = branches.find(({ retryAtMs }) => retryAtMs === NEVER_MS);
  const last = parkedRow && lastAttempt(parkedRow);
  // If the stored due time is near, other work such as a rollback is due, so this is no wait.
  return isInferredNeverDue(storedDueMs, last) ? last?.parkedFor : undefined;
}

type ParkedFields = readonly [string, number, number, number, ParkingCause?];

export function packParked(parked: ParkedState, baseMs: number): ParkedFields {
  const { reason, atMs, untilMs, count, cause } = parked;
  return [reason, atMs - baseMs, cause === 'fault' ? untilMs - baseMs : 0, count, cause];
}

export function unpackParked(fields: readonly unknown[], baseMs: number): ParkedState {
  const [reason, at, until, count, storedCause] = fields as ParkedFields;
  const cause = storedCause ?? inferredParkingCause(reason, baseMs + until);
  const untilMs = cause === 'fault' ? baseMs + until : NEVER_MS;
  return { cause, reason, atMs: baseMs + at, untilMs, count };
}

function inferredParkingCause(reason: string, untilMs: number): ParkingCause {
  if (reason === HOLD_TEXTS.restore) return 'restore';
  if (reason === HOLD_TEXTS.uncommittedRestore) return 'uncommittedRestore';
  if (untilMs !== OPERATOR_DUE_MS) return 'fault';
  return reason === REFUSED_START_TEXT ? 'refusedStart' : 'retryLimit';
}

/** If a decoded attempt has parked its call, replaces its distant retry time by the reason. */
export function withParkingDecoded<T extends Attempt>(attempt: T, stored: CallWait | undefined): T {
  const parkedFor = stored ?? inferredCallWait(attempt);
  if (parkedFor === undefined) return attempt;
  // The reason is stored beside the error, which an attempt from below cluster version 14 lacks.
  return { ...attempt, error: attempt.error ?? NOT_REPEATED, retryAtMs: undefined, parkedFor };
}

function inferredCallWait({ atMs, retryAtMs = 0, error, detail }: Attempt): CallWait | undefined {
  if (retryAtMs - atMs <= PARKED_CALL_DELAY_MS / 2) return undefined;
  if (error?.kind === NO_RECEIPT_KIND) return 'receipt';
  // Attempts have had an error kind since cluster version 14.
  const isNotRepeated =
    error === undefined
      ? detail.startsWith('outcome unknown, and not repeated')
      : error.kind === NOT_REPEATED.kind;
  return isNotRepeated ? 'resolution' : undefined;
}

/** Whether a row without the mark for that is never due, because its last attempt has parked it. */
export function isInferredNeverDue(retryAtMs: number, last: Attempt | undefined): boolean {
  return last?.parkedFor !== undefined && retryAtMs - last.atMs > PARKED_CALL_DELAY_MS / 2;
}
