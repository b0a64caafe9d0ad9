// Finds the occurrences that can run again, because every run that they had was rolled back whole.

import { outcomeOf } from '../../engine/patterns/index.ts';
import { readRemembered } from '../../engine/state/index.ts';
import { readTransaction, type Store } from '../../engine/store/index.ts';
import { gidOfOccurrence } from './schedule.ts';

const REPEATS_MAX = 9;
/**
 * The longest gid retention. A repeat must be remembered as long as the run before it, whatever the
 * schedule declares meanwhile, or its gid would look unused and the occurrence would run again.
 */
export const REPEAT_RETENTION_MS = 3_650 * 86_400_000;

export function isRepeat(gid: string): boolean {
  return /Z-t0\d$/.test(gid);
}

/** Undefined: neither a record nor a remembered outcome has the gid. */
async function isRolledBack({ reader }: Store, gid: string): Promise<boolean | undefined> {
  const run = await readTransaction(reader, gid, 'withoutPayloads');
  if (run !== undefined) return run.state.status === 'failed' && outcomeOf(run) === 'none';
  const remembered = await readRemembered(reader, gid);
  return remembered && remembered.ending === 'rolled-back';
}

/** A gid of its own, because barriers block the first. The zero sets it apart from a trigger's. */
async function gidOfRepeat(store: Store, first: string): Promise<string | undefined> {
  for (let count = 0; count <= REPEATS_MAX; count += 1) {
    const gid = count === 0 ? first : `${first}-t0${count}`;
    const wasRolledBack = await isRolledBack(store, gid);
    // If the first run is forgotten, nothing proves its rollback.
    if (wasRolledBack === undefined) return count === 0 ? undefined : gid;
    if (!wasRolledBack) return undefined;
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
