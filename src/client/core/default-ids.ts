// The gids and signal ids that the application has not chosen. In code that is repeated, such as a
// handler or a step, they follow from the call and their position in it, so a repeat finds what an
// earlier attempt has started. Elsewhere they are random.
//
// Invariants
//   DI1. The requests of a sequence are sent one at a time, and none after one whose position may
//        hold other content, or may have stayed empty. So a repeat that takes another order fails
//        before it sends a known request under a new id.
//   DI2. Code that outlives a failed attempt sends nothing, because the repeat does that work.
//   DI3. A start that follows a rollback may be its fallback. It is sent only once the cluster has
//        recorded that no repeat starts the rolled-back transaction anew.

import { AsyncLocalStorage } from 'node:async_hooks';
import { AlreadyEndedError } from './already-ended.ts';
import { SYSTEM_CLOCK } from './clock.ts';
import {
  GidTakenError,
  markOutcomeUnknown,
  messageOf,
  OngoingError,
  RefusedError,
  refusalIn,
  UsageError,
} from './errors.ts';
import { gidFrom, newGid } from './gid.ts';
import { isPromise } from './realms.ts';

/** What runs even later is taken for independent work, such as a consumer that was started lazily. */
const LATE_MS_MAX = 60_000;
const SIGNAL_CONFLICT = /^the signal \S+ was sent before with /;
const UNCOMPARED = /^current status '(succeed|submitted)', cannot /;
/** From a cluster before version 14, and from a node before 0.23. */
const NO_RETENTION =
  /(a gid retention|options of steps), and this needs cluster version|no field \W*gid_retention_ms_min/;
const ADVICE = 'Give it a gid or an id from your own data';
const POLL_WARNING = `a call that polls has started a transaction or sent a signal without an id, so all its polls count as one. ${ADVICE}`;

/** Copies of the client in one process share it, as when a library brings its own. */
const SHARED = Symbol.for('assent.attempts.1');
const shared = globalThis as { [SHARED]?: AsyncLocalStorage<Attempt | undefined> };
const attempts = shared[SHARED] ?? new AsyncLocalStorage<Attempt | undefined>();
shared[SHARED] = attempts;
let hasWarned = false;

type Request<T> = (isRemembered: boolean) => Promise<T>;

export interface RequestId {
  readonly value: string;
  /** Set if the id is derived. */
  readonly attempt?: Attempt;
  /** Wraps the request that first stores the id. `isRemembered`: it must ask for a long retention. */
  send<T>(request: Request<T>): Promise<T>;
}

interface Rollback {
  /** False for a prepared message that may still be submitted. */
  readonly isCertain: boolean;
  /** Resolves to false if another attempt has started the transaction anew. */
  makeFinal(): Promise<boolean>;
}

