// The branch barrier on MongoDB, with the `mongodb` driver. Transactions need a replica set. A call
// inserts its `own` barrier row, and a compensation also the `origin` row: that of the op which it
// undoes (rules.ts).

import { setTimeout as sleep } from 'node:timers/promises';
import type { Branch } from '../branches/branch.ts';
import { CommitUnknownError, messageOf } from '../core/errors.ts';
import { isError } from '../core/realms.ts';
import {
  type BarrierOptions,
  type OpenCall,
  type ResultRows,
  TransactionalBarrier,
} from './barrier.ts';
import { LOCK_WAIT_SECONDS, stillOpenError } from './check-back.ts';
import { checkAddressee } from './database-id.ts';
import { noteIfCompensated } from './late-calls.ts';
import { claimId, findEarlier, incompleteRow } from './outbox.ts';
import { ClaimTakenError } from './pending.ts';
import type { StoredRow } from './results.ts';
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
import { runSteps } from './steps.ts';
import { checkTable, DEFAULT_TABLE } from './table.ts';

/** The subset of mongodb's ClientSession that is used. */
export interface MongoSession {
  startTransaction(options?: {
    readonly writeConcern: { readonly w: 'majority' };
    readonly readPreference: 'primary';
  }): void;
  commitTransaction(): Promise<unknown>;
  abortTransaction(): Promise<unknown>;
  endSession(): Promise<unknown>;
}
export interface MongoCollection {
  findOne(filter: object, options?: object): Promise<unknown>;
  insertOne(document: object, options?: object): Promise<unknown>;
  updateOne(filter: object, update: object, options?: object): Promise<unknown>;
  deleteOne?(filter: object, options?: object): Promise<unknown>;
  createIndex(
    keys: Readonly<Record<string, 1>>,
    options?: { readonly unique: boolean; readonly name: string },
  ): Promise<unknown>;
}
export interface MongoConnection<Session> {
  startSession(): Session;
  db(name: string): { collection(name: string): MongoCollection };
}

const DUPLICATE_KEY = 11_000;
/** The index exists under another name. */
const INDEX_OPTIONS_CONFLICT = 85;
const UNAUTHORIZED = 13;
const TIME_LIMIT_EXCEEDED = 50;
/** Transient transaction errors are retried for this long, with exponential backoff. */
const RETRY_MS_MAX = 20_000;
const BACKOFF_MS_MIN = 5;
const BACKOFF_MS_MAX = 250;
const TRANSIENT = 'TransientTransactionError';
const UNKNOWN_COMMIT = 'UnknownTransactionCommitResult';
/** A barrier row must survive a failover of the replica set. */
const DURABLE = { writeConcern: { w: 'majority' } } as const;
/** A write outside a transaction waits for the transactions that it conflicts with. */
const CHECK_BACK = { ...DURABLE, maxTimeMS: LOCK_WAIT_SECONDS * 1_000 } as const;
/** Transactions read from the primary, whatever the client's read preference. */
const TRANSACTION = { ...DURABLE, readPreference: 'primary' } as const;
/** Data that is not on a majority can be rolled back, and a secondary can be stale. */
const MAJORITY_READ = { readConcern: { level: 'majority' }, readPreference: 'primary' } as const;

function keyOf({ gid, branchId, op, barrierId }: BarrierRow) {
  return { gid, branch_id: branchId, op, barrier_id: barrierId };
}

function hasCode(error: unknown, ...codes: readonly unknown[]): boolean {
  return isError(error) && 'code' in error && codes.includes(error.code);
}

function hasLabel(error: unknown, label: string): boolean {
  const labels = isError(error) && 'errorLabels' in error ? error.errorLabels : undefined;
  return Array.isArray(labels) && labels.includes(label);
}

async function retrying<T>(
  isRetryable: (error: unknown) => boolean,
  deadlineMs: number,
  attempt: () => Promise<T>,
): Promise<T> {
  for (let backoffMs = BACKOFF_MS_MIN; ; backoffMs = Math.min(2 * backoffMs, BACKOFF_MS_MAX)) {
    try {
      return await attempt();
    } catch (error) {
      if (!isRetryable(error) || performance.now() >= deadlineMs) throw error;
    }
    await sleep(backoffMs * Math.random());
  }
}

