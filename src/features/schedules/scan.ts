// Reads all schedules, for the questions that no index answers.

import type { LocalReplica } from '../../engine/replica/index.ts';
import { readDocument, scheduleRange } from '../../engine/state/index.ts';
import { requestSlice } from '../../server/http/pacing.ts';
import type { Schedule } from './schedule.ts';

const PAGE = { limit: 250, bytesMax: 512 * 1_024 };

/** Visits the schedules in the order of their ids. Other requests are served between two pages. */
export async function forEachSchedule(
  { store }: LocalReplica,
  visit: (schedule: Schedule) => void,
): Promise<void> {
  const timeSlice = requestSlice();
  for (let lastId = ''; ; ) {
    await timeSlice.yieldIfOver();
    const page = await store.reader.range({ ...scheduleRange('', lastId), ...PAGE });
    if (page.length === 0) return;
    for (const [key, bytes] of page) {
      const schedule = readDocument({ get: () => bytes }, key) as Schedule;
      visit(schedule);
      lastId = schedule.id;
    }
  }
}
