// Confines a handler's statements to the transaction of its ORM. They run one at a time, because
// after a deadlock MySQL would commit each of those that were queued behind it.
//
// Invariants
//   OG1. No statement of a handler runs after the handler or its transaction has ended.
//   OG2. A handler cannot end the transaction, and one that tries does not commit.

import { AsyncLocalStorage } from 'node:async_hooks';
import { UsageError } from '../../core/errors.ts';
import { lateStatementError, nextTurn } from '../guard/guard.ts';
import { classify, type Dialect } from '../guard/statements.ts';
import { endedEarlyError } from '../rules.ts';
import type { StatementGate } from './adapter.ts';

/** Whose code is running: that of a handler, or else that of its barrier and ORM. */
const contexts = new AsyncLocalStorage<{ readonly gate: Gate; readonly isHandler: boolean }>();

export class Gate {
  readonly #dialect: Dialect;
  #state: 'unused' | 'open' | 'failed' | 'succeeded' = 'unused';
  #hasEnded = false;
  #failure: Error | undefined;
  #last: Promise<unknown> = Promise.resolve();
  #isStillOpen: (() => Promise<boolean>) | undefined;

  constructor(dialect: Dialect) {
    this.#dialect = dialect;
  }

  /** Runs the ORM's transaction, whose own statements pass. */
  async own(transaction: () => PromiseLike<unknown>): Promise<void> {
    try {
      await this.#asOwner(transaction);
    } finally {
      this.#hasEnded = true;
    }
  }

  /** Throws unless the handler's work may be committed. `isStillOpen` is asked after each error. */
  async run<T>(handler: () => Promise<T>, isStillOpen?: () => Promise<boolean>): Promise<T> {
    this.#isStillOpen = isStillOpen;
    this.#state = 'open';
    try {
      // Awaited within the context, because a query builder starts only then.
      const value = await contexts.run(
        { gate: this, isHandler: true },
        async () => await handler(),
      );
      // Cutting off work that was not awaited would commit half of it.
      for (let last: unknown; last !== this.#last; ) {
        last = this.#last;
        await last;
        await new Promise((resolve) => nextTurn(resolve));
      }
      if (this.#failure !== undefined) throw this.#failure;
      this.#state = 'succeeded';
      return value;
    } catch (error) {
      this.#state = 'failed';
      await this.#last;
      // The ORM may have wrapped it, or hidden it behind the error of a savepoint.
      throw this.#failure ?? error;
    }
  }

  readonly pass: StatementGate = async (sql, send) => {
    const context = contexts.getStore();
    if (context?.gate === this && !context.isHandler && !this.#hasEnded) return await send();
    const result = this.#last.then(() => this.#asOwner(() => this.#send(sql, send)));
    this.#last = result.catch(() => undefined);
    return await result;
  };

  async #send<T>(sql: string, send: () => PromiseLike<T>): Promise<T> {
    if (this.#state !== 'open') throw lateStatementError(this.#state === 'succeeded');
    if (this.#failure !== undefined) throw this.#failure;
    const statement = classify(this.#dialect, sql);
    if (statement.kind === 'forbidden') throw this.#forbid(statement.problem);
    if (statement.kind !== 'plain' && statement.kind !== 'procedure') {
      throw this.#forbid(
        `${statement.kind.toUpperCase()} is not allowed. Return to commit, throw to roll back, or use a nested transaction`,
      );
    }
    try {
      return await send();
    } catch (error) {
      const isOpen = await this.#isStillOpen?.().catch(() => false);
      if (isOpen === false) this.#failure ??= endedEarlyError(error);
      throw error;
    }
  }

  #asOwner<T>(code: () => PromiseLike<T>): Promise<T> {
    return contexts.run({ gate: this, isHandler: false }, async () => await code());
  }

  #forbid(problem: string): Error {
    this.#failure ??= new UsageError(`in a barrier call, ${problem}`);
    return this.#failure;
  }
}
