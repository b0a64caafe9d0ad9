// One attempt of a call: of a handler, a step, a barrier's function or a workflow's function. It
// follows the async context, and holds the state of ids by position (legacy/positions.ts).
//
// Invariants
//   DI2. Code that outlives a failed attempt sends nothing, because the repeat does that work.
//   DI3. A request that follows a rollback may be its fallback. It is sent only once the cluster has
//        recorded that no repeat starts the rolled-back transaction anew.

import { AsyncLocalStorage } from 'node:async_hooks';
import { ADVICE, notSent } from '../legacy/id-sequence.ts';
import { followsFrom } from '../legacy/passed-on.ts';
import { type Claim, type PositionalId, Positions } from '../legacy/positions.ts';
import { SYSTEM_CLOCK } from './clock.ts';
import { withDoubt } from './doubt.ts';
import {
  markOutcomeUnknown,
  messageOf,
  OngoingError,
  onceWarner,
  refusalIn,
  UsageError,
} from './errors.ts';
import { gidFrom } from './gid.ts';
import { isPromise } from './realms.ts';

/** What runs even later is taken for independent work, such as a consumer that was started lazily. */
const LATE_MS_MAX = 60_000;
/** From a cluster before version 14, and from a node before 0.23. */
const NO_RETENTION =
  /(a gid retention|options of steps), and this needs cluster version|no field \W*gid_retention_ms_min/;
const POLL_WARNING = `a call that polls has started a transaction or sent a signal without an id, so all its polls count as one. ${ADVICE}`;
const CALL_FAILED = 'the call that it belongs to has failed';

/**
 * Copies of the client in one process share it, as when a library brings its own. They may be of
 * other releases, so the public members of Attempt can only gain optional parts.
 */
const SHARED = Symbol.for('assent.attempts.1');
const shared = globalThis as { [SHARED]?: AsyncLocalStorage<Attempt | undefined> };
const attempts = shared[SHARED] ?? new AsyncLocalStorage<Attempt | undefined>();
shared[SHARED] = attempts;
const warnOnce = onceWarner();

export type DerivedId = PositionalId & { readonly attempt?: Attempt };

/** `isRemembered`: the request must ask for a long retention. */
export type Request<T> = (isRemembered: boolean, id: string) => Promise<T>;

/** The gid of a transaction, or the id of a signal, on its way to the cluster. */
export interface RequestId {
  /** Reading it fixes it. A request gets its id as an argument instead. */
  readonly value: string;
  /** Set if the id follows from its position. */
  readonly attempt?: Attempt | undefined;
  /** If present, `attempt` is known only once this has resolved. */
  settle?(): Promise<void>;
  /** Wraps the request that first stores the id. */
  send<T>(request: Request<T>): Promise<T>;
}

interface Rollback {
  /** False for a prepared message that may still be submitted. */
  readonly isCertain: boolean;
  /** Resolves to false if another attempt has started the transaction anew. */
  makeFinal(): Promise<boolean>;
  /** Whether this error of the attempt shows that no fallback has run. */
  isPassedOnBy?: (error: unknown) => boolean;
  /** Lets a repeat start it anew. It never rejects. */
  release?(): Promise<void>;
  /** The key of the barrier's function that has passed it on to this attempt. */
  readonly barrier?: string;
}

interface AttemptOptions {
  /** Why the key does not identify the call. */
  readonly problem?: string | undefined;
  /** The code is a barrier's function, so the attempt around it can catch its error. */
  readonly isBarrier?: boolean;
  readonly isWorkflow?: boolean;
  readonly onMessageCommit?: () => void;
}

export function currentAttempt(): Attempt | undefined {
  return attempts.getStore();
}

export function withheld(problem: string): DerivedId {
  return { send: () => Promise.reject(notSent(problem)) };
}

/** Runs one attempt of the call with this key. */
export function asAttempt<T>(key: readonly string[], code: () => T, options?: AttemptOptions): T {
  const attempt = new Attempt(key, options);
  try {
    const value = attempt.run(code);
    if (isPromise(value)) return attempt.endWith(value) as T;
    attempt.end(false);
    return value;
  } catch (error) {
    void attempt.fail(error);
    throw error;
  }
}

export function isInAttempt(): boolean {
  return attempts.getStore()?.isOver === false;
}

/** For a transaction or a signal that needs no RequestId. */
export function doubtIfRepeated(error: unknown): never {
  throw isInAttempt() ? withDoubt(error) : error;
}

export function outsideAttempt<T>(code: () => T): T {
  return attempts.run(undefined, code);
}

/** Call it with the error of a barrier's call, just before the application gets that. */
export function noteBarrierError(error: unknown): void {
  for (const rollback of attempts.getStore()?.rollbacks.values() ?? [])
    if (rollback.barrier !== undefined && rollback.isPassedOnBy?.(error) === true)
      rollback.isPassedOnBy = followsFrom(error);
}

