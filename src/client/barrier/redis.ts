// The branch barrier on Redis, with `ioredis`: one script adjusts an amount and records the call.
// Each row of the barrier table (rules.ts) is one key. On a single server, keys and values are
// compatible with dtm's clients.
//
// On Redis Cluster a call's key must be in the amount's hash slot, which a check-back (the
// coordinator asking whether a message's sender committed) does not know. So dtm's key holds a
// pointer to that slot. It is written first and never changes, so all requests for one row resolve
// to the same key.
//
// Unlike dtm's script, this detects duplicates and empty compensations (whose action never ran)
// before it checks the amount, so the retry of a withdrawal that emptied the account is not a
// failure.
//
// Source: docs/internals/protocol.md §10.2.

import type { Branch } from '../branches/branch.ts';
import { FailureError, messageOf, UsageError } from '../core/errors.ts';
import { newGid } from '../core/gid.ts';
import { checkAddressee } from './database-id.ts';
import { noteIfCompensated } from './late-calls.ts';
import { isMarker } from './markers.ts';
import { ClaimTakenError } from './pending.ts';
import {
  ADJUST,
  DATABASE_ID_KEY,
  DELETE_IF_EQUAL,
  EVICTION_REPLY_PREFIX,
  GET_OR_KEEP,
  POINTER_PREFIX,
  RESULT_PREFIX,
  SET_IF_ABSENT,
} from './redis-scripts.ts';
import { keyInSlot, slotOf } from './redis-slots.ts';
import { resultText, storedResult } from './results.ts';
import {
  ACTION_REFUSED,
  BARRIER_CALL,
  type BarrierResult,
  type BarrierRow,
  type BarrierRows,
  checkBackRow,
  isNote,
  REFUSED,
  type RefusalOutcome,
  ROLLBACK,
  skipReason,
} from './rules.ts';
import { checkFoundRow, lostRecordError, reusedGidError, runInSequence } from './sequence.ts';
import { runSteps } from './steps.ts';

const DAY_SECONDS = 86_400;
const EXPIRY_SECONDS = 7 * DAY_SECONDS;
/** The sorted set of the keys that have no TTL. */
const EXPIRY_KEY = 'assent-barrier-expiry';
const CROSS_SLOT = 'CROSSSLOT';

/** The subset of ioredis that is used. */
export interface RedisClient {
  eval(script: string, keyCount: number, ...values: (string | number)[]): Promise<unknown>;
  readonly options?: { readonly keyPrefix?: string | undefined };
}

export interface RedisBarrierOptions {
  /**
   * How long a call stays on record. Default: 7 days. A later repeat or compensation fails, so make
   * it longer than any transaction.
   */
  readonly expirySeconds?: number;
  /** Accept any `maxmemory-policy`. A duplicate call whose key was evicted takes effect again. */
  readonly allowEviction?: boolean;
}

interface Adjustment extends BarrierRows {
  readonly key: string;
  readonly amount: number;
  readonly storesResult: boolean;
  /** Without a key of this call or of its origin, nothing may be done. */
  readonly needsRecord?: boolean;
}

/**
 * Escapes hyphens in a workflow's step name. Otherwise step `b-c` of gid `a` would get the key of
 * step `c` of gid `a-b`.
 */
function keyOf({ transactionType, gid, branchId, op, barrierId }: BarrierRow): string {
  const step = transactionType === 'workflow' ? branchId.replaceAll('-', '%2D') : branchId;
  return `${gid}-${step}-${op}-${barrierId}`;
}

/**
 * The key that records a refusal (the call threw a FailureError). It is separate from the call's
 * key, where dtm's clients write `rollback` for any call that never ran.
 */
function refusalKeyOf(row: BarrierRow): string {
  return `${keyOf(row)}-${REFUSED}`;
}

function argumentsOf({
  amount,
  storesResult,
  needsRecord,
  claim,
}: Adjustment): readonly (string | number)[] {
  return [amount, -amount, storesResult ? 'yes' : '', needsRecord ? 'yes' : '', claim ? 'yes' : ''];
}

