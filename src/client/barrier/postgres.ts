// The branch barrier (a deduplication table in the service's database) on PostgreSQL, with `pg`.

import { CommitUnknownError } from '../core/errors.ts';
import { isError } from '../core/realms.ts';
import type { Barrier, BarrierOptions } from './barrier.ts';
import { guardPostgres } from './guard/drivers.ts';
import { Guard } from './guard/guard.ts';
import { borrow } from './held-connection.ts';
import { lastValue, type PlainStatements } from './literals.ts';
import { type StoredRow, withMissingColumnHint } from './results.ts';
import { type BarrierRow, endedEarlyError } from './rules.ts';
import { SqlBarrier, type SqlSession } from './sql-barrier.ts';
import { barrierStatements, checkTable, DEFAULT_TABLE, insertValues, keyValues } from './table.ts';

interface ErrorSource {
  on?(event: 'error', listener: () => void): unknown;
}

/** The subset of pg's PoolClient that is used. */
export interface PgConnection extends ErrorSource {
  query(text: string, values?: unknown[]): Promise<PgResult>;
  release(destroy?: boolean): void;
}
export interface PgResult {
  readonly command: string;
  readonly rowCount: number | null;
  readonly rows: readonly Readonly<Record<string, unknown>>[];
}
export interface PgPool<Connection> extends ErrorSource {
  connect(): Promise<Connection>;
}

/**
 * A transaction-local setting that shows whether the barrier's transaction is still open. A
 * savepoint could show that too, but would cost a subtransaction.
 */
export const OPEN_FLAG_SETTING = 'assent.barrier';
export const IN_FAILED_TRANSACTION = '25P02';
export const READ_ONLY_TRANSACTION = '25006';

const watched = new WeakSet<ErrorSource>();

/**
 * When the server disconnects, pg emits `error` on a checked-out client, or on the pool for an idle
 * one. Without a listener that crashes the process. The next query fails anyway, and the pool drops
 * the client.
 */
export function ignoreErrorEvents(source: ErrorSource): void {
  if (watched.has(source)) return;
  watched.add(source);
  source.on?.('error', () => undefined);
}

export async function openPostgresSession<Connection extends PgConnection>(
  pool: PgPool<Connection>,
  table: string,
): Promise<PostgresSession<Connection>> {
  checkTable(table);
  const connection = await pool.connect();
  ignoreErrorEvents(connection);
  return new PostgresSession(connection, table);
}

async function borrowSession<Connection extends PgConnection>(
  connection: Connection,
  table: string,
): Promise<PostgresSession<Connection>> {
  checkTable(table);
  const giveBack = await borrow({
    connection,
    // The two times are equal only in the first statement of a transaction.
    isInTransaction: async () =>
      lastValue((await connection.query('SELECT (now() = statement_timestamp())::int')).rows) !==
      '1',
    close: () => void (connection as unknown as { end(): Promise<void> }).end(),
  });
  return new PostgresSession(connection, table, giveBack);
}

export class PostgresSession<Connection extends PgConnection> implements SqlSession<Connection> {
  readonly connection: Connection;
  readonly #table: string;
  readonly #statements;
  readonly release: (broken: boolean) => void;

  constructor(
    connection: Connection,
    table: string,
    release = (broken: boolean): void => connection.release(broken),
  ) {
    this.connection = connection;
    this.release = release;
    this.#table = table;
    this.#statements = barrierStatements('postgres', table);
  }

  async begin(): Promise<void> {
    await this.connection.query(`BEGIN; SET LOCAL ${OPEN_FLAG_SETTING} = 'open'`);
  }

  runGuarded<T>(handler: (connection: Connection) => Promise<T>): Promise<T> {
    const guard = new Guard('postgres', this.connection);
    return guard.run(() => handler(guardPostgres(this.connection, guard)));
  }

  plainStatements(): PlainStatements {
    return {
      dialect: 'postgres',
      name: this.#table,
      select: async (sql) => (await this.connection.query(sql)).rows.map(lastValue),
      execute: async (sql) => (await this.connection.query(sql)).rowCount ?? 0,
    };
  }

  async insert(row: BarrierRow): Promise<boolean> {
    const { rowCount } = await this.connection.query(this.#statements.insert, insertValues(row));
    return rowCount === 1;
  }

  async readReason(row: BarrierRow): Promise<unknown> {
    const { rows } = await this.connection.query(this.#statements.selectReason, keyValues(row));
    return rows[0]?.['reason'];
  }

  async readStored(row: BarrierRow): Promise<StoredRow | undefined> {
    return (
      await this.#queryResultColumn(this.#statements.select('reason, result'), keyValues(row))
    ).rows[0];
  }

  async storeResult(row: BarrierRow, text: string): Promise<void> {
    await this.#queryResultColumn(this.#statements.storeResult(), [...keyValues(row), text]);
  }

  async #queryResultColumn(statement: string, values: unknown[]): Promise<PgResult> {
    try {
      return await this.connection.query(statement, values);
    } catch (error) {
      throw withMissingColumnHint(error, this.#table, 'TEXT');
    }
  }

  /**
   * False if the handler has ended the transaction itself. After a failed statement it counts as
   * open: it cannot be queried then, but it cannot commit either.
   */
  async isStillOpen(): Promise<boolean> {
    try {
      const { rows } = await this.connection.query(
        `SELECT current_setting('${OPEN_FLAG_SETTING}', true) AS mark`,
      );
      return rows[0]?.['mark'] === 'open';
    } catch (error) {
      if (isError(error) && 'code' in error && error.code === IN_FAILED_TRANSACTION) return true;
      throw error;
    }
  }

  /**
   * Checks first that the transaction is still open, because outside one COMMIT succeeds with only
   * a warning. If the handler swallowed a failed statement, COMMIT returns the tag ROLLBACK.
   */
  async commit(): Promise<void> {
    if (!(await this.isStillOpen())) throw endedEarlyError();
    const { command } = await this.connection.query('COMMIT');
    if (command === 'COMMIT') return;
    throw new CommitUnknownError(
      'a statement in the handler failed: PostgreSQL rolled the transaction back',
    );
  }

  async rollback(): Promise<void> {
    await this.connection.query('ROLLBACK');
  }

  isReadOnlyError(error: unknown): boolean {
    return isError(error) && 'code' in error && error.code === READ_ONLY_TRANSACTION;
  }
}

/**
 * Creates a barrier on a pool of `pg`. In place of the pool, you can pass a client that you hold,
 * which the barrier does not release. The type argument gives your function pg's own type.
 *
 * @example
 * ```ts
 * import { barrierSchema, postgresBarrier } from 'assent/client';
 * import pg from 'pg';
 *
 * const pool = new pg.Pool();
 * for (const statement of barrierSchema('postgres')) await pool.query(statement);
 * const barrier = postgresBarrier<pg.PoolClient>(pool);
 * ```
 */
export function postgresBarrier<Connection extends PgConnection = PgConnection>(
  source: PgPool<NoInfer<Connection>> | NoInfer<Connection>,
  { table = DEFAULT_TABLE }: BarrierOptions = {},
): Barrier<Connection> {
  ignoreErrorEvents(source);
  // A client has `connect` too.
  return new SqlBarrier(
    () =>
      'processID' in source
        ? borrowSession(source as Connection, table)
        : openPostgresSession(source as PgPool<Connection>, table),
    source,
  );
}
