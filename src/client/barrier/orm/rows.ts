// The barrier's statements in the transaction of an ORM.

import { invalidOption } from '../../core/arguments.ts';
import { CommitUnknownError, UsageError } from '../../core/errors.ts';
import { hasCode, unwrap } from '../driver-errors.ts';
import type { Dialect } from '../guard/statements.ts';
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
} from '../literals.ts';
import { READ_ONLY_ERRNOS } from '../mysql.ts';
import { IN_FAILED_TRANSACTION, OPEN_FLAG_SETTING, READ_ONLY_TRANSACTION } from '../postgres.ts';
import { type StoredRow, withMissingColumnHint } from '../results.ts';
import { type BarrierRow, endedEarlyError } from '../rules.ts';
import type { SqlRows } from '../sql-barrier.ts';
import type { OrmTransaction } from './adapter.ts';
import type { Gate } from './gate.ts';

const READ_ONLY_CODES = [READ_ONLY_TRANSACTION, ...READ_ONLY_ERRNOS.map(String)];

/** Whether the connection may lead to a primary that was demoted. */
export function isReadOnlyError(error: unknown): boolean {
  return hasCode(error, READ_ONLY_CODES);
}

/** Awaiting a query builder of Kysely or TypeORM runs nothing, so the call would succeed empty. */
function checkExecuted<T>(result: T): T {
  const isBuilder = (value: unknown): boolean => {
    const { execute, compile, getQuery } = Object(value) as Readonly<Record<string, unknown>>;
    return typeof execute === 'function' && typeof (compile ?? getQuery) === 'function';
  };
  if (![result].flat().some(isBuilder)) return result;
  throw new UsageError(
    "the barrier's function has returned a query that never ran. Call its execute()",
  );
}

export class OrmRows<Handle> implements SqlRows<Handle> {
  readonly connection: Handle;
  readonly #transaction: OrmTransaction<Handle>;
  readonly #dialect: Dialect;
  readonly #table: string;
  readonly #gate: Gate;
  #marked: { readonly own: BarrierRow; readonly reason: string } | undefined;

  constructor(transaction: OrmTransaction<Handle>, dialect: Dialect, table: string, gate: Gate) {
    this.connection = transaction.handle;
    this.#transaction = transaction;
    this.#dialect = dialect;
    this.#table = table;
    this.#gate = gate;
  }

  runGuarded<T>(handler: (handle: Handle) => Promise<T>): Promise<T> {
    // After an error, PostgreSQL itself rejects further statements.
    const isStillOpen = this.#dialect === 'mysql' ? () => this.isStillOpen() : undefined;
    return this.#gate.run(async () => checkExecuted(await handler(this.connection)), isStillOpen);
  }

