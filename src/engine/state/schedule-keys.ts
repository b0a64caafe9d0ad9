// The keys of schedules (features/schedules). Their values are JSON documents, and an id is ASCII.
//
//   0x16 'd' due id    every schedule and tombstone, by the time at which the leader must look at it
//   0x16 'g' id 00 hash how often, and when last, a trigger's id with this hash has got a gid
//   0x16 'r' id 00 key the gid of the run that a trigger with this idempotency key has queued
//   0x16 's' id        its settings and progress
//   0x16 't' id        the transaction that it starts
//   0x16 'x' id        the tombstone of a deleted schedule

import { gidBytes, type KeyRange, u48 } from './keyspace.ts';
import type { Key } from './types.ts';

const DUE = '\x16d';
const TRIGGER_USE = '\x16g';
const TRIGGER = '\x16r';
const SCHEDULE = '\x16s';
const TEMPLATE = '\x16t';
const TOMBSTONE = '\x16x';

export const SCHEDULES_BY_DUE: KeyRange = { gte: DUE, lt: '\x16e' };

export function scheduleKey(id: string): Key {
  return SCHEDULE + gidBytes(id);
}

export function scheduleTemplateKey(id: string): Key {
  return TEMPLATE + gidBytes(id);
}

export function scheduleTombstoneKey(id: string): Key {
  return TOMBSTONE + gidBytes(id);
}

export function scheduleTriggerKey(id: string, requestId: string): Key {
  return `${TRIGGER}${gidBytes(id)}\x00${gidBytes(requestId)}`;
}

export function scheduleTriggerUseKey(id: string, hash: string): Key {
  return `${TRIGGER_USE}${gidBytes(id)}\x00${hash}`;
}

export function scheduleDueKey(dueMs: number, id: string): Key {
  return DUE + u48(dueMs) + gidBytes(id);
}

export function scheduleIdOfKey(key: Key): string {
  return key.slice(SCHEDULE.length);
}

export function scheduleIdOfDueKey(key: Key): string {
  return key.slice(scheduleDueKey(0, '').length);
}

/** The schedules whose ids have the prefix, and sort after `after`. */
export function scheduleRange(prefix: string, after: string): KeyRange {
  const first = scheduleKey(prefix);
  const next = `${scheduleKey(after)}\x00`;
  const lt = `${first}\xff`;
  if (next <= first) return { gte: first, lt };
  return { gte: next < lt ? next : lt, lt };
}