/** Undefined if the value is not a pointer. */
function slotIn(value: unknown): number | undefined {
  const isPointer = typeof value === 'string' && value.startsWith(POINTER_PREFIX);
  return isPointer ? Number(value.slice(POINTER_PREFIX.length)) : undefined;
}

export class RedisBarrier {
  readonly #redis: RedisClient;
  readonly #expirySeconds: number;
  readonly #allowEviction: boolean;
  /**
   * Detected from the first cross-slot error, because a cluster behind a proxy looks like one
   * server.
   */
  #isCluster = false;
  /**
   * The requests in which a barrier call has found its record. The records of their later calls are
   * newer, so those cannot have expired either.
   */
  readonly #unexpired = new WeakSet<Branch>();

  constructor(redis: RedisClient, options: RedisBarrierOptions = {}) {
    const { expirySeconds = EXPIRY_SECONDS, allowEviction = false } = options;
    if (!/^[1-9]\d{0,14}$/.test(String(expirySeconds))) {
      throw new UsageError(`expirySeconds must be a positive integer, not ${expirySeconds}`);
    }
    this.#redis = redis;
    this.#expirySeconds = expirySeconds;
    this.#allowEviction = allowEviction;
  }

  /**
   * Idempotently adds `amount`, which may be negative, to the integer at `key`, and returns the new
   * integer as the result's value. Throws a FailureError if the key is missing or would go below
   * zero.
   */
  adjust(branch: Branch, key: string, amount: number): Promise<BarrierResult<number>> {
    return this.#start(branch, key, (rows) =>
      this.#adjust(branch, { key, amount, storesResult: false, ...rows }),
    );
  }

  /**
   * As `adjust`, but stores the new number, and returns it to every repeat. An action that comes
   * after its compensation throws a FailureError. An empty compensation returns undefined.
   */
  remember(branch: Branch, key: string, amount: number): Promise<number | undefined> {
    return this.#start(branch, key, async (rows) => {
      const adjusted = await this.#adjust(branch, { key, amount, storesResult: true, ...rows });
      if (adjusted.kind === 'done') return adjusted.value;
      const found = String(await this.#getOrSet(keyOf(rows.own)));
      const number = found.startsWith(RESULT_PREFIX)
        ? Number(found.slice(RESULT_PREFIX.length))
        : undefined;
      const stored = { reason: found, result: number === undefined ? null : resultText(number) };
      return storedResult(rows.own, stored) as number | undefined;
    });
  }

  async #adjust(branch: Branch, call: Adjustment): Promise<BarrierResult<number>> {
    const { key, amount, own, origin } = call;
    const needsRecord = branch.hints.ids.includes(own.barrierId) || this.#mayHaveExpired(branch);
    const adjustment = { needsRecord, ...call };
    if (!Number.isSafeInteger(amount)) throw new UsageError(`${amount} is not an integer amount`);
    if (branch.hints.isReused && (await this.#wouldUndo(call))) throw reusedGidError(branch);
    const reply = await this.#onServerOrCluster(() =>
      this.#isCluster ? this.#adjustInCluster(adjustment) : this.#adjustOnSingleServer(adjustment),
    );
    if (reply === 'LOST') throw lostRecordError(branch, call);
    // A compensation's own record can outlive those of the action's later calls.
    if (needsRecord && (origin === undefined || reply !== 'REPEATED')) this.#unexpired.add(branch);
    if (reply === 'PENDING') throw new ClaimTakenError();
    if (reply === 'FAILURE') throw new FailureError(`the amount at ${key} does not suffice`);
    const inserted = { own: reply !== 'REPEATED', origin: reply === 'EMPTY' };
    const why = skipReason(own.op, inserted, undefined);
    if (why === undefined) return { kind: 'done', value: Number(reply) };
    const read = (row: BarrierRow): Promise<unknown> => this.#read(row, key);
    const found = await read(own);
    await runSteps(noteIfCompensated(branch, own, found, read));
    if (found === REFUSED) checkFoundRow(branch, own, REFUSED);
    if (origin === undefined || !(await this.#isRefused(origin))) return { kind: 'skipped', why };
    checkFoundRow(branch, own, ACTION_REFUSED);
    return { kind: 'skipped', why: 'nothing-to-compensate' };
  }

  async #wouldUndo({ origin, own }: BarrierRows): Promise<boolean> {
    const done = origin && (await this.#getOrSet(keyOf(origin)));
    return (done ?? ROLLBACK) !== ROLLBACK && (await this.#getOrSet(keyOf(own))) === null;
  }

  #mayHaveExpired(branch: Branch): boolean {
    return branch.hints.ageSeconds >= this.#expirySeconds && !this.#unexpired.has(branch);
  }

  /** The refusal's key is written first, and counts only once the call's own key is `rollback`. */
  async #storeRefusal(
    { hints }: Branch,
    own: BarrierRow,
    amountKey: string,
  ): Promise<RefusalOutcome> {
    if (isNote(own)) {
      // First, so that whoever finds the note also finds its parts.
      for (const part of own.parts ?? []) await this.#getOrSet(keyOf(part), part.reason);
      const found = await this.#getOrSet(this.#noteKeyOf(own, amountKey), own.reason);
      return found === null ? 'stored' : { found };
    }
    const wasRefused = (await this.#getOrSet(refusalKeyOf(own), REFUSED)) !== null;
    const found = await this.#getOrSet(keyOf(own), ROLLBACK);
    if (found === null) return 'stored';
    // A pivot has no compensation, so only a refusal can have written that value.
    return { found: found === ROLLBACK && (hints.isPivot || wasRefused) ? REFUSED : found };
  }

  /** On a cluster a marker is in the amount's slot, so that the script which adjusts can read it. */
  #noteKeyOf(note: BarrierRow, amountKey: string): string {
    const [name, slot] = [keyOf(note), this.#slotOf(amountKey)];
    const isMoved = this.#isCluster && isMarker(note) && this.#slotOf(name) !== slot;
    return isMoved ? keyInSlot(slot, name) : name;
  }

  async #read(row: BarrierRow, amountKey: string): Promise<unknown> {
    const found = await this.#onServerOrCluster(() =>
      this.#setIfAbsent(this.#noteKeyOf(row, amountKey), ''),
    );
    return found === ROLLBACK && (await this.#isRefused(row)) ? REFUSED : (found ?? undefined);
  }

  async #isRefused(row: BarrierRow): Promise<boolean> {
    const read = (key: string) => this.#getOrSet(key);
    return (await read(refusalKeyOf(row))) !== null && (await read(keyOf(row))) === ROLLBACK;
  }

  /** The random id of this Redis, to which check-backs are addressed. */
  async databaseId(): Promise<string> {
    return String(await this.#eval(GET_OR_KEEP, [DATABASE_ID_KEY], [newGid()]));
  }

  async queryPrepared(branch: Branch): Promise<void> {
    const own = checkBackRow(branch);
    await runSteps(checkAddressee(branch, this));
    const isOld = this.#mayHaveExpired(branch);
    const found = await this.#getOrSet(keyOf(own), isOld ? '' : ROLLBACK);
    if (isOld && found === null) throw lostRecordError(branch, { own, origin: undefined });
    if ((found ?? ROLLBACK) === ROLLBACK) {
      throw new FailureError('the local transaction did not commit');
    }
  }

  #start<T>(branch: Branch, key: string, transact: (rows: BarrierRows) => Promise<T>): Promise<T> {
    return branch.calls.start(
      BARRIER_CALL,
      async () =>
        await runInSequence(branch, {
          transact,
          storeRefusal: (own) => this.#storeRefusal(branch, own, key),
          read: (row) => this.#read(row, key),
          remove: async (row) => {
            await this.#eval(DELETE_IF_EQUAL, [this.#noteKeyOf(row, key)], [row.reason]);
          },
        }),
    );
  }

  #getOrSet(key: string, value = ''): Promise<unknown> {
    return this.#onServerOrCluster(() => this.#setIfAbsent(key, value));
  }

  async #onServerOrCluster(run: () => Promise<unknown>): Promise<unknown> {
    const wasCluster = this.#isCluster;
    try {
      return await run();
    } catch (error) {
      if (wasCluster || !messageOf(error).includes(CROSS_SLOT)) throw error;
      this.#isCluster = true;
      return await run();
    }
  }

  #adjustOnSingleServer(adjustment: Adjustment): Promise<unknown> {
    const { key, own, origin, claim } = adjustment;
    const rows = [own, origin, claim].filter((row) => row !== undefined);
    return this.#eval(ADJUST, [key, ...rows.map(keyOf)], argumentsOf(adjustment));
  }

  async #adjustInCluster({ needsRecord, ...adjustment }: Adjustment): Promise<unknown> {
    const { key, own, origin, claim } = adjustment;
    const name = keyOf(own);
    // The compensated op may have changed an amount in another slot, so block that op with a
    // separate script first.
    const done =
      origin === undefined
        ? null
        : await this.#setIfAbsent(keyOf(origin), needsRecord ? '' : ROLLBACK);
    if (needsRecord && done === null)
      return (await this.#setIfAbsent(name, '')) === null ? 'LOST' : 'REPEATED';
    if (origin !== undefined && (done ?? ROLLBACK) === ROLLBACK)
      return (await this.#setIfAbsent(name, 'op')) === null ? 'EMPTY' : 'REPEATED';
    const slot = this.#slotOf(key);
    const isSameSlot = this.#slotOf(name) === slot;
    const found = await this.#eval(
      SET_IF_ABSENT,
      [name],
      [isSameSlot ? '' : `${POINTER_PREFIX}${slot}`],
    );
    const storedSlot = found === null ? slot : slotIn(found);
    if (storedSlot === undefined) return 'REPEATED';
    if (storedSlot === slot) {
      const marker = claim === undefined ? [] : [this.#noteKeyOf(claim, key)];
      return await this.#eval(
        ADJUST,
        [key, isSameSlot ? name : keyInSlot(slot, name), ...marker],
        argumentsOf(adjustment),
      );
    }
    if ((await this.#eval(SET_IF_ABSENT, [keyInSlot(storedSlot, name)], [''])) !== null)
      return 'REPEATED';
    throw new UsageError(`${name} was first tried with a key in another hash slot than ${key}`);
  }

  /** Sets a row to `value` if it is absent. Returns the old value, or null. */
  async #setIfAbsent(name: string, value: string): Promise<unknown> {
    const found = await this.#eval(SET_IF_ABSENT, [name], [value]);
    const slot = slotIn(found);
    return slot === undefined
      ? found
      : await this.#eval(SET_IF_ABSENT, [keyInSlot(slot, name)], [value]);
  }

  #slotOf(key: string): number {
    return slotOf((this.#redis.options?.keyPrefix ?? '') + key);
  }

  async #eval(
    script: string,
    keys: readonly [string, ...string[]],
    values: readonly (string | number)[],
  ): Promise<unknown> {
    const expiryKey = this.#isCluster ? keyInSlot(this.#slotOf(keys[0]), EXPIRY_KEY) : EXPIRY_KEY;
    const common = [this.#expirySeconds, this.#allowEviction ? 'yes' : ''];
    const reply = await this.#redis.eval(
      script,
      keys.length + 1,
      expiryKey,
      ...keys,
      ...common,
      ...values,
    );
    if (reply === CROSS_SLOT)
      throw new Error(`${CROSS_SLOT}: the barrier's key is in another slot`);
    if (typeof reply !== 'string' || !reply.startsWith(EVICTION_REPLY_PREFIX)) return reply;
    const policy = reply.slice(EVICTION_REPLY_PREFIX.length);
    throw new UsageError(
      `Redis has the maxmemory-policy ${policy} and may evict the barrier's keys: set noeviction or a volatile-* policy`,
    );
  }
}

export function redisBarrier(redis: RedisClient, options?: RedisBarrierOptions): RedisBarrier {
  return new RedisBarrier(redis, options);
}