  plainStatements(): PlainStatements {
    return {
      dialect: this.#dialect,
      name: this.#table,
      select: async (sql) => (await this.#transaction.query(sql)).map(lastValue),
      execute: (sql) => this.#transaction.execute(sql),
    };
  }

  async insert(row: BarrierRow): Promise<boolean> {
    if (this.#dialect === 'mysql') checkTrailingSpaces(row);
    const { insert } = literalStatements(this.#dialect, this.#table, row);
    const count: unknown = await this.#transaction.execute(insert);
    // Only 0 shows a repeat. Taking anything else for one would report success without the work.
    if (count === 0 || count === 1) return count === 1;
    throw invalidOption("the result of an adapter's execute", 'the number of affected rows', count);
  }

  readReason(row: BarrierRow): Promise<string | undefined> {
    return this.#readText(row, 'reason');
  }

  async checkDuplicate(row: BarrierRow): Promise<void> {
    if (this.#dialect !== 'mysql') return;
    checkFoundOnMysql(this.#table, row, await this.#read(row, FOUND_ON_MYSQL));
  }

  async readStored(row: BarrierRow): Promise<StoredRow> {
    const result = await this.#withResultColumn(this.#readText(row, 'result'));
    return { result, reason: await this.readReason(row) };
  }

  async storeResult(row: BarrierRow, text: string): Promise<void> {
    const { storeResult } = literalStatements(this.#dialect, this.#table, row);
    await this.#withResultColumn(
      this.#transaction.execute(storeResult(literal(this.#dialect, text))),
    );
  }

  /** On MySQL the mark is in the row, where it also shows a repeat that a procedure has committed. */
  async mark(own: BarrierRow): Promise<void> {
    const reason = incompleteReason();
    this.#marked = { own, reason };
    if (this.#dialect === 'postgres')
      await this.#value(`SELECT set_config('${OPEN_FLAG_SETTING}', 'open', true)`);
    else await this.#transaction.execute(markIncomplete(this.#table, 'LAST_INSERT_ID()', reason));
  }

  async isStillOpen(): Promise<boolean> {
    if (this.#marked === undefined) return true;
    if (this.#dialect === 'postgres') return (await this.#postgresState()) !== 'ended';
    return (await this.readReason(this.#marked.own)) === this.#marked.reason;
  }

  /** Throws unless a commit would include the call's rows. ORMs report success in either case. */
  async prepareCommit(): Promise<void> {
    if (this.#marked === undefined) return;
    const { own, reason } = this.#marked;
    if (this.#dialect === 'mysql') {
      const unmark = replaceReason(this.#table, own, reason, own.reason);
      if ((await this.#transaction.execute(unmark)) !== 1) throw endedEarlyError();
      return;
    }
    const state = await this.#postgresState();
    if (state === 'ended') throw endedEarlyError();
    if (state === 'open') return;
    throw new CommitUnknownError(
      'a statement in the handler failed: PostgreSQL rolled the transaction back',
    );
  }

  /** Ends the session from within, because few ORMs can discard a connection. */
  async disconnectIfReadOnly(error: unknown): Promise<void> {
    if (!isReadOnlyError(error)) return;
    try {
      if (this.#dialect === 'mysql') await this.#transaction.execute('KILL CONNECTION_ID()');
      else {
        await this.#transaction.execute('ROLLBACK');
        await this.#value('SELECT pg_terminate_backend(pg_backend_pid())');
      }
    } catch {
      // The statement fails when it works.
    }
  }

  async #postgresState(): Promise<'open' | 'failed' | 'ended'> {
    try {
      const mark = await this.#value(`SELECT current_setting('${OPEN_FLAG_SETTING}', true)`);
      return mark === 'open' ? 'open' : 'ended';
    } catch (error) {
      if (hasCode(error, [IN_FAILED_TRANSACTION])) return 'failed';
      throw error;
    }
  }

  /** On MySQL as hex, because Prisma 6 takes a column with a binary collation for bytes, and fails. */
  async #readText(row: BarrierRow, column: string): Promise<string | undefined> {
    if (this.#dialect !== 'mysql') return await this.#read(row, column);
    const hex = await this.#read(row, `HEX(CONVERT(COALESCE(${column}, 'null') USING utf8mb4))`);
    return hex === undefined ? undefined : Buffer.from(hex, 'hex').toString();
  }

  /** On MySQL a plain read would start the snapshot before the handler has waited for its locks. */
  #read(row: BarrierRow, column: string): Promise<string | undefined> {
    const select = literalStatements(this.#dialect, this.#table, row).select(column);
    return this.#value(this.#dialect === 'mysql' ? `${select} LOCK IN SHARE MODE` : select);
  }

  async #value(sql: string): Promise<string | undefined> {
    return (await this.#transaction.query(sql)).map(lastValue)[0];
  }

  async #withResultColumn<T>(statement: Promise<T>): Promise<T> {
    try {
      return await statement;
    } catch (error) {
      const type = this.#dialect === 'mysql' ? 'MEDIUMTEXT' : 'TEXT';
      const hinted = (inner: unknown): unknown => withMissingColumnHint(inner, this.#table, type);
      throw hinted(unwrap(error).find((inner) => hinted(inner) !== inner) ?? error);
    }
  }
}