/** Even at the commit, this label means that the transaction had no effect. */
function isTransient(error: unknown): boolean {
  return hasLabel(error instanceof CommitUnknownError ? error.cause : error, TRANSIENT);
}

async function commit(session: MongoSession, deadlineMs: number): Promise<void> {
  try {
    const isUnknown = (error: unknown) => hasLabel(error, UNKNOWN_COMMIT);
    await retrying(isUnknown, deadlineMs, () => session.commitTransaction());
  } catch (error) {
    throw new CommitUnknownError('the commit of the local transaction failed', error);
  }
}

export class MongoBarrier<Session extends MongoSession> extends TransactionalBarrier<Session> {
  /** A transaction that aborts may have read writes that a failover later rolls back. @internal */
  readonly readsUnconfirmed = true;
  readonly #client: MongoConnection<Session>;
  readonly #collection: MongoCollection;
  #indexed: Promise<void> | undefined;

  constructor(client: MongoConnection<Session>, table: string) {
    super();
    const [database = '', collection = 'barrier'] = checkTable(table).split('.');
    this.#client = client;
    this.#collection = client.db(database).collection(collection);
  }

  /** Creates the unique index and the database's id. The first calls do so too, if they may. */
  async createIndex(): Promise<void> {
    await this.#createIndex();
    this.#indexed = Promise.resolve();
    await this.databaseId();
  }

