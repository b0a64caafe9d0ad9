// An action or a try that finds its compensation on record. The cluster may have forgotten the gid,
// so the call may belong to a new transaction.
//
// Invariant
//   LC1. Such a call is no success. The handler sees an ordinary skip, because it could catch a
//        refusal and pay in another way. Only its response changes.
//
// Source: docs/internals/protocol.md §10.10.

import type { Branch } from '../branches/branch.ts';
import { FailureError } from '../core/errors.ts';
import { type BarrierRow, noteOf, originOf, REFUSED, undoingOpsOf } from './rules.ts';
import { type Awaitable, type Steps, wait } from './steps.ts';

/** `found` is the reason in the call's own row. It is undefined for a first delivery. */
export function* noteIfCompensated(
  branch: Branch,
  own: BarrierRow,
  found: unknown,
  read: (row: BarrierRow) => Awaitable<unknown>,
): Steps<void> {
  const undoing = undoingOpsOf(own.op).map((op) => ({ ...own, op }));
  if (typeof found !== 'string' || undoing.length === 0) return;
  let isCompensated = originOf(found) !== undefined;
  // Storing a refusal also inserts its compensations' rows, so those rows prove nothing. The note
  // `undone` shows whether a compensation has really arrived.
  for (const row of found === REFUSED ? [noteOf(own, 'undone', '')] : undoing)
    isCompensated ||= (yield* wait(read(row))) !== undefined;
  if (!isCompensated) return;
  branch.calls.refusal ??= new FailureError(
    `the ${own.op} of branch ${own.branchId} was compensated under the gid ${own.gid} before, and has not run again. A new transaction needs a new gid`,
  );
}
