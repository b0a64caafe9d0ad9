// What a barrier needs of an ORM, or of any other library that has its own transactions.

import type { BarrierOptions } from '../barrier.ts';

export type IsolationLevel = 'read committed' | 'repeatable read' | 'serializable';

export interface OrmBarrierOptions extends BarrierOptions {
  /** Default: that of the ORM or the database. */
  readonly isolationLevel?: IsolationLevel;
}

/**
 * Calls `send` when it is the statement's turn, or rejects if the statement must not run. `sql` may
 * be empty for an operation that only reads or changes rows.
 */
export type StatementGate = <T>(sql: string, send: () => PromiseLike<T>) => Promise<T>;

/** An open transaction. The barrier's statements have no parameters. */
export interface OrmTransaction<Handle> {
  /** What the handler gets. */
  readonly handle: Handle;
  /** Returns the number of affected rows. */
  execute(sql: string): Promise<number>;
  /** Returns the rows, as objects or arrays. */
  query(sql: string): Promise<readonly unknown[]>;
}

export interface OrmAdapter<Handle> {
  readonly dialect: 'postgres' | 'mysql';
  /**
   * Whether the pool survives the loss of a connection in use. The barrier then ends a session that
   * reports a read-only error, so that the pool reaches the new primary after a failover.
   */
  readonly survivesDisconnect?: boolean;
  /**
   * Runs `work` in a new transaction on a connection of its own. Commits if it resolves, and rolls
   * back if it rejects. Every statement of the handle must pass through `gate`.
   */
  transaction(
    work: (transaction: OrmTransaction<Handle>) => Promise<void>,
    gate: StatementGate,
  ): PromiseLike<unknown>;
}
