// The branch barrier (a deduplication table) on a SQL database with an asynchronous driver. Its
// rows and the handler's changes commit atomically. A call inserts its `own` row and, if it is a
// compensation, the `origin` row of the op that it undoes (rules.ts).

import type { Branch } from '../branches/branch.ts';
import { CommitUnknownError, OngoingError } from '../core/errors.ts';
import { type OpenCall, type ResultRows, TransactionalBarrier } from './barrier.ts';
import { withShortLockWait } from './check-back.ts';
import { checkAddressee } from './database-id.ts';
import { isDeadlock } from './driver-errors.ts';
import { noteIfCompensated } from './late-calls.ts';
import { literal, literalStatements, type PlainStatements } from './literals.ts';
import { claimId, findEarlier } from './outbox.ts';
import { ClaimTakenError } from './pending.ts';
import { withinShareOf } from './pool-share.ts';
import type { RowTransaction } from './row-transaction.ts';
import {
  abortsMessage,
  type BarrierRow,
  type BarrierRows,
  checkBackResult,
  checkBackRow,
  endedEarlyError,
  messageDecidedError,
  type RefusalOutcome,
  refusalRows,
  skipReason,
} from './rules.ts';
import { checkAgainstHints, checkFoundRow } from './sequence.ts';
import { outboxStatements } from './sql-outbox.ts';
import { runSteps } from './steps.ts';

const DEADLOCK_TRIES_MAX = 10;

/** The barrier's statements within one transaction. */
export interface SqlRows<Connection> extends ResultRows<Connection> {
  plainStatements(): PlainStatements;
  /** Whether the row was inserted. Blocks while an open transaction holds the same row. */
  insert(row: BarrierRow): Promise<boolean>;
  /** The stored row's `reason` column: the op that inserted it, or a marker of a refusal. */
  readReason(row: BarrierRow): Promise<unknown>;
  /** Call it after an insert found a duplicate. Throws if that row cannot be trusted. */
  checkDuplicate?(row: BarrierRow): Promise<void>;
  /**
   * Tags the transaction before a handler runs, so that `isStillOpen` can tell it from a new one.
   */
  mark?(own?: BarrierRow): Promise<void>;
  /** Whether the transaction has not ended. Call it only once. */
  isStillOpen(): Promise<boolean>;
}

/** One connection, for one transaction at a time. */
export interface SqlSession<Connection> extends SqlRows<Connection> {
  begin(): Promise<void>;
  /** Throws unless the transaction has certainly committed. */
  commit(): Promise<void>;
  rollback(): Promise<void>;
  isReadOnlyError?(error: unknown): boolean;
  /** Returns the connection to its pool, or closes it if it is `broken`. */
  release(broken: boolean): void;
}

export abstract class SqlTableBarrier<Connection> extends TransactionalBarrier<Connection> {
  /** The driver's pool, if the adapter can reach it. */
  readonly #pool: (() => unknown) | undefined;

  constructor(pool?: () => unknown) {
    super();
    this.#pool = pool;
  }

  /** Commits `work`, or rolls back and rethrows its error. */
  protected abstract inTransaction<T>(work: (rows: SqlRows<Connection>) => Promise<T>): Promise<T>;

  /** Runs `work` in a transaction of its own. */
  withTable<T>(work: (table: PlainStatements) => Promise<T>): Promise<T> {
    return this.inTransaction((rows) => work(rows.plainStatements()));
  }

