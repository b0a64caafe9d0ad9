// Finds the occurrences that can run again, because every run that they had was rolled back whole.

import { outcomeOf } from '../../engine/patterns/index.ts';
import { readRemembered } from '../../engine/state/index.ts';
import { readTransaction, type Store } from '../../engine/store/index.ts';
import { gidOfOccurrence } from './schedule.ts';

const REPEATS_MAX = 9;

/** A gid of its own, because barriers block the first. The zero sets it apart from a trigger's. */
async function gidOfRepeat(store: Store, first: string): Promise<string | undefined> {
  for (let count = 0; count <= REPEATS_MAX; count += 1) {
    const gid = count === 0 ? first : `${first}-t0${count}`;
    const run = await readTransaction(store.reader, gid, 'withoutPayloads');
    // Without the record of the first run, nothing proves its rollback.
    if (run === undefined)
      return count === 0 || (await readRemembered(store.reader, gid)) ? undefined : gid;
    if (run.state.status !== 'failed' || outcomeOf(run) !== 'none') return undefined;
  }
  return undefined;
}

/** The gids of the repeats, by their times. */
export async function repeatsOf(
  store: Store,
  id: string,
  times: readonly number[],
): Promise<Record<number, string>> {
  const repeats: Record<number, string> = {};
  for (const scheduledMs of times) {
    const gid = await gidOfRepeat(store, gidOfOccurrence(id, scheduledMs));
    if (gid !== undefined) repeats[scheduledMs] = gid;
  }
  return repeats;
}
