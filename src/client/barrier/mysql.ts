// The branch barrier on MySQL and MariaDB, with `mysql2/promise`.

import { messageOf } from '../core/errors.ts';
import { isError } from '../core/realms.ts';
import type { Barrier, BarrierOptions } from './barrier.ts';
import { guardMysql } from './guard/drivers.ts';
import { Guard } from './guard/guard.ts';
import { borrow } from './held-connection.ts';
import {
  checkFoundOnMysql,
  checkTrailingSpaces,
  FOUND_ON_MYSQL,
  incompleteReason,
  lastValue,
  literal,
  literalStatements,
  markIncomplete,
  type PlainStatements,
  replaceReason,
} from './literals.ts';
import { type StoredRow, withMissingColumnHint } from './results.ts';
import { type BarrierRow, endedEarlyError, SAVEPOINT } from './rules.ts';
import { SqlBarrier, type SqlSession } from './sql-barrier.ts';
import { type BarrierStatements, checkTable, DEFAULT_TABLE } from './table.ts';

/** The subset of mysql2's PoolConnection that is used. */
export interface MysqlConnection {
  query(sql: string, values?: unknown[]): Promise<[unknown, unknown]>;
  release(): void;
  destroy(): void;
}
export interface MysqlPool<Connection> {
  getConnection(): Promise<Connection>;
}

/** Server status flags, sent with each response. */
const IN_TRANSACTION = 1;
const AUTOCOMMIT = 2;

const NO_SUCH_SAVEPOINT = 1305;
export const READ_ONLY_ERRNOS = [1290, 1792, 1836];

export function hasErrno(error: unknown, errno: number): boolean {
  return isError(error) && 'errno' in error && error.errno === errno;
}

export async function lastColumn(connection: MysqlConnection, sql: string): Promise<string[]> {
  const [rows] = await connection.query(sql);
  return (rows as readonly unknown[]).map(lastValue);
}

function numberOf(header: unknown, key: string): number | undefined {
  const value = (header as Readonly<Record<string, unknown>> | null)?.[key];
  return typeof value === 'number' || typeof value === 'string' ? Number(value) : undefined;
}

export class MysqlSession<Connection extends MysqlConnection> implements SqlSession<Connection> {
  readonly connection: Connection;
  readonly #table: string;
  #lastInsert: { readonly row: BarrierRow; readonly id: number | undefined } | undefined;
  #own: BarrierRow | undefined;
  /** The id of the own row. The rows of a message are inserted after it. */
  #ownId: number | undefined;
  readonly #incomplete = incompleteReason();
  #hasSavepoint = false;
  /** Set once the own row is marked as incomplete, to whether that has worked. */
  #markedIncomplete: Promise<boolean> | undefined;
  #isAutocommitSuspended = false;
  readonly #giveBack: (broken: boolean) => void;

  constructor(
    connection: Connection,
    table: string,
    giveBack = (broken: boolean): void => (broken ? connection.destroy() : connection.release()),
  ) {
    this.connection = connection;
    this.#giveBack = giveBack;
    this.#table = table;
  }

  async begin(): Promise<void> {
    await this.connection.query('START TRANSACTION');
    this.#hasSavepoint = false;
  }

  /**
   * Sets a savepoint, by which `isStillOpen` recognizes this transaction, and turns autocommit
   * off. If the server ends the transaction, as in a deadlock, the statements that are already
   * queued then begin another, which is rolled back.
   */
  async mark(own?: BarrierRow): Promise<void> {
    this.#own = own;
    this.#ownId = this.#lastInsert?.id;
    const [header] = await this.connection.query(`SAVEPOINT ${SAVEPOINT}`);
    this.#hasSavepoint = true;
    if (((numberOf(header, 'serverStatus') ?? AUTOCOMMIT) & AUTOCOMMIT) === 0) return;
    this.#isAutocommitSuspended = true;
    await this.connection.query('SET autocommit = 0');
  }

  /** Call it only after the transaction has ended, because it commits. */
  async #restoreAutocommit(): Promise<void> {
    if (!this.#isAutocommitSuspended) return;
    try {
      await this.connection.query('SET autocommit = 1');
      this.#isAutocommitSuspended = false;
    } catch {
      // The transaction's outcome stands, and `release` discards the connection.
    }
  }

  runGuarded<T>(handler: (connection: Connection) => Promise<T>): Promise<T> {
    // mysql2 wraps the pooled connection anew for each checkout.
    const { connection: pooled = this.connection } = this.connection as { connection?: object };
    const guard = new Guard('mysql', pooled, () => this.#markIncomplete());
    return guard.run(() => handler(guardMysql(this.connection, guard)));
  }

  /**
   * Marks the call's row as incomplete before a stored procedure runs. If the procedure commits
   * half of the work, a repeat then does not mistake the call for complete.
   */
  #markIncomplete(): void {
    const id = this.#ownId;
    if (this.#own === undefined || id === undefined) return;
    this.#markedIncomplete ??= this.#update(
      markIncomplete(this.#table, id, this.#incomplete),
    ).catch((error: unknown) => {
      process.emitWarning(
        `the barrier cannot notice a procedure that commits. Grant UPDATE (reason) on ${this.#table}: ${messageOf(error)}`,
        'DtmBarrierWarning',
      );
      return false;
    });
  }

  async #update(statement: string): Promise<boolean> {
    const [header] = await this.connection.query(statement);
    return numberOf(header, 'affectedRows') === 1;
  }

