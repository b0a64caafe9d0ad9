// Runs one attempt of a message with an id, or of a start on commit: it claims the id, runs the
// application's code, prepares, commits and submits. barrier/outbox.ts has the rows.
//
// Invariants
//   OM1. The local transaction commits only after the cluster has accepted its content.
//   OM2. Only the barrier's answer aborts an attempt, and no failure of the cluster is an error
//        after the commit, because the check-back delivers.
//
// Source: docs/internals/protocol.md §10.8.

import { isDeepStrictEqual } from 'node:util';
import type { Barrier } from '../barrier/barrier.ts';
import { attemptGidOf, IdTakenError, outboxRows } from '../barrier/outbox.ts';
import {
  type BarrierResult,
  hasEndedEarly,
  MSG_OP,
  messageRow,
  type OutboxRows,
  type SkipReason,
} from '../barrier/rules.ts';
import { type PendingMessage, pendingMessages } from '../barrier/sequence.ts';
import { SqliteBarrier, type SqliteDatabase } from '../barrier/sqlite.ts';
import { Branch } from '../branches/branch.ts';
import { type Context, gidOf } from '../context.ts';
import type { AttemptOptions, CallOptions } from '../coordinator/coordinator.ts';
import { type FieldsOf, invalidOption } from '../core/arguments.ts';
import { currentAttempt, positionalGidFor } from '../core/attempt.ts';
import {
  AlreadyEndedError,
  CancelledError,
  CommitUnknownError,
  CoordinatorError,
  FailureError,
  GidTakenError,
  InvalidRequestError,
  markOutcomeUnknown,
  messageOf,
  UnavailableError,
  UsageError,
} from '../core/errors.ts';
import { newGid } from '../core/gid.ts';
import { PositionalGidError } from '../core/positional-gids.ts';
import { checkBackOnCommit } from './check-back-target.ts';
import { awaitCluster, bounded, REQUEST_MS_MAX, watchedPrepare } from './cluster-watch.ts';
import { bareMessage, checkDurable, resubmit } from './repeats.ts';
import { checkGid, type TransactionOptions, type TransactionRequest } from './transaction.ts';

export interface OnCommitOptions<Connection> extends CallOptions {
  /** A barrier on a SQL database, an ORM or MongoDB. */
  readonly barrier: Barrier<Connection> | SqliteBarrier<Connection & SqliteDatabase>;
  /** The queue of the workers that have the barrier. Give this or `checkBack`. */
  readonly queue?: string;
  /** The URL of a route that serves `barrier.queryPrepared`. */
  readonly checkBack?: string;
  /** Required in a handler or a step. The call is then the next barrier call of this branch. */
  readonly branch?: Branch;
}

export const ON_COMMIT_OPTIONS: FieldsOf<OnCommitOptions<unknown>> = {
  barrier: true,
  queue: true,
  checkBack: true,
  branch: true,
  signal: true,
};

/** The message of one attempt. */
export interface AttemptMessage {
  readonly gid: string;
  readonly positionalGid: string | undefined;
  readonly queryPrepared: string;
}

/** What a message and a start do differently. */
export interface Outgoing<Connection, T, Content> {
  readonly kind: 'message' | 'start';
  readonly id: string;
  /** The application's code. A barrier on MongoDB may run it again. */
  run(connection: Connection): T | Promise<T>;
  /** The content after the code has ended. On SQLite it is needed before, without `ended`. */
  content(ended?: { readonly value: T }): Content | Promise<Content>;
  prepare(message: AttemptMessage, content: Content, options: AttemptOptions): Promise<unknown>;
  /** Default: only the gid. */
  submission?(message: AttemptMessage, content: Content): TransactionRequest;
}

export interface Sent<T> {
  readonly result: BarrierResult<T>;
  /** The attempt that has committed, if one has. */
  readonly attemptGid: string | undefined;
}

/** Rejects the options that the cluster could act on only after the commit. */
export function checkOnCommit({ waitResult, onConflict }: TransactionOptions): void {
  if (waitResult === true) throw new UsageError('a transaction on commit cannot have waitResult');
  if (onConflict === 'refuse')
    throw new UsageError(
      "a transaction on commit cannot have onConflict: 'refuse', because the refusal would come after the commit",
    );
}

export async function onCommit<Connection, T, Content>(
  context: Context,
  options: OnCommitOptions<Connection>,
  outgoing: Outgoing<Connection, T, Content>,
): Promise<Sent<T>> {
  const { barrier, branch } = options;
  checkGid(outgoing.id);
  if (typeof (barrier as Partial<typeof barrier> | undefined)?.call !== 'function')
    throw new UsageError(
      'the option barrier must be a barrier on a SQL database, an ORM or MongoDB. Redis has no transaction that could wait for the cluster, so use the prepare and the submit of a message there',
    );
  const run = (): Promise<Sent<T>> => new OutboxAttempt(context, options, outgoing).run();
  const attempt = currentAttempt();
  const isInCall = attempt !== undefined && attempt.kind !== 'workflow' && !attempt.hasEnded;
  if (isInCall && attempt.kind === 'barrier')
    throw new UsageError(
      'a transaction on commit cannot be nested in a barrier call or in another transaction on commit, because it would commit even if the outer one rolled back. Move the outer work into its function',
    );
  if (branch === undefined) {
    if (!isInCall) return await run();
    throw new UsageError(
      "in a handler or a step, pass its branch as the option branch. Otherwise the branch's compensation would not undo the local transaction",
    );
  }
  if (!(branch instanceof Branch)) throw invalidOption('branch', "a handler's branch", branch);
  if (branch.transactionType === 'xa')
    throw new UsageError(
      'an XA branch cannot send on commit, because its own transaction commits only later',
    );
  if (branch.op === MSG_OP || pendingMessages.has(branch))
    throw new UsageError('a transaction on commit cannot be nested in a two-phase message');
  return await run();
}

