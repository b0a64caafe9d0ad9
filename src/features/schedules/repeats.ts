// Finds the occurrences that a backfill can repeat, because all of their runs were fully rolled
// back.

import { type AdminContext, load } from '../../engine/execution/index.ts';
import { outcomeOf } from '../../engine/patterns/index.ts';
import {
  type RememberedGid,
  readRemembered,
  rememberedIn,
  tombstoneIn,
} from '../../engine/state/index.ts';
import { readTransaction, type Store } from '../../engine/store/index.ts';
import type { Transaction } from '../../engine/transaction/index.ts';
import { gidOfOccurrence } from './schedule.ts';

const REPEATS_MAX = 9;
/**
 * The longest gid retention. A repeat must be remembered as long as the run before it, whatever
 * retention the schedule declares meanwhile. Otherwise the repeat's gid would look unused, and the
 * occurrence would run again.
 */
export const REPEAT_RETENTION_MS = 3_650 * 86_400_000;

const REPEAT_GID = /^(.+Z)-t0(\d)$/;

export function isRepeat(gid: string): boolean {
  return REPEAT_GID.test(gid);
}

/** The zero in the suffix, as in `-t01`, distinguishes a repeat's gid from a trigger's (`-t1`). */
function gidOfRun(first: string, repeatCount: number): string {
  return repeatCount === 0 ? first : `${first}-t0${repeatCount}`;
}

/** Returns undefined if the gid has neither a transaction nor a remembered outcome. */
function isRolledBack(
  run: Transaction | undefined,
  remembered: RememberedGid | undefined,
): boolean | undefined {
  if (run !== undefined) return run.state.status === 'failed' && outcomeOf(run) === 'none';
  return remembered && remembered.ending === 'rolled-back';
}

/**
 * Whether the gid is that of a repeat whose earlier run no longer counts as rolled back, for
 * example because an operator has restarted that run.
 */
export function isOutdatedRepeat(context: AdminContext, gid: string): boolean {
  const [, first, count] = REPEAT_GID.exec(gid) ?? [];
  if (first === undefined) return false;
  const earlier = gidOfRun(first, Number(count) - 1);
  const remembered = rememberedIn(tombstoneIn(context.state, earlier));
  return isRolledBack(load(context, earlier), remembered) !== true;
}

/**
 * Returns the gid for the next repeat, or undefined if the occurrence cannot be repeated. A repeat
 * needs a new gid, because barriers block the gid of a rolled-back run.
 */
async function gidOfRepeat({ reader }: Store, first: string): Promise<string | undefined> {
  for (let count = 0; count <= REPEATS_MAX; count += 1) {
    const gid = gidOfRun(first, count);
    const run = await readTransaction(reader, gid, 'withoutPayloads');
    const wasRolledBack = isRolledBack(run, await readRemembered(reader, gid));
    // If the first run is forgotten, nothing proves its rollback.
    if (wasRolledBack === undefined) return count === 0 ? undefined : gid;
    if (!wasRolledBack) return undefined;
  }
  return undefined;
}

/** Returns the gids for the repeats, keyed by the times of the occurrences that can be repeated. */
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
