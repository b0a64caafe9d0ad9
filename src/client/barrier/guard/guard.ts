// Decides what becomes of each statement that a handler sends on the connection of a barrier or an
// XA branch. Drivers run statements in the order of their calls, so whatever is admitted here runs
// before the final COMMIT or ROLLBACK.
//
// Invariants
//   CG1. No statement is admitted after the call has ended, or its handler has rolled it back.
//   CG2. A handler cannot commit: its own transaction is a savepoint.
//   CG3. A call of which a statement was rejected does not commit, even if it catches the error.

import { AsyncLocalStorage } from 'node:async_hooks';
import { UsageError } from '../../core/errors.ts';
import { endedEarlyError } from '../rules.ts';
import { classify, type Dialect } from './statements.ts';

const INNER = 'SAVEPOINT assent_inner';
const NO_OP = { postgres: 'SELECT WHERE false', mysql: 'DO 0' };

/** Taken now, so that the fake timers of a user's test do not stall a call. */
export const { setImmediate: nextTurn } = globalThis;
const callers = new AsyncLocalStorage<Guard>();

/**
 * The error for a statement that comes after its call has ended. If the call has succeeded without
 * the statement, this also warns, because the caller may ignore the error.
 */
export function lateStatementError(hasSucceeded: boolean): Error {
  const error = new UsageError(
    'the statement was not run: the barrier call or XA branch of this connection has ended. Await every statement within its function',
  );
  if (hasSucceeded) {
    process.emitWarning(
      'a barrier call or XA branch has succeeded without a statement that came after its function had returned',
      {
        type: 'DtmLateStatementWarning',
        detail: error.stack,
      },
    );
  }
  return error;
}

export class Guard {
  readonly #connection: object;
  readonly #dialect: Dialect;
  readonly #beforeProcedure: (() => void) | undefined;
  readonly #running = new Set<Promise<unknown>>();
  #isClosed = false;
  #hasSucceeded = false;
  #failure: Error | undefined;
  /** The open inner transactions. They share one savepoint. */
  #depth = 0;
  #hasOverlap = false;

  constructor(dialect: Dialect, connection: object, beforeProcedure?: () => void) {
    this.#beforeProcedure = beforeProcedure;
    this.#dialect = dialect;
    this.#connection = connection;
  }

  /**
   * The guard for a statement on this one's proxy. A later call on the same connection may use the
   * proxy, through a cached ORM or prepared statement. Late work has its own call's context (CG1).
   */
  forCaller(): Guard {
    const caller = this.#isClosed ? callers.getStore() : undefined;
    return caller !== undefined && caller.#connection === this.#connection ? caller : this;
  }

  /** Runs code of the handler. Drivers call back in the context of their socket. */
  within<T>(code: () => T): T {
    return callers.run(this, code);
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Throws unless the handler's work may be committed. */
  async run<T>(handler: () => Promise<T>): Promise<T> {
    try {
      const value = await this.within(handler);
      // Cutting off work that was not awaited, as in `forEach(async …)`, would commit half of it.
      // An ORM takes some ticks to send a statement, so there may be such work while none runs.
      do {
        await Promise.allSettled(this.#running);
        await new Promise((resolve) => nextTurn(resolve));
      } while (this.#running.size > 0);
      if (this.#depth > 0) this.forbid('the function returned with an inner transaction open');
      if (this.#failure !== undefined) throw this.#failure;
      this.#hasSucceeded = true;
      return value;
    } finally {
      this.#isClosed = true;
    }
  }

  /** Returns a new promise, so that a rejection which the handler ignores is still reported. */
  track(statement: Promise<unknown>): Promise<unknown> {
    this.#running.add(statement);
    return statement.finally(() => this.#running.delete(statement));
  }

  /** Returns the text to send, or the error with which the statement fails. */
  admit(sql: string): string | Error {
    if (this.#isClosed) return lateStatementError(this.#hasSucceeded);
    const statement = classify(this.#dialect, sql);
    // Also after a failure, so that cleaning up does not hide the handler's own error.
    if (statement.kind === 'rollback') return this.#rollback();
    if (this.#failure !== undefined) return this.#failure;
    switch (statement.kind) {
      case 'plain':
        return sql;
      case 'procedure':
        this.#beforeProcedure?.();
        return sql;
      case 'autocommit':
        return NO_OP[this.#dialect];
      case 'begin':
        return this.#begin(statement.modes);
      case 'commit':
        return this.#commit();
      case 'forbidden':
        return this.forbid(statement.problem);
    }
  }

  /** Keeps the call from committing (CG3). */
  forbid(problem: string, cause?: unknown): Error {
    this.#failure ??= new UsageError(`in a barrier call or XA branch, ${problem}`, cause);
    return this.#failure;
  }

  #begin(modes: string): string {
    this.#depth += 1;
    this.#hasOverlap = this.#depth > 1;
    const begin = this.#hasOverlap ? NO_OP[this.#dialect] : INNER;
    // The server rejects an isolation level that the transaction does not have.
    return modes === '' ? begin : `${begin}; SET TRANSACTION ${modes}`;
  }

  #commit(): string {
    const isLast = this.#depth === 1;
    this.#depth = Math.max(0, this.#depth - 1);
    return isLast ? `RELEASE ${INNER}` : NO_OP[this.#dialect];
  }

  #rollback(): string {
    if (this.#depth === 0) {
      this.#failure ??= endedEarlyError();
      return 'ROLLBACK';
    }
    this.#depth -= 1;
    // Overlapping inner transactions may have interleaved their statements, so this rollback could
    // also undo the work of one that has committed.
    if (this.#hasOverlap) {
      this.forbid('one of several open inner transactions rolled back. Run them one at a time');
    }
    return `ROLLBACK TO ${INNER}`;
  }
}
