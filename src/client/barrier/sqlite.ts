// The branch barrier (a deduplication table) on SQLite, with better-sqlite3 or a compatible driver
// such as libsql. There is one synchronous connection, so the handler must be synchronous too, or
// other statements would join its transaction.

import { types } from 'node:util';
import type { Branch } from '../branches/branch.ts';
import { asAttempt } from '../core/attempt.ts';
import { UsageError } from '../core/errors.ts';
import type { BarrierOptions } from './barrier.ts';
import { announceCommit } from './commit-channel.ts';
import { checkAddressee, databaseIdIn } from './database-id.ts';
import { noteIfCompensated } from './late-calls.ts';
import { claimId, findEarlier } from './outbox.ts';
import { ClaimTakenError } from './pending.ts';
import {
  parseResult,
  resultText,
  rowToUndo,
  type StoredRow,
  storedResult,
  withMissingColumnHint,
} from './results.ts';
import type { FoundRow, RowTransaction } from './row-transaction.ts';
import {
  abortsMessage,
  attemptKeyOf,
  type BarrierResult,
  type BarrierRow,
  type BarrierRows,
  checkBackResult,
  checkBackRow,
  endedEarlyError,
  MSG_OP,
  messageDecidedError,
  type OutboxRows,
  type RefusalOutcome,
  refusalRows,
  SAVEPOINT,
  type SkipReason,
  skipReason,
} from './rules.ts';
import { checkAgainstHints, checkFoundRow, runInSequence } from './sequence.ts';
import { runSteps } from './steps.ts';
import {
  type BarrierStatements,
  barrierStatements,
  defaultTable,
  insertValues,
  keyValues,
} from './table.ts';

export interface SqliteDatabase {
  readonly inTransaction: boolean;
  exec(sql: string): unknown;
  prepare(sql: string): SqliteStatement;
}
export interface SqliteStatement {
  run(...values: unknown[]): { readonly changes: number | bigint };
  get(...values: unknown[]): unknown;
}

type Work<T> = (why: SkipReason | undefined, rows: BarrierRows) => T;

