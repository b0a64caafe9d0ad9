// Interprets the coordinator's rejection of a prepare, submit or abort. Pure.
//
// dtm rejects the retry of a decided transaction (docs/internals/protocol.md §12.41), and a submit with
// `wait_result` that did not succeed in its first attempt (§5.4). In both cases the transaction may
// still succeed, or already have.
//
// Invariant: a rejection counts as a success only if the coordinator's record shows the same
// transaction in the requested state, because the gid may belong to another transaction.

import { GidTakenError, type Outcome, RefusedError, statedOutcome } from '../core/errors.ts';
import {
  describeTransaction,
  outcomeOfRollback,
  type TransactionRecord,
  type TransactionType,
} from '../transactions/transaction-record.ts';
import type { Comparison } from './same-transaction.ts';

/** A request that changes a transaction's status. */
export type Mutation = 'prepare' | 'submit' | 'abort';

const HAS_STEPS: ReadonlySet<TransactionType> = new Set(['saga', 'msg']);

/** The coordinator's record, and how it compares with the request. */
export interface RecordComparison {
  readonly record: TransactionRecord;
  readonly comparison: Comparison;
}

/** The outcome of a rejection without the coordinator's record. No message proves that nothing remains. */
export function refusedOutcome(stated: unknown): Outcome {
  return statedOutcome(stated) ?? 'unknown';
}

/** The gid already exists, and is not rolled back. */
const ALREADY_EXISTS = /^current status '(succeed|submitted)', cannot /;

/**
 * Whether the rejection proves that another call has used the gid, with any content. It does for a
 * prepare, which alone cannot get past `prepared`. It does for a saga, which starts with its
 * submit, if `earlier`, the outcome of this call's previous attempts, is `none`.
 */
export function provesGidReuse(
  mutation: Mutation,
  transactionType: TransactionType,
  message: string,
  earlier: Outcome,
): boolean {
  if (!ALREADY_EXISTS.test(message)) return false;
  return mutation === 'prepare' || (transactionType === 'saga' && earlier === 'none');
}

/** Assent appends it over gRPC. Anchored, so that a participant's text cannot match. */
const OTHER_CONTENT =
  /^current status '\w+', cannot .* \(this gid belongs to another transaction: (its \w+ differs?)\. Nothing was done for this request\)$/s;

/** The error for a rejection that says by itself that the gid has other content. */
export function gidTakenIn(gid: string, message: string, code: unknown): GidTakenError | undefined {
  const difference =
    OTHER_CONTENT.exec(message)?.[1] ?? (code === 'GID_TAKEN' ? 'its content differs' : undefined);
  if (difference === undefined) return undefined;
  return new GidTakenError(
    `gid ${gid} belongs to another transaction: ${difference} from this request, so this call did nothing`,
  );
}

/** The error for a used gid whose content cannot be compared. */
export function gidUsedBefore(
  gid: string,
  message: string,
  more: { readonly transaction?: TransactionRecord; readonly cause?: unknown } = {},
): GidTakenError {
  return new GidTakenError(
    `gid ${gid} was already used, so this call did nothing. Whether it had the same content ` +
      `cannot be seen from its status (${message.replace(/\.? FAILURE$/, '').replace(/\.$/, '')})`,
    more,
  );
}

export function gidTaken(
  gid: string,
  owner: { readonly transactionType: string; readonly status: string },
  field: string,
  more: { readonly transaction?: TransactionRecord; readonly cause?: unknown } = {},
): GidTakenError {
  return new GidTakenError(
    `gid ${gid} belongs to another transaction, ${describeTransaction(owner)}. Its ${field} ` +
      `${field.endsWith('s') ? 'differ' : 'differs'} from this request, so this call did nothing`,
    more,
  );
}

/** TCC and XA register their branches after the prepare, so it has no content to compare. */
function isComparable(mutation: Mutation, { transactionType }: TransactionRecord): boolean {
  return mutation !== 'prepare' || HAS_STEPS.has(transactionType);
}

/** Undefined if the request has in fact succeeded. */
export function errorOfRefusal(
  mutation: Mutation,
  waitsForResult: boolean,
  { refusal, earlier }: { readonly refusal: RefusedError; readonly earlier: Outcome },
  { record, comparison }: RecordComparison,
): GidTakenError | RefusedError | undefined {
  if (comparison.kind === 'different') {
    return gidTaken(record.gid, record, comparison.field, { transaction: record, cause: refusal });
  }
  const isSame = comparison.kind === 'same' && isComparable(mutation, record);
  if (!isSame && provesGidReuse(mutation, record.transactionType, refusal.message, earlier)) {
    return gidUsedBefore(record.gid, refusal.message, { transaction: record, cause: refusal });
  }
  const refused = (outcome: Outcome) => {
    return new RefusedError(refusal.message, outcome, { transaction: record, cause: refusal });
  };
  switch (record.status) {
    case 'succeed':
      if (mutation === 'abort') return refused('none');
      return mutation === 'submit' && isSame ? undefined : refused('unknown');
    case 'submitted':
      if (mutation === 'abort') return refused('none');
      return mutation === 'submit' && isSame && !waitsForResult ? undefined : refused('unknown');
    case 'aborting':
    case 'failed':
      // The abort of a saga promises that no step has run, and the cluster accepts its repeat.
      if (mutation === 'abort' && isSame && record.transactionType !== 'saga') return undefined;
      return refused(outcomeOfRollback(record));
    case 'prepared':
      return refused(refusal.outcome);
  }
}
