// The barrier on a SQL database with an asynchronous driver. Its rows and the handler's changes
// commit atomically.

import type { Branch } from '../branch.ts';
import { CommitUnknownError } from '../errors.ts';
import {
  BARRIER_CALL,
  type BarrierResult,
  type BarrierRow,
  barrierRows,
  checkBackResult,
  checkBackRow,
  skipReason,
} from './rules.ts';

/** One connection, for one transaction at a time. */
export interface SqlSession<Connection> {
  readonly connection: Connection;
  begin(): Promise<void>;
  /** Whether the row was inserted. Blocks while an open transaction holds the same row. */
  insert(row: BarrierRow): Promise<boolean>;
  readReason(row: BarrierRow): Promise<unknown>;
  /** Throws unless the transaction has certainly committed. */
  commit(): Promise<void>;
  rollback(): Promise<void>;
  /** `broken`: the connection must not be reused. */
  release(broken: boolean): void;
}

export interface Barrier<Connection> {
  /** Runs `business` at most once for this branch and op, in one transaction with the barrier. */
  call<T>(
    branch: Branch,
    business: (connection: Connection) => Promise<T>,
  ): Promise<BarrierResult<T>>;
  /**
   * Serves a message's check-back. Throws a FailureError if the local transaction did not commit.
   */
  queryPrepared(branch: Branch): Promise<void>;
}

export class SqlBarrier<Connection> implements Barrier<Connection> {
  readonly #connect: () => Promise<SqlSession<Connection>>;

  constructor(connect: () => Promise<SqlSession<Connection>>) {
    this.#connect = connect;
  }

  call<T>(
    branch: Branch,
    business: (connection: Connection) => Promise<T>,
  ): Promise<BarrierResult<T>> {
    return branch.calls.start(BARRIER_CALL, () => this.#call(branch, business));
  }

  async #call<T>(
    branch: Branch,
    business: (connection: Connection) => Promise<T>,
  ): Promise<BarrierResult<T>> {
    const { origin, own } = barrierRows(branch);
    return await inTransaction(await this.#connect(), async (session) => {
      const originInserted = origin !== undefined && (await session.insert(origin));
      const inserted = { origin: originInserted, own: await session.insert(own) };
      const why = skipReason(branch.op, inserted);
      if (why !== undefined) return { kind: 'skipped', why };
      return { kind: 'done', value: await business(session.connection) };
    });
  }

  async queryPrepared(branch: Branch): Promise<void> {
    const row = checkBackRow(branch);
    const session = await this.#connect();
    let broken = true;
    try {
      const reason = await settleRow(session, row);
      broken = false;
      checkBackResult(reason);
    } finally {
      session.release(broken);
    }
  }
}

/**
 * Inserts the row if it is absent, and returns its reason. After an error the session is broken.
 */
export async function settleRow<Connection>(
  session: SqlSession<Connection>,
  row: BarrierRow,
): Promise<unknown> {
  // Explicit, because a server may have autocommit off.
  await session.begin();
  const inserted = await session.insert(row);
  await session.commit();
  return inserted ? row.reason : await committedReason(session, row);
}

/** Reads in a new transaction, which sees all committed rows and leaves no snapshot open. */
export async function committedReason<Connection>(
  session: SqlSession<Connection>,
  row: BarrierRow,
): Promise<unknown> {
  await session.begin();
  const reason = await session.readReason(row);
  await session.rollback();
  return reason;
}

/** Commits `work`, or rolls back and rethrows its error. */
async function inTransaction<Connection, T>(
  session: SqlSession<Connection>,
  work: (session: SqlSession<Connection>) => Promise<T>,
): Promise<T> {
  let broken = true;
  try {
    await session.begin();
    let value: T;
    try {
      value = await work(session);
    } catch (error) {
      // A connection that cannot roll back is closed, which rolls back as well.
      broken = await session.rollback().then(
        () => false,
        () => true,
      );
      throw error;
    }
    try {
      await session.commit();
    } catch (error) {
      if (error instanceof CommitUnknownError) throw error;
      throw new CommitUnknownError('the commit of the local transaction failed', error);
    }
    broken = false;
    return value;
  } finally {
    session.release(broken);
  }
}
