// The barrier rows of a message with an id, or of a start on commit. They do the work of an outbox's
// unique key.
//
// Invariants
//   OI1. The identity row commits with the local transaction, and names the attempt that has
//        committed. So at most one attempt commits, and one that does not uses up nothing.
//   OI2. Each attempt is a message with a gid of its own, and commits the row that a check-back reads.
//   OI3. An id and the gid of a two-phase message exclude each other, through that message's row.
//   OI4. A COMMIT within the application's code does not count as done, because nothing is prepared
//        yet. Where no guard prevents it, the identity row is incomplete until the prepare.
//
// Source: docs/internals/protocol.md §10.8.

import { UsageError } from '../core/errors.ts';
import { utf8Prefix } from '../core/gid.ts';
import {
  type BarrierRow,
  checkLengths,
  MSG_OP,
  messageRow,
  type OutboxRows,
  ROLLBACK,
} from './rules.ts';
import { type Awaitable, type Steps, wait } from './steps.ts';

/** The barrier ids of identity rows. */
export const IDENTITIES = { message: '01-sent', start: '01-started' } as const;
/** With a dot and a token, an attempt's gid stays within a gid's 128 characters. */
const ID_BYTES_MAX = 96;

/** The statements of an open database transaction. */
export interface RowTransaction {
  insert(row: BarrierRow): Awaitable<boolean>;
  readReason(row: BarrierRow): Awaitable<unknown>;
  /** Throws if the row exists, but cannot be trusted. */
  checkDuplicate?(row: BarrierRow): Awaitable<void>;
}

/** What a barrier throws, to roll back, if a transaction with this id has committed. */
export class IdTakenError extends Error {
  override readonly name = 'IdTakenError';
  /** Undefined if a two-phase message has committed under the id. */
  readonly attemptGid: string | undefined;

  constructor(id: string, attemptGid: string | undefined) {
    super(`another transaction has committed with the id ${id}, so this call was not run`);
    this.attemptGid = attemptGid;
  }
}

export function attemptGidOf(id: string, token: string): string {
  return `${utf8Prefix(id, ID_BYTES_MAX)}.${token}`;
}

/** The identity row while the application's code runs (OI4). */
export function incompleteRow(identity: BarrierRow): BarrierRow {
  return { ...identity, reason: `incomplete:${identity.reason}` };
}

export function isIncomplete(reason: string): boolean {
  return /^incomplete\b/.test(reason);
}

/** The attempt that the `reason` of an identity row names. Throws if it is incomplete (OI4). */
export function committedGidOf(id: string, reason: string): string {
  if (!isIncomplete(reason)) return attemptGidOf(id, reason);
  throw new UsageError(
    `the code of an earlier attempt with the id ${id} has committed a part of its transaction itself, and may have sent nothing. Undo that part, and delete the barrier's rows with that gid`,
  );
}

export function outboxRows(kind: keyof typeof IDENTITIES, id: string, token: string): OutboxRows {
  const row = messageRow(id);
  checkLengths(row);
  return {
    identity: { ...row, barrierId: IDENTITIES[kind], reason: token },
    fence: kind === 'message' ? { ...row, reason: ROLLBACK } : undefined,
  };
}

/** Inserts the rows, or throws an IdTakenError. It waits for a concurrent attempt. */
export function* claimId(rows: RowTransaction, { identity, fence }: OutboxRows): Steps<void> {
  if (!(yield* wait(rows.insert(identity)))) {
    const gid = committedGidOf(identity.gid, yield* foundReason(rows, identity));
    // A stored procedure may have committed a part of that attempt.
    yield* wait(rows.checkDuplicate?.(messageRow(gid)));
    throw new IdTakenError(identity.gid, gid);
  }
  if (fence === undefined || (yield* wait(rows.insert(fence)))) return;
  if ((yield* foundReason(rows, fence)) === MSG_OP) throw new IdTakenError(fence.gid, undefined);
}

function* foundReason(rows: RowTransaction, row: BarrierRow): Steps<string> {
  yield* wait(rows.checkDuplicate?.(row));
  const reason = yield* wait(rows.readReason(row));
  if (typeof reason === 'string') return reason;
  throw new Error(`the barrier row of the id ${row.gid} was deleted while it was read`);
}
