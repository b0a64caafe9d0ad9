// What the rules of a barrier need from an open database transaction.

import type { BarrierRow } from './rules.ts';
import type { Awaitable } from './steps.ts';

export interface FoundRow {
  readonly reason: string;
  readonly transactionType: string;
  readonly ageSeconds: number | undefined;
}

/** The statements of an open database transaction. */
export interface RowTransaction {
  insert(row: BarrierRow): Awaitable<boolean>;
  read(row: BarrierRow): Awaitable<FoundRow | undefined>;
  /** Identifies the connection's database, if others may share the table. Otherwise it is empty. */
  owner?(): Awaitable<string>;
  /** Throws if the row exists, but cannot be trusted. */
  checkDuplicate?(row: BarrierRow): Awaitable<void>;
}
