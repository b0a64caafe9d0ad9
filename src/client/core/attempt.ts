// One attempt of a call: of a handler, a step, a barrier's function or a workflow's function. It
// follows the async context, so that a request knows whether its code can be repeated.

import { AsyncLocalStorage } from 'node:async_hooks';
import { SYSTEM_CLOCK } from './clock.ts';
import { withDoubt } from './doubt.ts';
import { refusalIn } from './errors.ts';
import { PositionalGids } from './positional-gids.ts';
import { isPromise } from './realms.ts';

/** What runs even later is taken for independent work, such as a consumer that was started lazily. */
const LATE_MS_MAX = 60_000;

/**
 * All copies of the client in a process share this key, as when a library bundles its own copy.
 * Increment its number if `Attempt` loses a public member.
 */
const SHARED = Symbol.for('assent.attempts.2');
const shared = globalThis as { [SHARED]?: AsyncLocalStorage<Attempt | undefined> };
const attempts = shared[SHARED] ?? new AsyncLocalStorage<Attempt | undefined>();
shared[SHARED] = attempts;

/** Whose code an attempt runs. `call` is a handler's or a step's. */
type AttemptKind = 'call' | 'barrier' | 'workflow';

export function currentAttempt(): Attempt | undefined {
  return attempts.getStore();
}

/** Runs one attempt of the call with this key. */
export function asAttempt<T>(key: readonly string[], code: () => T, kind?: AttemptKind): T {
  const attempt = new Attempt(key, kind);
  try {
    const value = attempt.run(code);
    if (isPromise(value)) return attempt.endWith(value) as T;
    attempt.end(false);
    return value;
  } catch (error) {
    attempt.fail(error);
    throw error;
  }
}

export function isInAttempt(): boolean {
  return attempts.getStore()?.isOver === false;
}

/** The field `positional_gid` of a start that has no RequestId of its own. */
export function positionalGidFor(gid: string): string | undefined {
  return isInAttempt() ? currentAttempt()?.positionalGids.guardFor(gid) : undefined;
}

/** For a transaction or a signal that needs no RequestId. */
export function doubtIfRepeated(error: unknown): never {
  throw isInAttempt() ? withDoubt(error) : error;
}

export function outsideAttempt<T>(code: () => T): T {
  return attempts.run(undefined, code);
}

/** One execution of code that may be repeated. */
export class Attempt {
  readonly kind: AttemptKind;
  readonly positionalGids: PositionalGids;
  #lateUntilMs: number | undefined;

  /** `key` is the same in every attempt of the call. */
  constructor(key: readonly string[], kind: AttemptKind = 'call') {
    this.kind = kind;
    this.positionalGids = new PositionalGids(key);
  }

  get hasEnded(): boolean {
    return this.#lateUntilMs !== undefined;
  }

  /** Whether code in its context is independent work by now. */
  get isOver(): boolean {
    return this.#lateUntilMs !== undefined && SYSTEM_CLOCK.nowMs() >= this.#lateUntilMs;
  }

  run<T>(code: () => T): T {
    return attempts.run(this, code);
  }

  async endWith<T>(result: PromiseLike<T>): Promise<T> {
    try {
      const value = await result;
      this.end(false);
      return value;
    } catch (error) {
      this.fail(error);
      throw error;
    }
  }

  end(isRepeated: boolean): void {
    this.#lateUntilMs ??= isRepeated ? SYSTEM_CLOCK.nowMs() + LATE_MS_MAX : 0;
  }

  fail(error: unknown): void {
    this.end(refusalIn(error) === undefined);
  }
}
