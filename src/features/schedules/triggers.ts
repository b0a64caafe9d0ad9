// The idempotency keys of the triggers whose gids contain their time. trigger-ids.ts handles the
// triggers whose gids derive from their id. The keys outlive their schedule, because a request can
// be retried after the schedule was deleted and declared again.
//
// Invariants
//   OQ11. A repeat of a trigger within `REPEAT_MS` queues no second run.
//   OQ12. If a trigger's run was dropped, and certainly has not started, a repeat of the trigger
//         queues the run again.

import {
  Journal,
  type MutableState,
  type ReadableState,
  readDocument,
  scheduleTriggerKey,
  writeDocument,
} from '../../engine/state/index.ts';
import { type QueuedRun, restoreIndexOf, type Schedule, type ScheduleContext } from './schedule.ts';
import { EXPIRED_PER_TRIGGER_MAX, hasElapsed, REPEAT_MS, recordDrop } from './trigger-ids.ts';

/**
 * A schedule's record also lists this many of its last triggers. Data from before 1.0.0-rc.2 has
 * the triggers only in that list.
 */
const IN_SCHEDULE_MAX = 8;

interface Trigger {
  readonly id: string;
  readonly requestId: string;
  readonly gid: string;
  readonly timeMs: number;
}

const TRIGGERS = new Journal<Trigger>('schedule-triggers', Number.POSITIVE_INFINITY);

function storedGidOf(state: ReadableState, id: string, requestId: string): string | undefined {
  return readDocument(state, scheduleTriggerKey(id, requestId)) as string | undefined;
}

/**
 * Deletes the key only if it still names this gid. If a dropped trigger was repeated, the key
 * belongs to the later run.
 */
function deleteKey(state: MutableState, { id, requestId, gid }: Omit<Trigger, 'timeMs'>): void {
  if (storedGidOf(state, id, requestId) === gid) state.delete(scheduleTriggerKey(id, requestId));
}

/** The gid of the run that an earlier request with this key has queued. */
export function triggeredGidOf(
  context: ScheduleContext,
  { id, triggers }: Schedule,
  requestId: string,
): string | undefined {
  const { state, aheadOfWallMs = 0 } = context;
  const gid =
    storedGidOf(state, id, requestId) ??
    triggers.find((trigger) => trigger.requestId === requestId)?.gid;
  // An expired key stays until a later trigger deletes it, so its age is checked here. The gid
  // contains the trigger's time, rounded down to seconds.
  const timeMs = Date.parse(/@(.*Z)/.exec(gid ?? '')?.[1] ?? '') + 1_000 + aheadOfWallMs;
  return Number.isNaN(timeMs) || !hasElapsed(context, timeMs, REPEAT_MS) ? gid : undefined;
}

/** Stores the key, and returns the schedule's new `triggers`. */
export function rememberTrigger(
  context: ScheduleContext,
  { id, triggers }: Schedule,
  requestId: string,
  gid: string,
): Schedule['triggers'] {
  const { state, timeMs } = context;
  const all = [
    ...triggers.filter((trigger) => trigger.requestId !== requestId),
    { requestId, gid },
  ];
  // The triggers that a leader of an older release has queued have no key yet, so they get one now.
  for (const trigger of all) {
    if (trigger.requestId !== requestId && storedGidOf(state, id, trigger.requestId) !== undefined)
      continue;
    writeDocument(state, scheduleTriggerKey(id, trigger.requestId), trigger.gid);
    TRIGGERS.append(state, () => ({ id, ...trigger, timeMs }));
  }
  return all.slice(-IN_SCHEDULE_MAX);
}

/** Frees the keys of dropped runs, and returns the schedule's new `triggers`. */
export function forgetTriggers(
  state: MutableState,
  { id, triggers }: Schedule,
  dropped: readonly QueuedRun[],
): Schedule['triggers'] {
  for (const { gid, hash } of dropped) {
    if (gid !== undefined && hash !== undefined) recordDrop(state, { id, hash }, gid);
  }
  // Keep the keys of the runs that were queued before a restore. The old cluster may have started
  // those, and without its key a repeat would get a new gid.
  const restoreIndex = restoreIndexOf(state);
  const runs = dropped.filter(({ index }) => index > restoreIndex);
  for (const { gid, requestId } of runs) {
    if (gid !== undefined && requestId !== undefined) deleteKey(state, { id, requestId, gid });
  }
  return triggers.filter(({ requestId }) => !runs.some((run) => run.requestId === requestId));
}

export function deleteExpiredKeys(context: ScheduleContext): void {
  const { state } = context;
  for (let count = 0; count < EXPIRED_PER_TRIGGER_MAX; count += 1) {
    const oldest = TRIGGERS.get(state, TRIGGERS.bounds(state).first);
    if (oldest === undefined) return;
    if (!hasElapsed(context, oldest.timeMs, REPEAT_MS)) return;
    TRIGGERS.shift(state);
    deleteKey(state, oldest);
  }
}