  async #createIndex(): Promise<void> {
    const keys = { gid: 1, branch_id: 1, op: 1, barrier_id: 1 } as const;
    await this.#collection.createIndex(keys, { unique: true, name: 'uniq_barrier' });
  }

  protected transact<T>(
    branch: Branch,
    rows: BarrierRows,
    work: (call: OpenCall<Session>) => Promise<T>,
  ): Promise<T> {
    return this.#inTransaction((session) => this.#run(session, branch, rows, work));
  }

  protected storeRefusal(own: BarrierRow): Promise<RefusalOutcome> {
    const [refused, ...undoing] = refusalRows(own);
    return this.#inTransaction(async (session) => {
      if (!(await this.#insert(refused, session))) {
        return { found: (await this.#rowsIn(session).readStored(own))?.reason };
      }
      for (const row of undoing) await this.#insert(row, session);
      return 'stored';
    });
  }

  protected readRow(row: BarrierRow): Promise<unknown> {
    return this.#inTransaction(
      async (session) => (await this.#rowsIn(session).readStored(row))?.reason,
    );
  }

  protected async insertRow(row: BarrierRow): Promise<void> {
    await this.#insert(row, undefined).catch((error: unknown) => {
      if (!hasCode(error, DUPLICATE_KEY)) throw error;
    });
  }

  protected async removeRow(row: BarrierRow): Promise<void> {
    if (this.#collection.deleteOne === undefined) throw new Error('the driver has no deleteOne');
    await this.#collection.deleteOne({ ...keyOf(row), reason: row.reason }, DURABLE);
  }

  /** If `work` throws, ending the session aborts the transaction. */
  async #inTransaction<T>(work: (session: Session) => Promise<T>): Promise<T> {
    await this.#ensureIndex();
    const deadlineMs = performance.now() + RETRY_MS_MAX;
    return await retrying(isTransient, deadlineMs, async () => {
      const session = this.#client.startSession();
      try {
        session.startTransaction(TRANSACTION);
        const result = await work(session);
        await commit(session, deadlineMs);
        return result;
      } finally {
        await session.endSession();
      }
    });
  }

  /**
   * Tries to create the unique index, and only warns if that fails. Without the index the barrier
   * is slow, and safe only among clients that derive `_id` from the row's key.
   */
  #ensureIndex(): Promise<void> {
    this.#indexed ??= this.#createIndex().catch((error: unknown) => {
      if (hasCode(error, INDEX_OPTIONS_CONFLICT)) return;
      if (!hasCode(error, UNAUTHORIZED, DUPLICATE_KEY)) this.#indexed = undefined;
      process.emitWarning(`the barrier cannot create its unique index: ${messageOf(error)}`);
    });
    return this.#indexed;
  }

  async queryPrepared(branch: Branch): Promise<void> {
    const row = checkBackRow(branch);
    await runSteps(checkAddressee(branch, this));
    await this.#ensureIndex();
    try {
      await this.#insert(row, undefined);
    } catch (error) {
      if (hasCode(error, TIME_LIMIT_EXCEEDED)) throw stillOpenError(error);
      // The message's sender committed between the read and the insert. Its row is read below.
      if (!hasCode(error, DUPLICATE_KEY)) throw error;
    }
    const found = await this.#collection.findOne(keyOf(row), MAJORITY_READ);
    checkBackResult((found as Readonly<Record<string, unknown>> | null)?.['reason']);
  }

  async #run<T>(
    session: Session,
    branch: Branch,
    { origin, own, claim, message, outbox }: BarrierRows,
    work: (call: OpenCall<Session>) => Promise<T>,
  ): Promise<T> {
    try {
      const rows = this.#rowsIn(session);
      const originInserted = origin !== undefined && (await this.#insert(origin, session));
      const isTaken = claim !== undefined && !(await this.#insert(claim, session));
      const inserted = { origin: originInserted, own: await this.#insert(own, session) };
      checkAgainstHints(branch, { origin, own }, inserted);
      const readReason = async (row: BarrierRow) => (await rows.readStored(row))?.reason;
      const found = inserted.own ? undefined : await readReason(own);
      await runSteps(noteIfCompensated(branch, own, found, readReason));
      checkFoundRow(branch, own, found);
      const why = skipReason(branch.op, inserted, found);
      if (why === undefined && isTaken) throw new ClaimTakenError();
      const identity = why === undefined ? outbox?.identity : undefined;
      if (outbox) {
        const claimed = { ...outbox, identity: incompleteRow(outbox.identity) };
        await runSteps((identity ? claimId : findEarlier)(this.#outboxIn(session), claimed));
      }
      if (why === undefined && message && !(await this.#insert(message, session)))
        throw messageDecidedError(message);
      const value = await work({ origin, own, why, rows });
      if (identity) await this.#complete(identity, session);
      return value;
    } catch (error) {
      // Ending the session also aborts, and only the first error matters.
      const wasOpen = await session.abortTransaction().then(
        () => true,
        () => false,
      );
      // The driver refuses to abort a transaction that the handler has committed.
      throw !wasOpen && abortsMessage(branch, error) ? endedEarlyError(error) : error;
    }
  }

  /** Also compares the reason, because after an early abort the row may be another attempt's. */
  async #complete(identity: BarrierRow, session: Session): Promise<void> {
    const filter = { ...keyOf(identity), reason: incompleteRow(identity).reason };
    await this.#collection.updateOne(filter, { $set: { reason: identity.reason } }, { session });
  }

  #outboxIn(session: Session): RowTransaction {
    return {
      insert: (row) => this.#insert(row, session),
      read: async (row) => {
        const found = (await this.#collection.findOne(keyOf(row), { session })) as {
          readonly reason: string;
          readonly create_time?: Date;
        } | null;
        if (found === null) return undefined;
        const ageSeconds = found.create_time && (Date.now() - Number(found.create_time)) / 1_000;
        return { reason: found.reason, transactionType: 'msg', ageSeconds };
      },
    };
  }

  #rowsIn(session: Session): ResultRows<Session> {
    return {
      connection: session,
      readStored: async (row) =>
        (await this.#collection.findOne(keyOf(row), { session })) as StoredRow | null,
      storeResult: async (row, result) => {
        await this.#collection.updateOne(keyOf(row), { $set: { result } }, { session });
      },
    };
  }

  /** Reads first, because a duplicate key would abort the whole transaction. */
  async #insert(row: BarrierRow, session: Session | undefined): Promise<boolean> {
    const found = await this.#collection.findOne(
      keyOf(row),
      session === undefined ? MAJORITY_READ : { session },
    );
    if (found !== null) return false;
    const { transactionType, reason } = row;
    const key = keyOf(row);
    const now = new Date();
    const document = {
      // Unique even where the index is missing.
      _id: JSON.stringify(Object.values(key)),
      trans_type: transactionType,
      ...key,
      reason,
      create_time: now,
      update_time: now,
    };
    await this.#collection.insertOne(document, session === undefined ? CHECK_BACK : { session });
    return true;
  }
}

export function mongoBarrier<Session extends MongoSession>(
  client: MongoConnection<Session>,
  { table = DEFAULT_TABLE }: BarrierOptions = {},
): MongoBarrier<Session> {
  return new MongoBarrier(client, table);
}
