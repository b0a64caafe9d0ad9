// The base of the branch barriers (deduplication tables that make a service's handlers idempotent)
// for databases with asynchronous transactions.

import type { Branch } from '../branches/branch.ts';
import { Attempt } from '../core/attempt.ts';
import { announceCommit } from './commit-channel.ts';
import { DATABASE_ROW, foundDatabaseId, newDatabaseRow } from './database-id.ts';
import { parseResult, resultText, rowToUndo, type StoredRow, storedResult } from './results.ts';
import {
  attemptKeyOf,
  BARRIER_CALL,
  type BarrierResult,
  type BarrierRow,
  type BarrierRows,
  type OutboxRows,
  type RefusalOutcome,
  type SkipReason,
} from './rules.ts';
import { runInSequence } from './sequence.ts';

export interface BarrierOptions {
  /** Default: `dtm_barrier.barrier`, and `barrier` on SQLite. */
  readonly table?: string;
}

/** A branch barrier: a deduplication table that makes a service's handlers idempotent. */
export interface Barrier<Connection> {
  /**
   * Runs `business` in a database transaction that also records the call. The barrier skips
   * `business` for a duplicate, for a compensation whose action never took effect, and for an
   * action that arrives after its compensation. Only the work on `connection` happens exactly once.
   *
   * If a handler makes several barrier calls, every retry must make them in the same order.
   *
   * @example
   * ```ts
   * await barrier.call(branch, (db) => db.query('UPDATE stock SET count = count + 1 WHERE id = 7'));
   * ```
   */
  call<T>(
    branch: Branch,
    business: (connection: Connection) => Promise<T>,
  ): Promise<BarrierResult<T>>;
  /**
   * Like `call`, but stores the result as JSON in the same transaction, and returns that result to
   * every retry. An action that arrives after its compensation throws a `FailureError`. A
   * compensation that has nothing to undo returns undefined.
   *
   * @example
   * ```ts
   * const paymentId = await barrier.remember(branch, async (db) => {
   *   const { rows } = await db.query('INSERT INTO payment (cents) VALUES ($1) RETURNING id', [cents]);
   *   return Number(rows[0].id);
   * });
   * ```
   */
  remember<T>(branch: Branch, business: (connection: Connection) => Promise<T>): Promise<T>;
  /** As `call`, for a compensation. `business` gets what `remember` stored for the action. */
  // oxlint-disable-next-line typescript/no-unnecessary-type-parameters -- Only the caller knows what was stored.
  undo<Result = unknown>(
    branch: Branch,
    business: (connection: Connection, result: Result) => Promise<unknown>,
  ): Promise<BarrierResult<unknown>>;
  /**
   * Serves a two-phase message's check-back: the coordinator asks whether the sender's local
   * transaction committed. Throws a FailureError if it did not.
   */
  queryPrepared(branch: Branch): Promise<void>;
  /** The random id in the barrier's table, to which check-backs are addressed. */
  databaseId(): Promise<string>;
}

/** Access to the results in the barrier table, within one database transaction. */
export interface ResultRows<Connection> {
  readonly connection: Connection;
  /** Runs a handler on a proxy of the connection, which confines it to this transaction. */
  runGuarded?<T>(handler: (connection: Connection) => Promise<T>): Promise<T>;
  readStored(row: BarrierRow): Promise<StoredRow | null | undefined>;
  storeResult(row: BarrierRow, text: string): Promise<void>;
}

/** An open database transaction in which a call's barrier rows were inserted. */
export interface OpenCall<Connection> extends BarrierRows {
  /** Why the handler is skipped, or undefined if it must run. */
  readonly why: SkipReason | undefined;
  readonly rows: ResultRows<Connection>;
}

