// The gids and signal ids that the application has not chosen. In code that is repeated, such as a
// handler or a step, they follow from the call and their position in it, so a repeat finds what an
// earlier attempt has started. Elsewhere they are random.
//
// Invariants
//   DI1. The requests of a sequence are sent one at a time, and none after one whose position holds
//        other content, or may have stayed empty. So a repeat that takes another order fails before
//        it sends a known request under a new id.
//   DI2. Code that outlives a failed attempt sends nothing, because the repeat does that work.

import { AsyncLocalStorage } from 'node:async_hooks';
import { SYSTEM_CLOCK } from './clock.ts';
import {
  CancelledError,
  GidTakenError,
  markOutcomeUnknown,
  messageOf,
  OngoingError,
  RefusedError,
  refusalIn,
  UnavailableError,
  UsageError,
} from './errors.ts';
import { gidFrom, newGid } from './gid.ts';
import { isPromise } from './realms.ts';

/** What runs even later is taken for independent work, such as a consumer that was started lazily. */
const LATE_MS_MAX = 60_000;
const SIGNAL_CONFLICT = /^the signal \S+ was sent before with /;
const ADVICE = 'Give it a gid or an id from your own data';
const POLL_WARNING = `a call that polls has started a transaction or sent a signal without an id, so all its polls count as one. ${ADVICE}`;

/** Copies of the client in one process share it, as when a library brings its own. */
const SHARED = Symbol.for('assent.attempts.1');
const shared = globalThis as { [SHARED]?: AsyncLocalStorage<Attempt | undefined> };
const attempts = shared[SHARED] ?? new AsyncLocalStorage<Attempt | undefined>();
shared[SHARED] = attempts;
let hasWarned = false;

export interface RequestId {
  readonly value: string;
  /** Set if the id is derived. */
  readonly position?: Position;
  /** Wraps the request that first stores the id. `hasContent`: a repeat can be told from another. */
  send<T>(request: () => Promise<T>, hasContent?: boolean): Promise<T>;
}

interface Position {
  /** The id that follows this one. */
  readonly next: string;
  /** Notes that `gid` stands for this one, which has rolled back. */
  replaceBy(gid: string): void;
}

/** `given`, or else the next id for `target`, which is empty for gids. */
export function requestId(given: string | undefined, target = '', random = newGid): RequestId {
  const id = (given ?? undefined) === undefined ? attempts.getStore()?.nextId(target) : undefined;
  return { value: id?.value ?? given ?? random(), send: (request) => request(), ...id };
}

/** Runs one attempt of the call with this key. */
export function asAttempt<T>(key: readonly string[], code: () => T, problem?: string): T {
  const attempt = new Attempt(key, problem);
  try {
    const value = attempt.run(code);
    if (isPromise(value)) value.then(attempt.end.bind(attempt, false), attempt.fail.bind(attempt));
    else attempt.end(false);
    return value;
  } catch (error) {
    attempt.fail(error);
    throw error;
  }
}

export function outsideAttempt<T>(code: () => T): T {
  return attempts.run(undefined, code);
}

/** One execution of code that may be repeated. */
export class Attempt {
  /** The first gids of the messages that were started anew, by their present ones. */
  readonly firstGids = new Map<string, string>();
  readonly #key: readonly string[];
  readonly #problem: string | undefined;
  readonly #sequences = new Map<string, Sequence>();
  #lateUntilMs: number | undefined;

  /** `key` begins with a gid. `problem` says why it does not identify the call. */
  constructor([gid = '', ...rest]: readonly string[], problem?: string) {
    this.#key = [attempts.getStore()?.firstGids.get(gid) ?? gid, ...rest];
    this.#problem = problem;
  }

  run<T>(code: () => T): T {
    return attempts.run(this, code);
  }

  end(isRepeated: boolean): void {
    this.#lateUntilMs ??= isRepeated ? SYSTEM_CLOCK.nowMs() + LATE_MS_MAX : 0;
  }

  fail(error: unknown): void {
    this.end(refusalIn(error) === undefined);
    if (hasWarned || this.#sequences.size === 0 || !(error instanceof OngoingError)) return;
    hasWarned = true;
    process.emitWarning(POLL_WARNING, 'DtmWarning');
  }

  nextId(target: string): Partial<RequestId> | undefined {
    const lateUntilMs = this.#lateUntilMs;
    if (lateUntilMs !== undefined && SYSTEM_CLOCK.nowMs() >= lateUntilMs) return undefined;
    const problem =
      lateUntilMs === undefined ? this.#problem : 'the call that it belongs to has failed';
    if (problem !== undefined) return { send: () => Promise.reject(notSent(problem)) };
    const sequence = this.#sequences.get(target) ?? new Sequence();
    this.#sequences.set(target, sequence);
    sequence.count += 1;
    // Transactions in flight have these gids, so the derivation must never change.
    const idAt = (count: number): string =>
      gidFrom([...this.#key, count, ...(target === '' ? [] : [target])]);
    const value = idAt(sequence.count);
    const replaceBy = (gid: string): void => void this.firstGids.set(gid, value);
    return {
      value,
      position: { next: idAt(sequence.count + 1), replaceBy },
      send: (request, hasContent = true) => sequence.send(value, request, hasContent),
    };
  }
}

/** Keeps DI1. */
class Sequence {
  count = 0;
  #openCount = 0;
  #last: Promise<unknown> = Promise.resolve();
  #blocker: { readonly id: string; readonly error: unknown } | undefined;

  async send<T>(id: string, request: () => Promise<T>, hasContent: boolean): Promise<T> {
    const run = () => this.#sendNow(id, request, hasContent);
    this.#openCount += 1;
    const sent = this.#openCount === 1 ? run() : this.#last.then(run);
    this.#last = sent.catch(() => undefined);
    return await sent;
  }

  async #sendNow<T>(id: string, request: () => Promise<T>, hasContent: boolean): Promise<T> {
    const blocker = this.#blocker;
    try {
      if (blocker !== undefined && blocker.id !== id)
        throw notSent(`an earlier one of its call has failed (${messageOf(blocker.error)})`);
      this.#blocker = undefined;
      return await request();
    } catch (error) {
      const isTaken =
        error instanceof GidTakenError ||
        (error instanceof RefusedError && SIGNAL_CONFLICT.test(error.message));
      if (isTaken) error.message += `. An earlier attempt of the call has used this id. ${ADVICE}`;
      // The repeat of a committed TCC is always taken, and the code may go on after it.
      const hasDiverged = isTaken && (hasContent || this.#openCount > 1);
      if (hasDiverged || error instanceof UnavailableError || error instanceof CancelledError)
        this.#blocker = { id, error };
      throw error;
    } finally {
      this.#openCount -= 1;
    }
  }
}

/** Another attempt may send it, so the caller must not pay in another way. */
function notSent(problem: string): UsageError {
  const message = `a transaction or a signal without an id was not sent, because ${problem}. ${ADVICE}`;
  return markOutcomeUnknown(new UsageError(message));
}
