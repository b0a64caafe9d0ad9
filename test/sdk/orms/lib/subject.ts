// What the shared suite needs of an ORM, in that ORM's own idioms.

import type { Barrier, OrmBarrierOptions } from '../../../../src/client/index.ts';
import type { SqlServer } from '../../databases/index.ts';

export interface Subject<Tx = unknown> {
  barrier(options?: OrmBarrierOptions): Barrier<Tx>;
  add(tx: Tx, id: number, amount: number): PromiseLike<unknown>;
  raw(tx: Tx, sql: string): PromiseLike<unknown>;
  /** Absent if the ORM has no nested transactions. */
  nested?(tx: Tx, work: (nested: Tx) => Promise<unknown>): PromiseLike<unknown>;
  /** The instance itself, which a handler may use by mistake. */
  readonly outer: Tx;
  outerTransaction(work: (tx: Tx) => Promise<unknown>): PromiseLike<unknown>;
  /** Makes a barrier of a transaction, by mistake. */
  barrierOf(tx: Tx): unknown;
  /** Tries to end the transaction with the handle's own methods. */
  readonly endings?: Readonly<Record<string, (tx: Tx) => PromiseLike<unknown>>>;
  /** Builds a query that awaiting does not run. */
  unexecuted?(tx: Tx): unknown;
  /** Each takes 30 from account 1. */
  readonly idioms: Readonly<Record<string, (tx: Tx) => PromiseLike<unknown>>>;
  close(): PromiseLike<unknown>;
}

export type Open = (server: SqlServer, connections: number) => Promise<Subject>;

/** Checks the subject against the type of its handle, and then hides that. */
export function subject<Tx>(typed: Subject<Tx>): Subject {
  return typed as Subject;
}