async function runHandler<Connection, T>(
  { own, rows }: OpenCall<Connection>,
  handler: (connection: Connection) => Promise<T>,
): Promise<T> {
  // No rollback undoes a transaction that the handler starts, so a retry must find the same one.
  const attempt = new Attempt(attemptKeyOf(own), 'barrier');
  const watched = (connection: Connection): Promise<T> =>
    attempt.run(async () => await handler(connection));
  try {
    const value = await (rows.runGuarded?.(watched) ?? watched(rows.connection));
    const delay = announceCommit()?.delay;
    if (delay !== undefined) await delay;
    attempt.end(false);
    return value;
  } catch (error) {
    attempt.fail(error);
    throw error;
  }
}

export abstract class TransactionalBarrier<Connection> implements Barrier<Connection> {
  #hasDatabaseId = false;

  abstract queryPrepared(branch: Branch): Promise<void>;

  /** Commits if `work` returns, and rolls back if it throws. */
  protected abstract transact<T>(
    branch: Branch,
    rows: BarrierRows,
    work: (call: OpenCall<Connection>) => Promise<T>,
  ): Promise<T>;

  /**
   * Records in the call's own row that its handler threw a FailureError, so that a redelivery
   * cannot run it (sequence.ts). It changes no row that exists.
   */
  protected abstract storeRefusal(own: BarrierRow): Promise<RefusalOutcome>;

  /** The row's reason, or undefined. */
  protected abstract readRow(row: BarrierRow): Promise<unknown>;

  /** It changes no row that exists. */
  protected abstract insertRow(row: BarrierRow): Promise<void>;

  /** Deletes the row if it has this reason. */
  protected abstract removeRow(row: BarrierRow): Promise<void>;

  async databaseId(): Promise<string> {
    let id = await this.readRow(DATABASE_ROW);
    if (typeof id !== 'string') {
      await this.insertRow(newDatabaseRow());
      id = await this.readRow(DATABASE_ROW);
    }
    this.#hasDatabaseId = true;
    return foundDatabaseId(id);
  }

  /** An id that an attempt creates is lost with its rollback, and nobody could then answer its check-back. */
  async #beforeAttempt({ beforeConnect }: OutboxRows): Promise<void> {
    await beforeConnect();
    if (!this.#hasDatabaseId) await this.databaseId();
  }

  call<T>(
    branch: Branch,
    business: (connection: Connection) => Promise<T>,
  ): Promise<BarrierResult<T>> {
    return this.#start(branch, async (call) =>
      call.why === undefined
        ? { kind: 'done', value: await runHandler(call, business) }
        : { kind: 'skipped', why: call.why },
    );
  }

  remember<T>(branch: Branch, business: (connection: Connection) => Promise<T>): Promise<T> {
    return this.#start(branch, async (call) => {
      const { own, why, rows } = call;
      if (why !== undefined) return storedResult(own, await rows.readStored(own)) as T;
      const text = resultText(await runHandler(call, business));
      await rows.storeResult(own, text);
      return parseResult(text) as T;
    });
  }

  // oxlint-disable-next-line typescript/no-unnecessary-type-parameters -- Only the caller knows what was stored.
  undo<Result = unknown>(
    branch: Branch,
    business: (connection: Connection, result: Result) => Promise<unknown>,
  ): Promise<BarrierResult<unknown>> {
    return this.#start(branch, async (call) => {
      const { origin, why, rows } = call;
      const action = rowToUndo(branch, origin);
      if (why !== undefined) return { kind: 'skipped', why };
      const result = storedResult(action, await rows.readStored(action)) as Result;
      return {
        kind: 'done',
        value: await runHandler(call, (guarded) => business(guarded, result)),
      };
    });
  }

  #start<T>(branch: Branch, work: (call: OpenCall<Connection>) => Promise<T>): Promise<T> {
    return branch.calls.start(
      BARRIER_CALL,
      async () =>
        await runInSequence(branch, {
          transact: async (rows) => {
            if (rows.outbox) await this.#beforeAttempt(rows.outbox);
            return await this.transact(branch, rows, work);
          },
          storeRefusal: (own) => this.storeRefusal(own),
          read: (row) => this.readRow(row),
          remove: (row) => this.removeRow(row),
        }),
    );
  }
}