  /**
   * InnoDB ends some of the duplicates that wait for one row with a deadlock. That is retried, unless
   * `work` has begun, which may have effects outside the transaction.
   */
  protected async transact<T>(
    branch: Branch,
    rows: BarrierRows,
    work: (call: OpenCall<Connection>) => Promise<T>,
  ): Promise<T> {
    const progress = { hasBegun: false };
    for (let tries = 1; ; tries += 1) {
      try {
        return await withinShareOf(this.#pool?.(), () =>
          this.#transactOnce(branch, rows, (call) => {
            progress.hasBegun = true;
            return work(call);
          }),
        );
      } catch (error) {
        if (progress.hasBegun || tries === DEADLOCK_TRIES_MAX || !isDeadlock(error)) throw error;
      }
    }
  }

  async #transactOnce<T>(
    branch: Branch,
    { origin, own, claim, message, outbox }: BarrierRows,
    work: (call: OpenCall<Connection>) => Promise<T>,
  ): Promise<T> {
    return await this.inTransaction(async (session) => {
      const originInserted = origin !== undefined && (await session.insert(origin));
      const isTaken = claim !== undefined && !(await session.insert(claim));
      const inserted = { origin: originInserted, own: await session.insert(own) };
      checkAgainstHints(branch, { origin, own }, inserted);
      if (origin !== undefined && !inserted.origin) await session.checkDuplicate?.(origin);
      if (!inserted.own) await session.checkDuplicate?.(own);
      const found = inserted.own ? undefined : await session.readReason(own);
      await runSteps(noteIfCompensated(branch, own, found, (row) => session.readReason(row)));
      checkFoundRow(branch, own, found);
      const why = skipReason(branch.op, inserted, found);
      if (why === undefined) {
        if (isTaken) throw new ClaimTakenError();
        await session.mark?.(own);
        if (outbox) await runSteps(claimId(outboxIn(session), outbox));
        if (message && !(await session.insert(message))) throw messageDecidedError(message);
      } else if (outbox) await runSteps(findEarlier(outboxIn(session), outbox));
      try {
        return await work({ origin, own, why, rows: session });
      } catch (error) {
        if (!abortsMessage(branch, error)) throw error;
        throw (await session.isStillOpen().catch(() => false)) ? error : endedEarlyError(error);
      }
    });
  }

  protected async storeRefusal(own: BarrierRow): Promise<RefusalOutcome> {
    const [refused, ...undoing] = refusalRows(own);
    return await this.inTransaction(async (session) => {
      if (!(await session.insert(refused))) return { found: await session.readReason(own) };
      for (const row of undoing) await session.insert(row);
      return 'stored';
    });
  }

  protected readRow(row: BarrierRow): Promise<unknown> {
    return this.inTransaction((session) => session.readReason(row));
  }

  protected async insertRow(row: BarrierRow): Promise<void> {
    await this.inTransaction((session) => session.insert(row));
  }

  protected async removeRow(row: BarrierRow): Promise<void> {
    await this.withTable((table) => {
      const { key } = literalStatements(table.dialect, table.name, row);
      const reason = literal(table.dialect, row.reason);
      return table.execute(`DELETE FROM ${table.name} WHERE ${key} AND reason = ${reason}`);
    });
  }
}

function outboxIn(rows: SqlRows<unknown>): RowTransaction {
  return {
    ...outboxStatements(rows.plainStatements()),
    insert: (row) => rows.insert(row),
    checkDuplicate: (row) => rows.checkDuplicate?.(row),
  };
}

/** A barrier that begins and ends transactions itself, on a driver's connections. */
export class SqlBarrier<Connection> extends SqlTableBarrier<Connection> {
  readonly #connect: () => Promise<SqlSession<Connection>>;

  constructor(connect: () => Promise<SqlSession<Connection>>, pool?: unknown) {
    super(() => pool);
    this.#connect = connect;
  }

  protected async inTransaction<T>(work: (rows: SqlRows<Connection>) => Promise<T>): Promise<T> {
    return await inTransaction(await this.#connect(), work);
  }

  async queryPrepared(branch: Branch): Promise<void> {
    const row = checkBackRow(branch);
    await runSteps(checkAddressee(branch, this));
    const session = await this.#connect();
    let broken = true;
    try {
      const reason = await insertIfAbsent(session, row, (insert) =>
        withShortLockWait(session.plainStatements(), insert),
      );
      broken = false;
      checkBackResult(reason);
    } catch (error) {
      if (error instanceof OngoingError) broken = !(await rollBackAfter(session, error));
      throw error;
    } finally {
      session.release(broken);
    }
  }
}

/**
 * Inserts the row if it is absent, and returns the stored row's `reason` column. After an error the
 * session must not be reused.
 */
export async function insertIfAbsent<Connection>(
  session: SqlSession<Connection>,
  row: BarrierRow,
  around = (insert: () => Promise<boolean>): Promise<boolean> => insert(),
): Promise<unknown> {
  // Explicit, because a server may have autocommit off.
  await session.begin();
  const inserted = await around(() => session.insert(row));
  if (!inserted) await session.checkDuplicate?.(row);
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

/**
 * Rolls back, and returns whether the connection can be reused. One that cannot roll back must be
 * closed, which rolls back as well. A read-only one may lead to a primary that was demoted.
 */
export async function rollBackAfter<Connection>(
  session: SqlSession<Connection>,
  error: unknown,
): Promise<boolean> {
  return await session.rollback().then(
    () => session.isReadOnlyError?.(error) !== true,
    () => false,
  );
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
      broken = !(await rollBackAfter(session, error));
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
