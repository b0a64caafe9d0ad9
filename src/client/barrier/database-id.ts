// The random id of a barrier's table, to which check-backs are addressed.
//
// Invariant
//   OI5. A sender reads the id in its local transaction, and a barrier answers only for an id that it
//        has just read. So no other database can report that transaction as not committed.
//
// Source: docs/internals/protocol.md §10.11.

import type { Branch } from '../branches/branch.ts';
import { newGid } from '../core/gid.ts';
import type { RowTransaction } from './row-transaction.ts';
import type { BarrierRow } from './rules.ts';
import { type Awaitable, type Steps, wait } from './steps.ts';

/** No transaction has the empty gid, and pruning begins after it. */
export const DATABASE_ROW: BarrierRow = {
  transactionType: 'database',
  gid: '',
  branchId: '00',
  op: 'database',
  barrierId: '01',
  reason: '',
};

export function newDatabaseRow(): BarrierRow {
  return { ...DATABASE_ROW, reason: newGid() };
}

/** Creates the id if the table has none. */
export function* databaseIdIn(rows: RowTransaction): Steps<string> {
  const found = yield* wait(rows.read(DATABASE_ROW));
  if (found !== undefined) return found.reason;
  yield* wait(rows.insert(newDatabaseRow()));
  return foundDatabaseId((yield* wait(rows.read(DATABASE_ROW)))?.reason);
}

export function foundDatabaseId(id: unknown): string {
  if (typeof id === 'string') return id;
  throw new Error("the id of the barrier's database was deleted while it was read");
}

/** Throws if the check-back is for another database. */
export function* checkAddressee(
  { gid, hints }: Branch,
  barrier: { databaseId(): Awaitable<string> },
): Steps<void> {
  if (hints.databaseId === '') return;
  const own = yield* wait(barrier.databaseId());
  if (own === hints.databaseId) return;
  throw new Error(
    `the local transaction of ${gid} has run in the database ${hints.databaseId}, and this barrier is on the database ${own}`,
  );
}
