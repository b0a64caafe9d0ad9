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
//   OI6. On MySQL, the databases of a server can share a table, but not their ids. An identity row
//        names its owner, and a row without an owner counts for every database.
//
// Source: docs/internals/protocol.md §10.8.

import { UsageError } from '../core/errors.ts';
import { utf8Prefix } from '../core/gid.ts';
import { databaseIdIn } from './database-id.ts';
import type { FoundRow, RowTransaction } from './row-transaction.ts';
import {
  type BarrierRow,
  type Committed,
  checkLengths,
  MSG_OP,
  messageRow,
  type OutboxRows,
  ROLLBACK,
} from './rules.ts';
import { type Steps, wait } from './steps.ts';

/** The barrier ids of identity rows. */
export const IDENTITIES = { message: '01-sent', start: '01-started' } as const;
/** With a dot and a token, an attempt's gid stays within a gid's 128 characters. */
const ID_BYTES_MAX = 96;

/** What a barrier throws, to roll back, if a transaction with this id has committed. */
export class IdTakenError extends Error {
  override readonly name = 'IdTakenError';

  constructor(id: string) {
    super(`another transaction has committed with the id ${id}, so this call was not run`);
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
function committedGidOf(id: string, reason: string): string {
  if (!isIncomplete(reason)) return attemptGidOf(id, reason);
  throw new UsageError(
    `the code of an earlier attempt with the id ${id} has committed a part of its transaction itself, and may have sent nothing. Undo that part, and delete the barrier's rows with that gid`,
  );
}

export function outboxRows(
  kind: keyof typeof IDENTITIES,
  id: string,
  token: string,
): Pick<OutboxRows, 'identity' | 'fence'> {
  const row = messageRow(id);
  checkLengths(row);
  return {
    identity: { ...row, barrierId: IDENTITIES[kind], reason: token },
    fence: kind === 'message' ? { ...row, reason: ROLLBACK } : undefined,
  };
}

/** Inserts the rows, or throws an IdTakenError. It waits for a concurrent attempt. */
export function* claimId(rows: RowTransaction, outbox: OutboxRows): Steps<void> {
  const { identity, fence, found } = outbox;
  const isTaken = function* (row: BarrierRow): Steps<FoundRow | undefined> {
    if (yield* wait(rows.insert(row))) return undefined;
    const stored = yield* wait(rows.read(row));
    if (stored !== undefined) return stored;
    throw new Error(`the barrier row of the id ${row.gid} was deleted while it was read`);
  };
  found.earlier = yield* earlierAttempt(rows, identity, isTaken);
  if (found.earlier === undefined && fence !== undefined) {
    const stored = yield* isTaken(fence);
    if (stored !== undefined) yield* wait(rows.checkDuplicate?.(fence));
    if (stored?.reason === MSG_OP)
      found.earlier = { attemptGid: undefined, ageSeconds: stored.ageSeconds };
  }
  if (found.earlier !== undefined) throw new IdTakenError(identity.gid);
  found.databaseId = yield* databaseIdIn(rows);
}

/** Looks for the attempt that has committed, without claiming the id. */
export function* findEarlier(rows: RowTransaction, { identity, found }: OutboxRows): Steps<void> {
  found.earlier = yield* earlierAttempt(rows, identity, (row) => wait(rows.read(row)));
}

/** `lookUp` returns the row that exists. If another database owns it, this one has its own (OI6). */
function* earlierAttempt(
  rows: RowTransaction,
  identity: BarrierRow,
  lookUp: (row: BarrierRow) => Steps<FoundRow | undefined>,
): Steps<Committed | undefined> {
  const owner = yield* wait(rows.owner?.() ?? '');
  let row = owner === '' ? identity : { ...identity, transactionType: `msg:${owner}` };
  let stored = yield* lookUp(row);
  if (owner !== '' && stored && !['msg', row.transactionType].includes(stored.transactionType)) {
    row = { ...row, branchId: `${row.branchId}:${owner}` };
    stored = yield* lookUp(row);
  }
  if (stored === undefined) return undefined;
  yield* wait(rows.checkDuplicate?.(row));
  const attemptGid = committedGidOf(row.gid, stored.reason);
  // A stored procedure may have committed a part of that attempt.
  yield* wait(rows.checkDuplicate?.(messageRow(attemptGid)));
  return { attemptGid, ageSeconds: stored.ageSeconds };
}