/** Tracks the whole call in a handler, so that a missing `await` is noticed. */
export function trackedBy<T>(options: unknown, run: () => Promise<T>): Promise<T> {
  const { branch } = Object(options) as { readonly branch?: unknown };
  return branch instanceof Branch ? branch.calls.start('a transaction on commit', run) : run();
}

class OutboxAttempt<Connection, T, Content> {
  readonly #context: Context;
  readonly #options: OnCommitOptions<Connection>;
  readonly #outgoing: Outgoing<Connection, T, Content>;
  readonly #rows: OutboxRows;
  /** Of the attempt's message, as its check-back gets it. */
  readonly #own: Branch;
  readonly #pending: PendingMessage;
  readonly #positionalGid: string | undefined;
  readonly #checkBackOf: (databaseId: string) => string;
  #outage: (() => Error | undefined) | undefined;
  #prepared: { readonly message: AttemptMessage; readonly content: Content } | undefined;
  /** Set once only the commit is left. */
  #ended: { readonly value: T } | undefined;

  constructor(
    context: Context,
    options: OnCommitOptions<Connection>,
    outgoing: Outgoing<Connection, T, Content>,
  ) {
    const token = newGid();
    const row = messageRow(attemptGidOf(outgoing.id, token));
    this.#context = context;
    this.#options = options;
    this.#outgoing = outgoing;
    this.#checkBackOf = checkBackOnCommit(options);
    this.#rows = {
      ...outboxRows(outgoing.kind, outgoing.id, token),
      beforeConnect: async () => {
        this.#outage = await awaitCluster(context, row.gid, options.signal);
      },
      found: {},
    };
    this.#own = new Branch(row);
    // Take the positional gid now. It belongs to the calling code, but the prepare runs inside the
    // barrier's function.
    this.#positionalGid = positionalGidFor(outgoing.id);
    // Without a handler, the attempt's row is the call's own.
    this.#pending = { row: options.branch && row, outbox: this.#rows };
  }

  async run(): Promise<Sent<T>> {
    const { barrier } = this.#options;
    let result: BarrierResult<T>;
    try {
      result = await (barrier instanceof SqliteBarrier
        ? this.#transactOnSqlite(barrier)
        : this.#transact(barrier));
    } catch (error) {
      return await this.#afterError(error);
    }
    if (result.kind === 'skipped') return await this.#afterSkip(result.why);
    await this.#submit();
    return { result, attemptGid: this.#own.gid };
  }

  /** Only the barrier call that `call` starts takes the rows. */
  #withRows<Result>(call: (branch: Branch) => Result): Result {
    const { branch = this.#own } = this.#options;
    pendingMessages.set(branch, this.#pending);
    try {
      return call(branch);
    } finally {
      pendingMessages.delete(branch);
    }
  }

  #transact(barrier: Barrier<Connection>): Promise<BarrierResult<T>> {
    const business = async (connection: Connection): Promise<T> => {
      if (this.#pending.store === undefined)
        throw new UsageError('the option barrier must be a barrier of this copy of the client');
      // The id is claimed first, so a repeat needs no cluster.
      const outage = this.#outage?.();
      if (outage !== undefined) throw this.#notPrepared(outage);
      const value = await this.#outgoing.run(connection);
      await this.#prepare(await this.#outgoing.content({ value }));
      this.#ended = { value };
      return value;
    };
    const call = (work: typeof business) => this.#withRows((branch) => barrier.call(branch, work));
    return (
      this.#context.clock.transacting?.((crashed) =>
        call((connection) => Promise.race([business(connection), crashed])),
      ) ?? call(business)
    );
  }

  /** The transaction is synchronous, and cannot wait for the cluster. So the prepare comes first. */
  async #transactOnSqlite(
    barrier: SqliteBarrier<Connection & SqliteDatabase>,
  ): Promise<BarrierResult<T>> {
    const callsBefore = this.#options.branch?.barrierCount;
    this.#rows.found.databaseId = barrier.databaseId();
    if (!barrier.hasId(this.#rows)) await this.#prepare(await this.#outgoing.content());
    // A retry could number the calls in another order.
    if (this.#options.branch?.barrierCount !== callsBefore)
      throw new UsageError('on SQLite, await a transaction on commit before the next barrier call');
    const business = (connection: Connection): T => {
      if (this.#prepared === undefined) throw new Error('the id was pruned while it was read');
      return this.#outgoing.run(connection) as T;
    };
    return this.#withRows((branch) => barrier.call(branch, business));
  }

  async #prepare(content: Content): Promise<void> {
    if (this.#prepared !== undefined) {
      if (isDeepStrictEqual(content, this.#prepared.content)) return;
      throw this.#failureOf(new Error('the database has run the code again, with other content'));
    }
    const { gid } = this.#own;
    const queryPrepared = this.#checkBackOf(this.#rows.found.databaseId ?? '');
    const message = { gid, positionalGid: this.#positionalGid, queryPrepared };
    const prepare = (options: AttemptOptions) => this.#outgoing.prepare(message, content, options);
    try {
      await gidOf(gid).send(() => watchedPrepare(this.#context, prepare, this.#options.signal));
    } catch (error) {
      throw this.#notPrepared(error);
    }
    this.#prepared = { message, content };
  }

  #notPrepared(cause: unknown): Error {
    const failure = this.#failureOf(cause);
    // Another attempt of the handler may commit, so the error must not justify a fallback.
    return this.#options.branch === undefined ? failure : markOutcomeUnknown(failure);
  }

  /** Whatever has become of the request, the local transaction does not commit (OM1). */
  #failureOf(cause: unknown): Error {
    const { id } = this.#outgoing;
    const message = `nothing has committed, and a retry with the id ${id} is safe: ${messageOf(cause)}`;
    if (cause instanceof PositionalGidError) return cause;
    if (cause instanceof GidTakenError || cause instanceof AlreadyEndedError)
      return new GidTakenError(`nothing has committed: ${cause.message}`, { cause });
    if (cause instanceof UsageError) return new UsageError(message, cause);
    if (cause instanceof InvalidRequestError)
      return new InvalidRequestError(message, 'none', cause);
    if (cause instanceof CoordinatorError)
      return new CoordinatorError(message, cause.status, 'none');
    return this.#options.signal?.aborted === true
      ? new CancelledError(message, 'none', this.#options.signal.reason)
      : new UnavailableError(message, 'none', cause);
  }

  async #afterSkip(why: SkipReason): Promise<Sent<T>> {
    if (this.#prepared !== undefined) await this.#settle();
    return await this.#repeated(why);
  }

  async #afterError(error: unknown): Promise<Sent<T>> {
    const isInHandler = this.#options.branch !== undefined;
    const hasCommitted = this.#prepared === undefined ? false : await this.#settle();
    // In a handler, a skipped debit must not count as a success.
    if (isInHandler) throw error;
    const { id } = this.#outgoing;
    const { earlier } = this.#rows.found;
    if (error instanceof IdTakenError && earlier !== undefined) {
      await checkDurable(this.#options.barrier, id, earlier);
      return await this.#repeated('repeated');
    }
    if (hasCommitted === undefined) {
      const message = `it is not known whether the local transaction has committed. A retry with the id ${id} tells: ${messageOf(error)}`;
      throw new CommitUnknownError(message, error);
    }
    if (hasEndedEarly(error)) throw error;
    if (hasCommitted) {
      if (this.#ended === undefined) throw markOutcomeUnknown(error);
      return { result: { kind: 'done', ...this.#ended }, attemptGid: this.#own.gid };
    }
    if (!(error instanceof CommitUnknownError) || this.#prepared === undefined) throw error;
    const message = `nothing has committed, and a retry with the id ${id} is safe: ${error.message}`;
    throw new UnavailableError(message, 'none', error.cause ?? error);
  }

  /** Asks the barrier as the check-back does, and passes its answer on (OM2). Undefined: unknown. */
  async #settle(): Promise<boolean | undefined> {
    const { gid } = this.#own;
    try {
      await this.#options.barrier.queryPrepared(this.#own);
    } catch (error) {
      if (!(error instanceof FailureError)) {
        this.#context.onHiddenError(error, `check-back of ${gid}`);
        return undefined;
      }
      const request = { ...bareMessage(gid), rollbackReason: error.message };
      await this.#send('abort', request);
      return false;
    }
    await this.#submit();
    return true;
  }

  #submit(): Promise<void> {
    const { gid } = this.#own;
    const prepared = this.#prepared;
    const request = prepared && this.#outgoing.submission?.(prepared.message, prepared.content);
    return this.#send('submit', request ?? bareMessage(gid));
  }

  async #send(change: 'submit' | 'abort', request: TransactionRequest): Promise<void> {
    const { coordinator, onHiddenError } = this.#context;
    await bounded(this.#context, REQUEST_MS_MAX, (options) =>
      coordinator[change](request, options),
    ).catch((error: unknown) =>
      onHiddenError(error, `${change} of ${request.gid}, which is left to its check-back`),
    );
  }

  async #repeated(why: SkipReason): Promise<Sent<T>> {
    const { earlier } = this.#rows.found;
    if (earlier !== undefined) await resubmit(this.#context, this.#outgoing.id, earlier);
    return { result: { kind: 'skipped', why }, attemptGid: earlier?.attemptGid };
  }
}
