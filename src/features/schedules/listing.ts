// Reads one page of the list of schedules. Their states are not indexed, so a filter by state has
// to scan the schedules.

import type { CheckedInputOf, ResponseOf } from '../../contract/index.ts';
import { scheduleIdOfKey, scheduleRange } from '../../engine/state/index.ts';
import type { Call } from '../../server/admin/call.ts';
import { scheduleOf } from './schedule.ts';
import { stateOf, summaryOf } from './views.ts';

type Page = ResponseOf<'GET /v1/schedules'>;

/** Parsing this much takes a few milliseconds. */
const READ_BYTES_MAX = 512 * 1_024;
const FILTERED_READ_SIZE = 250;
const FILTERED_READS_MAX = 20;

export async function listSchedules(
  { prefix = '', state: wanted, cursor, limit }: CheckedInputOf<'GET /v1/schedules'>,
  { actor: { gidPrefix = '' }, replica: { store, admin } }: Call,
  nowMs: number,
): Promise<Page> {
  const schedules: Page['schedules'][number][] = [];
  const longer = prefix.length > gidPrefix.length ? prefix : gidPrefix;
  if (!longer.startsWith(prefix) || !longer.startsWith(gidPrefix)) return { schedules, next: null };
  const [size, readsMax] =
    wanted === undefined ? [limit, 1] : [FILTERED_READ_SIZE, FILTERED_READS_MAX];
  let lastId = cursor;
  for (let reads = 0; reads < readsMax; reads += 1) {
    const range = { ...scheduleRange(longer, lastId), limit: size, bytesMax: READ_BYTES_MAX };
    const entries = await store.reader.range(range);
    for (const [key] of entries) {
      lastId = scheduleIdOfKey(key);
      const schedule = scheduleOf(admin.state, lastId);
      if (schedule && (wanted === undefined || stateOf(admin.state, schedule, nowMs) === wanted))
        schedules.push(summaryOf(admin.state, schedule, nowMs));
      if (schedules.length === limit) return { schedules, next: lastId };
    }
    const bytes = entries.reduce((sum, [key, value]) => sum + key.length + value.length, 0);
    if (entries.length < size && bytes < READ_BYTES_MAX) return { schedules, next: null };
  }
  return { schedules, next: lastId };
}
