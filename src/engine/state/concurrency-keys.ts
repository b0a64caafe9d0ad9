// The holder and the waiters of each concurrency key, as JSON documents. A key that nobody holds has
// no record.
//
//   0x15 'h' key    its holder, and the ends of its queue
//   0x15 'c' key    a copy of that while the key has waiters or is kept, so that these can be listed
//   0x15 'w' gid    a waiter's neighbours
//
// The queue is a doubly linked list, so its length does not affect the cost of joining or leaving.
//
// Invariant, asserted in constant time at every change
//   CK6. The ends of a queue fit its length, and a waiter's neighbours link back to it.

import { assertThat } from '../../raft/index.ts';
import { type ReadableState, readDocument, writeDocument } from './collections.ts';
import { gidBytes, gidOfBytes } from './keyspace.ts';
import type { MutableState } from './types.ts';

export interface KeyLock {
  readonly holder: string;
  readonly sinceMs: number;
  /** The holder has ended, or its records are lost, so only an operator frees the key. */
  readonly isKept?: true | undefined;
  readonly waiting: number;
  readonly first?: string | undefined;
  readonly last?: string | undefined;
}

export interface NamedLock extends KeyLock {
  readonly key: string;
}

interface Waiter {
  readonly key: string;
  readonly previous?: string | undefined;
  readonly next?: string | undefined;
}

export const KEY_LOCKS = { gte: '\x15', lt: '\x16' };
const HELD = '\x15h';
const CONTENDED = '\x15c';
const WAITER = '\x15w';

export function lockOf(state: ReadableState, key: string): KeyLock | undefined {
  return readDocument(state, HELD + gidBytes(key)) as KeyLock | undefined;
}

const isContended = (lock: KeyLock | undefined): boolean =>
  lock !== undefined && (lock.waiting > 0 || lock.isKept === true);

function hasValidEnds({ waiting, first, last }: KeyLock): boolean {
  if (first === undefined || last === undefined) return waiting === 0 && first === last;
  return first === last ? waiting === 1 : waiting > 1;
}

/** `before` is undefined if the key is free, and `after` to free it. */
export function writeLock(
  state: MutableState,
  key: string,
  before: KeyLock | undefined,
  after: KeyLock | undefined,
): void {
  assertThat(
    after === undefined || hasValidEnds(after),
    'CK6: the ends of a queue do not fit its length',
  );
  assertThat(
    after !== undefined || before?.first === undefined,
    'CK6: a key with waiters is freed',
  );
  const name = gidBytes(key);
  if (after === undefined) state.delete(HELD + name);
  // A new lock that is freed before the next flush never reaches the disk.
  else writeDocument(state, HELD + name, after, before === undefined);
  if (isContended(after)) writeDocument(state, CONTENDED + name, after);
  else if (isContended(before)) state.delete(CONTENDED + name);
}

function waiterOf(state: ReadableState, gid: string): Waiter | undefined {
  return readDocument(state, WAITER + gidBytes(gid)) as Waiter | undefined;
}

/** Undefined stands for an end of the queue. */
function assertAdjacent(
  state: ReadableState,
  lock: KeyLock,
  earlier: string | undefined,
  later: string | undefined,
): void {
  const next = earlier === undefined ? lock.first : waiterOf(state, earlier)?.next;
  const previous = later === undefined ? lock.last : waiterOf(state, later)?.previous;
  assertThat(next === later && previous === earlier, 'CK6: a link of a queue is broken');
}

function link(state: MutableState, gid: string | undefined, change: Omit<Waiter, 'key'>): void {
  if (gid !== undefined)
    writeDocument(state, WAITER + gidBytes(gid), { ...waiterOf(state, gid), ...change });
}

/** The key must be held. */
export function addWaiter(state: MutableState, key: string, gid: string): void {
  // A discarded transaction may have left its entry.
  removeWaiter(state, gid);
  const lock = lockOf(state, key);
  if (lock === undefined) throw new Error(`${gid} cannot wait for a key that nobody holds`);
  const { first = gid, last, waiting } = lock;
  assertAdjacent(state, lock, last, undefined);
  link(state, last, { next: gid });
  // A flush keeps new records out of the read cache.
  const isNew = waiterOf(state, gid) === undefined;
  writeDocument(state, WAITER + gidBytes(gid), { key, previous: last } satisfies Waiter, isNew);
  writeLock(state, key, lock, { ...lock, first, last: gid, waiting: waiting + 1 });
}

export function removeWaiter(state: MutableState, gid: string): void {
  const waiter = waiterOf(state, gid);
  const lock = waiter && lockOf(state, waiter.key);
  if (waiter === undefined || lock === undefined) return;
  const { key, previous, next } = waiter;
  assertAdjacent(state, lock, previous, gid);
  assertAdjacent(state, lock, gid, next);
  link(state, previous, { next });
  link(state, next, { previous });
  state.delete(WAITER + gidBytes(gid));
  writeLock(state, key, lock, {
    ...lock,
    first: previous === undefined ? next : lock.first,
    last: next === undefined ? previous : lock.last,
    waiting: lock.waiting - 1,
  });
}

/** The first waiters of a key, in their order. */
export function waitersOf(state: ReadableState, { first }: KeyLock, countMax: number): string[] {
  const gids: string[] = [];
  for (let gid = first; gid !== undefined && gids.length < countMax; ) {
    gids.push(gid);
    gid = waiterOf(state, gid)?.next;
  }
  return gids;
}

export const CONTENDED_RANGE = { gte: CONTENDED, lt: '\x15d' };

/** Decodes an entry of `CONTENDED_RANGE`. */
export function contendedLockOf([name, bytes]: readonly [string, Uint8Array]): NamedLock {
  const lock = readDocument({ get: () => bytes }, name) as KeyLock;
  return { key: gidOfBytes(name.slice(CONTENDED.length)), ...lock };
}