/** `given`, or else the next id for `target`, which is empty for gids. */
export function requestId(given: string | undefined, target = '', random = newGid): RequestId {
  const attempt = attempts.getStore();
  const id = (given ?? undefined) === undefined ? attempt?.nextId(target) : undefined;
  const send = <T>(request: Request<T>): Promise<T> =>
    attempt === undefined ? request(false) : attempt.send(() => request(false));
  return { value: id?.value ?? given ?? random(), send, ...id };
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
  /** By the first gids of their transactions. */
  readonly rollbacks = new Map<string, Rollback>();
  /** The rollbacks of the handler around a barrier's function. */
  readonly #outerRollbacks: ReadonlyMap<string, Rollback> | undefined;
  readonly #key: readonly string[];
  readonly #problem: string | undefined;
  readonly #sequences = new Map<string, Sequence>();
  #lateUntilMs: number | undefined;

  /** `key` begins with a gid. `problem` says why it does not identify the call. */
  constructor([gid = '', ...rest]: readonly string[], problem?: string) {
    const outer = attempts.getStore();
    this.#outerRollbacks = outer?.rollbacks;
    this.#key = [outer?.firstGids.get(gid) ?? gid, ...rest];
    this.#problem = problem;
  }

  run<T>(code: () => T): T {
    return attempts.run(this, code);
  }

  end(isRepeated: boolean): void {
    this.#lateUntilMs ??= isRepeated ? SYSTEM_CLOCK.nowMs() + LATE_MS_MAX : 0;
    // The code may have paid without this client, and its response may get lost.
    for (const rollback of this.rollbacks.values())
      if (!isRepeated && rollback.isCertain) rollback.makeFinal().catch(() => undefined);
    this.rollbacks.clear();
  }

  fail(error: unknown): void {
    this.rollbacks.clear();
    const isRepeated = refusalIn(error) === undefined;
    this.end(isRepeated);
    const isPoll = isRepeated && error instanceof OngoingError;
    if (hasWarned || this.#sequences.size === 0 || !isPoll) return;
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
    const value = gidFrom([...this.#key, sequence.count, ...(target === '' ? [] : [target])]);
    const send = <T>(request: Request<T>): Promise<T> =>
      sequence.send(value, () => this.send(() => rememberedIfPossible(request), value));
    return { value, attempt: this, send };
  }

  /** Keeps DI3. What the request starts in this process, such as a workflow, is not part of the call. */
  async send<T>(request: () => Promise<T>, id?: string): Promise<T> {
    const outer = this.#outerRollbacks ?? [];
    const rollbacks = this.#lateUntilMs === undefined ? [...outer, ...this.rollbacks] : [];
    for (const [gid, rollback] of rollbacks) {
      if (gid === id) continue;
      const isFinal = await rollback.makeFinal().catch((error: unknown) => {
        throw markOutcomeUnknown(error);
      });
      if (!isFinal) throw markOutcomeUnknown(new UsageError(`another attempt has retried ${gid}`));
      this.rollbacks.delete(gid);
    }
    return await outsideAttempt(request);
  }
}

/** A call can be retried for longer than the cluster keeps a finished transaction. */
async function rememberedIfPossible<T>(request: Request<T>): Promise<T> {
  try {
    return await request(true);
  } catch (error) {
    if (!NO_RETENTION.test(messageOf(error))) throw error;
    return await request(false);
  }
}

export function isRolledBack(error: unknown): boolean {
  const isRefused = error instanceof RefusedError || error instanceof AlreadyEndedError;
  return isRefused && error.outcome === 'none';
}

/** Whether the error shows that the position holds this request, or one that has had no effect. */
function isPositionSafe(error: unknown): boolean {
  if (!(error instanceof RefusedError)) return error instanceof OngoingError || isRolledBack(error);
  return error.transaction !== undefined || !UNCOMPARED.test(error.message);
}

/** Keeps DI1. */
class Sequence {
  count = 0;
  #last: Promise<unknown> = Promise.resolve();
  #blocker: { readonly id: string; readonly error: unknown } | undefined;

  send<T>(id: string, request: () => Promise<T>): Promise<T> {
    const sent = this.#last.then(() => this.#sendNow(id, request));
    this.#last = sent.catch(() => undefined);
    return sent;
  }

  async #sendNow<T>(id: string, request: () => Promise<T>): Promise<T> {
    const blocker = this.#blocker;
    if (blocker !== undefined && blocker.id !== id)
      throw notSent(`an earlier one of its call has failed (${messageOf(blocker.error)})`);
    this.#blocker = undefined;
    try {
      return await request();
    } catch (error) {
      const isTaken =
        error instanceof GidTakenError ||
        (error instanceof RefusedError && SIGNAL_CONFLICT.test(error.message));
      if (isTaken) error.message += `. An earlier attempt of the call has used this id. ${ADVICE}`;
      if (isTaken || !isPositionSafe(error)) this.#blocker = { id, error };
      // The earlier attempt may have made this very payment.
      throw isTaken ? markOutcomeUnknown(error) : error;
    }
  }
}

/** Another attempt may send it, so the caller must not pay in another way. */
function notSent(problem: string): UsageError {
  const message = `a transaction or a signal without an id was not sent, because ${problem}. ${ADVICE}`;
  return markOutcomeUnknown(new UsageError(message));
}
