// The admin API's handlers that show and release concurrency keys.

import type { ResponseOf } from '../../contract/index.ts';
import { notHeldText, releaseConcurrencyKey, releaseProblem } from '../../engine/admin/index.ts';
import { contendedKeys } from '../../engine/queries/index.ts';
import { type KeyLock, lockOf, waitersOf } from '../../engine/state/index.ts';
import { readListed } from '../../engine/store/index.ts';
import { ApiError, type Call, type Handlers } from './call.ts';

type HeldKey = ResponseOf<'GET /v1/concurrency-keys'>['keys'][number];

/** A key with waiters counts as blocked once it has had the same holder for this long. */
export const BLOCKED_AFTER_MS = 60_000;

function viewOf(lock: KeyLock & { readonly key: string }): HeldKey {
  const { key, holder, sinceMs, isKept = false, waiting } = lock;
  return { key, holder, sinceMs, kept: isKept, waiting };
}

function heldLock({ replica }: Call, key: string): KeyLock {
  const lock = lockOf(replica.admin.state, key);
  if (lock === undefined) throw new ApiError('NO_SUCH_THING', notHeldText(key));
  return lock;
}

export async function blockedKeys({ replica }: Call, limit: number): Promise<readonly HeldKey[]> {
  const { locks } = await contendedKeys(replica.store.reader);
  const untilMs = replica.raft.logTimeNowMs() - BLOCKED_AFTER_MS;
  return locks
    .filter(({ isKept = false, sinceMs }) => isKept || sinceMs <= untilMs)
    .slice(0, limit)
    .map(viewOf);
}

export const concurrencyKeyHandlers = {
  'GET /v1/concurrency-keys': ({ limit }, call) =>
    call.read(async () => {
      const { store, raft } = call.replica;
      const { locks, isComplete } = await contendedKeys(store.reader);
      const keys = locks.slice(0, limit).map(viewOf);
      return { keys, count: locks.length, complete: isComplete, nowMs: raft.logTimeNowMs() };
    }),

  'GET /v1/concurrency-keys/{key}': async ({ key, limit }, call) => {
    await call.read(() => undefined);
    const { admin, raft } = call.replica;
    const lock = heldLock(call, key);
    const waiters = waitersOf(admin.state, lock, limit);
    return { ...viewOf({ key, ...lock }), waiters, nowMs: raft.logTimeNowMs() };
  },

  'POST /v1/concurrency-keys/{key}/release': async ({ reason, dryRun, ...release }, call) => {
    if (!dryRun) {
      const { index, result } = await call.propose(releaseConcurrencyKey, release, reason);
      return { ...release, next: result, index };
    }
    const stored = await call.read(() => readListed(call.replica.store.reader, release.holder));
    const lock = heldLock(call, release.key);
    const problem = releaseProblem(release, lock, stored);
    if (problem !== undefined) throw new ApiError('NOT_POSSIBLE', problem);
    return { ...release, next: lock.first ?? null, index: null };
  },
} satisfies Partial<Handlers>;