export class SqliteBarrier<Database extends SqliteDatabase> {
  readonly #database: Database;
  readonly #table: string;
  readonly #statements: BarrierStatements;
  readonly #outbox: RowTransaction = {
    insert: (row) => this.#insert(row),
    read: (row) => this.#read(row),
  };

  constructor(database: Database, table: string) {
    // Without it, a handler's error would leave its transaction open.
    if (typeof database.inTransaction !== 'boolean') {
      throw new UsageError(
        'sqliteBarrier needs a database of better-sqlite3 or libsql. This one has no inTransaction, like those of node:sqlite',
      );
    }
    this.#database = database;
    this.#table = table;
    this.#statements = barrierStatements('sqlite', table);
  }

  /**
   * Runs `business` in one transaction with the barrier, which commits at most once for each
   * branch, op and position among the handler's barrier calls. Each call takes the next position,
   * so a redelivered request must make its calls in the same order.
   */
  call<T>(branch: Branch, business: (database: Database) => T): BarrierResult<T> {
    checkFunctionFor(this, business);
    return this.#transact(branch, (why) =>
      why === undefined
        ? { kind: 'done', value: checkSynchronous(business(this.#database)) }
        : { kind: 'skipped', why },
    );
  }

  /**
   * As `call`, but stores the result as JSON in the same transaction, and returns it to every
   * retry. An action that arrives after its compensation throws a FailureError. A compensation
   * whose action never ran returns undefined.
   */
  remember<T>(branch: Branch, business: (database: Database) => T): T {
    checkFunctionFor(this, business);
    return this.#transact(branch, (why, { own }) => {
      if (why !== undefined) return this.#storedResult(own) as T;
      const text = resultText(checkSynchronous(business(this.#database)));
      this.#prepareForResult(this.#statements.storeResult()).run(text, ...keyValues(own));
      return parseResult(text) as T;
    });
  }

  /** As `call`, for a compensation. `business` gets what `remember` stored for the action. */
  // oxlint-disable-next-line typescript/no-unnecessary-type-parameters -- Only the caller knows what was stored.
  undo<Result = unknown>(
    branch: Branch,
    business: (database: Database, result: Result) => unknown,
  ): BarrierResult<unknown> {
    checkFunctionFor(this, business);
    return this.#transact(branch, (why, { origin }) => {
      const action = rowToUndo(branch, origin);
      if (why !== undefined) return { kind: 'skipped', why };
      const result = this.#storedResult(action) as Result;
      return { kind: 'done', value: checkSynchronous(business(this.#database, result)) };
    });
  }

  #transact<T>(branch: Branch, work: Work<T>): T {
    return runInSequence(branch, {
      transact: (rows) => this.#inTransaction(branch, rows, work),
      storeRefusal: (own) => this.#storeRefusal(own),
      read: (row) => this.#readReason(row),
      remove: (row) => this.#remove(row),
      isSynchronous: true,
    });
  }

  #checkNoTransaction(): void {
    if (this.#database.inTransaction) throw new UsageError('a transaction is open already');
  }

  #begin(): void {
    this.#checkNoTransaction();
    // Takes the write lock at once: two barriers cannot both read before either writes.
    this.#database.exec('BEGIN IMMEDIATE');
  }

  /**
   * Durably records that the handler rejected the call with a FailureError, so that its retries and
   * compensation are skipped.
   */
  #storeRefusal(own: BarrierRow): RefusalOutcome {
    const [refused, ...undoing] = refusalRows(own);
    this.#begin();
    try {
      if (!this.#insert(refused)) return { found: this.#readReason(own) };
      for (const row of undoing) this.#insert(row);
      this.#database.exec('COMMIT');
      return 'stored';
    } finally {
      rollBack(this.#database);
    }
  }

  /** `own` is this call's barrier row. For a compensation, `origin` is the row of its action. */
  #inTransaction<T>(
    branch: Branch,
    { origin, own, claim, message, outbox }: BarrierRows,
    work: Work<T>,
  ): T {
    this.#begin();
    try {
      this.#database.exec(`SAVEPOINT ${SAVEPOINT}`);
      const originInserted = origin !== undefined && this.#insert(origin);
      const isTaken = claim !== undefined && !this.#insert(claim);
      const inserted = { origin: originInserted, own: this.#insert(own) };
      checkAgainstHints(branch, { origin, own }, inserted);
      const found = inserted.own ? undefined : this.#readReason(own);
      const readReason = (row: BarrierRow): unknown => this.#readReason(row);
      void runSteps(noteIfCompensated(branch, own, found, readReason));
      checkFoundRow(branch, own, found);
      const why = skipReason(branch.op, inserted, found);
      if (why === undefined && isTaken) throw new ClaimTakenError();
      if (outbox) void runSteps((why ? findEarlier : claimId)(this.#outbox, outbox));
      if (why === undefined && message && !this.#insert(message))
        throw messageDecidedError(message);
      const result = asAttempt(attemptKeyOf(own), () => work(why, { origin, own }));
      if (why === undefined) announceCommit();
      if (!this.#isStillOpen()) throw endedEarlyError();
      this.#database.exec('COMMIT');
      return result;
    } catch (error) {
      const hasEndedEarly = abortsMessage(branch, error) && !this.#isStillOpen();
      rollBack(this.#database);
      throw hasEndedEarly ? endedEarlyError(error) : error;
    }
  }

  /**
   * Whether the barrier's transaction is still open. It tests the savepoint, which is gone even if
   * the handler has ended that transaction and begun another.
   */
  #isStillOpen(): boolean {
    try {
      this.#database.exec(`RELEASE ${SAVEPOINT}`);
      return true;
    } catch {
      return false;
    }
  }

  #storedResult(row: BarrierRow): unknown {
    const select = this.#prepareForResult(this.#statements.select('reason, result'));
    return storedResult(row, select.get(...keyValues(row)) as StoredRow | undefined);
  }

  #prepareForResult(statement: string): SqliteStatement {
    try {
      return this.#database.prepare(statement);
    } catch (error) {
      throw withMissingColumnHint(error, this.#table, 'TEXT');
    }
  }

  /**
   * Serves a check-back: the coordinator asks a two-phase message's sender whether its local
   * transaction committed. Throws a FailureError if it did not.
   */
  queryPrepared(branch: Branch): void {
    const row = checkBackRow(branch);
    // Its rollback would remove the row that blocks a late commit.
    this.#checkNoTransaction();
    void runSteps(checkAddressee(branch, this));
    this.#insert(row);
    checkBackResult(this.#readReason(row));
  }

  /** The random id in the barrier's table, to which check-backs are addressed. */
  databaseId(): string {
    const insert = (row: BarrierRow): boolean => {
      this.#checkNoTransaction();
      return this.#insert(row);
    };
    return runSteps(databaseIdIn({ ...this.#outbox, insert })) as string;
  }

  /** Whether a transaction with this id has committed. @internal */
  hasId({ identity, fence }: OutboxRows): boolean {
    if (this.#readReason(identity) !== undefined) return true;
    return fence !== undefined && this.#readReason(fence) === MSG_OP;
  }

  #readReason(row: BarrierRow): unknown {
    const select = this.#database.prepare(this.#statements.selectReason);
    return (select.get(...keyValues(row)) as StoredRow | undefined)?.reason;
  }

  #read(row: BarrierRow): FoundRow | undefined {
    const age = "strftime('%s', 'now') - strftime('%s', create_time)";
    const select = this.#database.prepare(this.#statements.select(`reason, ${age} AS age`));
    const found = select.get(...keyValues(row)) as { reason: string; age: unknown } | undefined;
    const ageSeconds = found?.age === null ? undefined : Number(found?.age);
    return found && { reason: found.reason, transactionType: 'msg', ageSeconds };
  }

  #remove(row: BarrierRow): void {
    const remove = `DELETE FROM ${this.#table} WHERE ${this.#statements.key} AND reason = ?`;
    this.#database.prepare(remove).run(...keyValues(row), row.reason);
  }

  #insert(row: BarrierRow): boolean {
    const { changes } = this.#database.prepare(this.#statements.insert).run(...insertValues(row));
    return Number(changes) === 1;
  }
}

/** Rolls back only if a transaction is open, because some SQLite errors end it themselves. */
function rollBack(database: SqliteDatabase): void {
  if (database.inTransaction) database.exec('ROLLBACK');
}

const NOT_SYNCHRONOUS =
  'the handler of a SQLite barrier must not return a promise, because its writes after an await would commit outside the transaction';

/** An async function must not even begin, because its writes after an `await` would commit alone. */
export function checkFunctionFor(barrier: unknown, business: unknown): void {
  if (barrier instanceof SqliteBarrier && types.isAsyncFunction(business))
    throw new UsageError(NOT_SYNCHRONOUS);
}

function checkSynchronous<T>(value: T): T {
  if (typeof value === 'object' && value !== null && 'then' in value)
    throw new UsageError(NOT_SYNCHRONOUS);
  return value;
}

export function sqliteBarrier<Database extends SqliteDatabase>(
  database: Database,
  { table = defaultTable('sqlite') }: BarrierOptions = {},
): SqliteBarrier<Database> {
  return new SqliteBarrier(database, table);
}
