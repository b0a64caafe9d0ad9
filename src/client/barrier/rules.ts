// The rules of the branch barrier, a deduplication table in a service's database. It makes an
// effect happen once, in whatever order the requests arrive.
//
// Each request inserts its own row, and a compensation also inserts the row of the op that it
// undoes (its `origin`). The first insert wins: a compensation that finds no action has nothing to
// undo and blocks the late action, and a duplicate finds its own row.
//
// Source: docs/internals/protocol.md §10.1.

import type { Branch } from '../branches/branch.ts';
import { CommitUnknownError, DuplicateError, FailureError, UsageError } from '../core/errors.ts';

/** With `MSG_OP`, identifies the barrier row of a two-phase message's local transaction. */
export const MSG_BRANCH = '00';
export const MSG_OP = 'msg';
/** The barrier id of a request's first barrier call. */
export const FIRST_BARRIER = '01';
/** The `reason` in a row that was inserted to keep a local transaction from committing later. */
export const ROLLBACK = 'rollback';
/** The `reason` in the row of a call that the handler refused by throwing a FailureError. */
export const REFUSED = 'refused';
/** The reason in the rows of the compensations of a refused call. */
export const ACTION_REFUSED = 'action-refused';
/** The `reason` in the row that says that a handler did not end with a call's refusal. */
export const WENT_ON = 'went-on';
/** Marks the barrier's own database transaction. */
export const SAVEPOINT = 'assent_barrier';
/** How error messages refer to a barrier call. */
export const BARRIER_CALL = 'the call of a barrier';

const UNDOING_OPS = ['cancel', 'compensate', 'rollback'];
const ENDED_EARLY = 'the transaction ended before the handler returned';
const ID_CHARS_MAX = 128;
const OP_CHARS_MAX = 45;

/** A row of the barrier table; (gid, branchId, op, barrierId) is unique. */
export interface BarrierRow {
  readonly transactionType: string;
  readonly gid: string;
  readonly branchId: string;
  readonly op: string;
  readonly barrierId: string;
  /** The op that inserted the row, or `REFUSED` or `ACTION_REFUSED` for a stored refusal. */
  readonly reason: string;
  /** Further notes that are inserted with a note. */
  readonly parts?: readonly BarrierRow[];
}

/**
 * `skipped` is no error: the call was a duplicate, a compensation with nothing to undo, or an action
 * that arrived after its compensation. The last makes the SDK respond with a refusal.
 */
export type BarrierResult<T> =
  | { readonly kind: 'done'; readonly value: T }
  | { readonly kind: 'skipped'; readonly why: SkipReason };

export type SkipReason = 'repeated' | 'nothing-to-compensate';

/** The op that `op` undoes, if any. */
export function originOf(op: string): string | undefined {
  switch (op) {
    case 'cancel':
      return 'try';
    case 'compensate':
    case 'rollback':
      return 'action';
    default:
      return undefined;
  }
}

export function undoingOpsOf(op: string): readonly string[] {
  return UNDOING_OPS.filter((undoing) => originOf(undoing) === op);
}

/** Rejects ids that a column would truncate, because they could collide. */
export function checkLengths({ gid, branchId, op, transactionType }: BarrierRow): void {
  if (gid.length > ID_CHARS_MAX || branchId.length > ID_CHARS_MAX) {
    throw new UsageError(`a barrier takes gids and branch ids of up to ${ID_CHARS_MAX} characters`);
  }
  if (op.length > OP_CHARS_MAX || transactionType.length > OP_CHARS_MAX) {
    throw new UsageError(`a barrier takes ops of up to ${OP_CHARS_MAX} characters`);
  }
}

/** The rows that claim the id of a message or a start on commit (outbox.ts). */
export interface OutboxRows {
  /** Its reason is the attempt's token. */
  readonly identity: BarrierRow;
  /**
   * Set only for a message. This row keeps a message with an id and a two-phase message whose gid
   * equals that id from both committing.
   */
  readonly fence: BarrierRow | undefined;
  /** Awaited before the call takes a connection. */
  readonly beforeConnect: () => Promise<void>;
  /** What the local transaction has read. */
  readonly found: { databaseId?: string; earlier?: Committed | undefined };
}

/** The transaction that has committed with an id. */
export interface Committed {
  /** Undefined if it is a two-phase message with the id as its gid. */
  readonly attemptGid: string | undefined;
  /** Of its row. Undefined if the table does not record that. */
  readonly ageSeconds: number | undefined;
}

/** The rows of one barrier call. */
export interface BarrierRows {
  /** The row of the op that the call undoes. It is inserted first. */
  readonly origin: BarrierRow | undefined;
  readonly own: BarrierRow;
  /** Inserted just before `own`. If it exists, the call must not run (pending.ts). */
  readonly claim?: BarrierRow | undefined;
  /** Inserted only if the call runs, which then commits that message (on-commit.ts). */
  readonly message?: BarrierRow | undefined;
  /** Claimed only if the call runs, before `message` is inserted. */
  readonly outbox?: OutboxRows | undefined;
}

/** The row that commits a message, and that its check-back reads. */
export function messageRow(gid: string): BarrierRow {
  const ids = { gid, branchId: MSG_BRANCH, op: MSG_OP, barrierId: FIRST_BARRIER };
  return { transactionType: 'msg', ...ids, reason: MSG_OP };
}