/** One execution of code that may be repeated. */
export class Attempt {
  /** The first gids of the messages that were started anew, by their present ones. */
  readonly firstGids = new Map<string, string>();
  /** By the first gids of their transactions. */
  readonly rollbacks = new Map<string, Rollback>();
  /** An Attempt of 0.29 lacks it. */
  readonly canRelease?: boolean = true;
  /** Whether the code is a barrier's function. The Attempt of an older copy lacks it. */
  readonly isBarrier?: boolean | undefined;
  /** Absent for a workflow's function, and in the Attempt of an older copy. */
  readonly call?: { firstGid(): string; hasEnded(): boolean };
  /** Tells a handler or a step that the local transaction of a `doAndSubmit` has committed. */
  readonly onMessageCommit?: (() => void) | undefined;
  /** The rollbacks of the handler around a barrier's function. */
  readonly #outerRollbacks: ReadonlyMap<string, Rollback> | undefined;
  /** The attempt that gets the rollbacks which this one passes on. */
  readonly #catcher: Attempt | undefined;
  readonly #key: readonly string[];
  readonly #problem: string | undefined;
  /** The rollbacks at its failure, for the requests that were waiting then. */
  #lastRollbacks: readonly (readonly [string, Rollback])[] = [];
  /** No request may overtake them, because it would make their rollbacks final. */
  readonly #releases: Promise<void>[] = [];
  #hasPassedOn = false;
  #positions: Positions | undefined;
  #lateUntilMs: number | undefined;

  /** `key` begins with a gid. */
  constructor(
    [gid = '', ...rest]: readonly string[],
    { problem, isBarrier, isWorkflow, onMessageCommit }: AttemptOptions = {},
  ) {
    this.onMessageCommit = onMessageCommit;
    this.isBarrier = isBarrier;
    const outer = attempts.getStore();
    this.#outerRollbacks = outer?.rollbacks;
    this.#key = [outer?.firstGids.get(gid) ?? gid, ...rest];
    this.#problem = problem;
    if (isWorkflow !== true)
      this.call = {
        firstGid: () => gidFrom([...this.#key, 1]),
        hasEnded: () => this.#lateUntilMs !== undefined,
      };
    if (isBarrier !== true || outer?.canRelease !== true || outer.isOver) return;
    this.#catcher = outer;
    // The barrier runs its function again, so the handler has not got the earlier error.
    for (const [first, rollback] of outer.rollbacks) {
      if (rollback.barrier !== gidFrom(this.#key)) continue;
      outer.rollbacks.delete(first);
      this.#release(rollback);
    }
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
      await this.fail(error);
      throw error;
    }
  }

  end(isRepeated: boolean): void {
    this.#lateUntilMs ??= isRepeated ? SYSTEM_CLOCK.nowMs() + LATE_MS_MAX : 0;
    // The code may have paid without this client, and its response may get lost.
    for (const rollback of this.rollbacks.values())
      if (!isRepeated && rollback.isCertain) rollback.makeFinal().catch(() => undefined);
    this.rollbacks.clear();
  }

  /** Await it before the call is repeated. It never rejects. */
  async fail(error: unknown): Promise<void> {
    this.#lastRollbacks = [...this.rollbacks];
    for (const [gid, rollback] of this.#lastRollbacks) {
      if (rollback.isPassedOnBy?.(error) !== true) continue;
      this.#hasPassedOn = true;
      const passedOn = { isPassedOnBy: followsFrom(error), barrier: gidFrom(this.#key) };
      if (this.#catcher === undefined) this.#release(rollback);
      else this.#catcher.rollbacks.set(gid, { ...rollback, ...passedOn });
    }
    this.rollbacks.clear();
    const isRepeated = refusalIn(error) === undefined;
    this.end(isRepeated);
    if ((this.#positions?.sequences.size ?? 0) > 0 && isRepeated && error instanceof OngoingError)
      warnOnce(POLL_WARNING);
    await Promise.all(this.#releases);
  }

  #release(rollback: Rollback): void {
    if (rollback.release !== undefined) this.#releases.push(rollback.release());
  }

  nextId(target: string, claim?: Claim): DerivedId | undefined {
    if (this.isOver) return undefined;
    const problem = this.#lateUntilMs === undefined ? this.#problem : CALL_FAILED;
    if (problem !== undefined) return withheld(problem);
    this.#positions ??= new Positions(this.#key, (request, id) =>
      this.send(() => rememberedIfPossible(request), id),
    );
    return Object.assign(this.#positions.derive(target, claim), { attempt: this });
  }

  /** Keeps DI3. What the request starts in this process, such as a workflow, is not part of the call. */
  async send<T>(request: () => Promise<T>, id?: string): Promise<T> {
    // It would pass for a fallback.
    if (this.#hasPassedOn && id !== undefined) throw notSent(CALL_FAILED);
    if (this.#releases.length > 0) await Promise.all(this.#releases);
    const outer = this.#outerRollbacks ?? [];
    const late = id === undefined ? [] : [...this.#lastRollbacks, ...this.rollbacks];
    const rollbacks = this.#lateUntilMs === undefined ? [...outer, ...this.rollbacks] : late;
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
export async function rememberedIfPossible<T>(
  request: (isRemembered: boolean) => Promise<T>,
): Promise<T> {
  try {
    return await request(true);
  } catch (error) {
    if (!NO_RETENTION.test(messageOf(error))) throw error;
    return await request(false);
  }
}