  plainStatements(): PlainStatements {
    return {
      dialect: 'mysql',
      name: this.#table,
      select: (sql) => lastColumn(this.connection, sql),
      execute: async (sql) => numberOf((await this.connection.query(sql))[0], 'affectedRows') ?? 0,
    };
  }

  async insert(row: BarrierRow): Promise<boolean> {
    checkTrailingSpaces(row);
    const [header] = await this.connection.query(this.#statements(row).insert);
    this.#lastInsert = { row, id: numberOf(header, 'insertId') };
    return numberOf(header, 'affectedRows') === 1;
  }

  async readReason(row: BarrierRow): Promise<unknown> {
    return (await lastColumn(this.connection, this.#statements(row).selectReason))[0];
  }

  async readStored(row: BarrierRow): Promise<StoredRow> {
    const result = await this.#queryResultColumn(this.readLocking(row, 'result'));
    return { result, reason: await this.readLocking(row, 'reason') };
  }

  async storeResult(row: BarrierRow, text: string): Promise<void> {
    await this.#queryResultColumn(
      this.connection.query(this.#statements(row).storeResult(literal('mysql', text))),
    );
  }

  async checkDuplicate(row: BarrierRow): Promise<void> {
    checkFoundOnMysql(this.#table, row, await this.readLocking(row, FOUND_ON_MYSQL));
  }

  /**
   * Reads with a shared lock. A plain read would start the transaction's MVCC snapshot, so the
   * handler would not see the commits of transactions whose locks it later waits for.
   */
  async readLocking(row: BarrierRow, column: string): Promise<string | undefined> {
    const select = `${this.#statements(row).select(column)} LOCK IN SHARE MODE`;
    return (await lastColumn(this.connection, select))[0];
  }

  async #queryResultColumn<T>(query: Promise<T>): Promise<T> {
    try {
      return await query;
    } catch (error) {
      throw withMissingColumnHint(error, this.#table, 'MEDIUMTEXT');
    }
  }

  /**
   * Detects a transaction that ended early, by a swallowed deadlock or an implicit commit. The
   * later statements share the fate of the barrier row: if a stored procedure has committed it, no
   * repeat would run them.
   */
  async commit(): Promise<void> {
    const isOpen = await this.isStillOpen();
    if (isOpen || (await this.#hasOwnRow())) {
      const own = this.#own;
      if (own && (await this.#markedIncomplete))
        await this.#update(replaceReason(this.#table, own, this.#incomplete, own.reason));
      await this.connection.query('COMMIT');
    }
    if (!isOpen) throw endedEarlyError();
    await this.#restoreAutocommit();
  }

  /** Compares ids, because a duplicate request may have inserted the row after a rollback. */
  async #hasOwnRow(): Promise<boolean> {
    if (this.#lastInsert === undefined) return false;
    const { row, id = 0 } = this.#lastInsert;
    return id > 0 && (await this.readLocking(row, 'id')) === String(id);
  }

  async rollback(): Promise<void> {
    await this.connection.query('ROLLBACK');
    await this.#restoreAutocommit();
  }

  isReadOnlyError(error: unknown): boolean {
    return READ_ONLY_ERRNOS.some((errno) => hasErrno(error, errno));
  }

  release(broken: boolean): void {
    this.#giveBack(broken || this.#isAutocommitSuspended);
  }

  async isStillOpen(): Promise<boolean> {
    try {
      const probe = this.#hasSavepoint ? `RELEASE SAVEPOINT ${SAVEPOINT}` : 'DO 0';
      const [header] = await this.connection.query(probe);
      return ((numberOf(header, 'serverStatus') ?? IN_TRANSACTION) & IN_TRANSACTION) !== 0;
    } catch (error) {
      if (hasErrno(error, NO_SUCH_SAVEPOINT)) return false;
      throw error;
    }
  }

  #statements(row: BarrierRow): BarrierStatements {
    return literalStatements('mysql', this.#table, row);
  }
}

export async function openMysqlSession<Connection extends MysqlConnection>(
  pool: MysqlPool<Connection>,
  table: string,
): Promise<MysqlSession<Connection>> {
  checkTable(table);
  return new MysqlSession(await pool.getConnection(), table);
}

async function borrowSession<Connection extends MysqlConnection>(
  connection: Connection,
  table: string,
): Promise<MysqlSession<Connection>> {
  checkTable(table);
  const giveBack = await borrow({
    connection,
    isInTransaction: () => new MysqlSession(connection, table).isStillOpen(),
    close: () => connection.destroy(),
  });
  return new MysqlSession(connection, table, giveBack);
}

/**
 * Call it as `mysqlBarrier<PoolConnection>(pool)` to give the handler mysql2's own type. In place of
 * the pool it takes a connection that the caller holds, and does not release that.
 */
export function mysqlBarrier<Connection extends MysqlConnection = MysqlConnection>(
  source: MysqlPool<NoInfer<Connection>> | NoInfer<Connection>,
  { table = DEFAULT_TABLE }: BarrierOptions = {},
): Barrier<Connection> {
  return new SqlBarrier(
    () =>
      'getConnection' in source ? openMysqlSession(source, table) : borrowSession(source, table),
    source,
  );
}