export function messageDecidedError({ gid }: BarrierRow): Error {
  return new Error(
    `the message ${gid} was aborted by its check-back, or its gid belongs to another call`,
  );
}

export function barrierRows(branch: Branch): BarrierRows {
  const { transactionType, gid, branchId, op } = branch;
  if (branch.ambiguous !== undefined) {
    throw new UsageError(
      `the query has ${branch.ambiguous} twice, so rename that parameter in the step's URL`,
    );
  }
  const barrierId = branch.nextBarrierId();
  const own = { transactionType, gid, branchId, op, barrierId, reason: op };
  checkLengths(own);
  const originOp = originOf(op);
  return { own, origin: originOp === undefined ? undefined : { ...own, op: originOp } };
}

export function nameOf({ barrierId, op, branchId, gid }: BarrierRow): string {
  return `barrier call ${barrierId} of the ${op} of branch ${branchId} of ${gid}`;
}

/** A row about a call, under an id that no call has. */
export function noteOf(call: BarrierRow, suffix: string, reason: string): BarrierRow {
  return { ...call, barrierId: `${call.barrierId}-${suffix}`, reason };
}

export function isNote({ barrierId }: BarrierRow): boolean {
  return barrierId.includes('-');
}

/** What storing a refusal has found in the call's row. */
export type RefusalOutcome = 'stored' | { readonly found: unknown };

export function checkStored(outcome: RefusalOutcome): void {
  if (outcome === 'stored' || outcome.found === REFUSED) return;
  throw new Error('another request has made or compensated the same call');
}

/** Whether the cluster takes a refusal of this branch for final. It retries the others. */
export function isFinalRefusal(branch: Branch): boolean {
  const { hints, op, transactionType } = branch;
  if (op === 'action' && transactionType !== 'msg') return !hints.isRetried;
  return hints.isPivot || op === 'try';
}

/**
 * The rows that store a refusal: the call's own, and one for each op that could undo it. With
 * these, even a barrier library that does not know the two reasons skips the compensation. A note
 * is stored as it is.
 */
export function refusalRows(own: BarrierRow): readonly [BarrierRow, ...BarrierRow[]] {
  if (isNote(own)) return [own, ...(own.parts ?? [])];
  return [
    { ...own, reason: REFUSED },
    ...undoingOpsOf(own.op).map((op) => ({ ...own, op, reason: ACTION_REFUSED })),
  ];
}

/** The error for a handler that has committed or rolled back the barrier's transaction itself. */
export function endedEarlyError(cause?: unknown): CommitUnknownError {
  return new CommitUnknownError(ENDED_EARLY, cause);
}

export function hasEndedEarly(error: unknown): boolean {
  return error instanceof CommitUnknownError && error.message === ENDED_EARLY;
}

/**
 * Whether the error is a FailureError from a two-phase message's local transaction. That aborts the
 * message without a check-back, so the caller must be certain that it has rolled back.
 */
export function abortsMessage({ op }: Branch, error: unknown): boolean {
  return op === MSG_OP && error instanceof FailureError;
}

/**
 * The row with which a check-back (the coordinator asking a message's sender whether it committed)
 * records that the local transaction did not commit.
 */
export function checkBackRow({ transactionType, gid }: Branch): BarrierRow {
  const row: BarrierRow = {
    transactionType,
    gid,
    branchId: MSG_BRANCH,
    op: MSG_OP,
    barrierId: FIRST_BARRIER,
    reason: ROLLBACK,
  };
  checkLengths(row);
  return row;
}

/** The row that makes the action and the rollback of an XA branch mutually exclusive. */
export function xaRow(
  branch: { readonly transactionType: string; readonly gid: string; readonly branchId: string },
  reason: 'action' | 'rollback',
): BarrierRow {
  const { transactionType, gid, branchId } = branch;
  const row: BarrierRow = {
    transactionType,
    gid,
    branchId,
    op: 'action',
    barrierId: FIRST_BARRIER,
    reason,
  };
  checkLengths(row);
  return row;
}

/** Which of the `BarrierRows` were inserted, rather than found to exist. */
export interface InsertResult {
  readonly origin: boolean;
  readonly own: boolean;
}

/**
 * Undefined if the handler should run. Throws for a message that is already decided. `found` is the
 * reason in the call's own row, if that existed.
 */
export function skipReason(
  op: string,
  inserted: InsertResult,
  found: unknown,
): SkipReason | undefined {
  if (!inserted.own) {
    if (op === MSG_OP) throw new DuplicateError('the message was committed or refused before');
    return found === ACTION_REFUSED ? 'nothing-to-compensate' : 'repeated';
  }
  return inserted.origin ? 'nothing-to-compensate' : undefined;
}

/** Throws a FailureError if the row was written by a check-back. */
export function checkBackResult(reason: unknown): void {
  if (reason === ROLLBACK) throw new FailureError('the local transaction did not commit');
  if (typeof reason !== 'string') throw new Error('the barrier row of the check-back is missing');
}

/** A repeat skips the barrier calls that have committed, so each has a key of its own. */
export function attemptKeyOf({ gid, branchId, op, barrierId }: BarrierRow): readonly string[] {
  return [gid, branchId, op, barrierId];
}
