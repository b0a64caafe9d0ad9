// Derives the gid of a trigger from its id, and counts the uses of each id. Pure.
//
// Invariants
//   OQ14. A trigger that a restore has lost gets the same gid again, so barriers recognize its run.
//   OQ15. An id that is reused after `REPEAT_MS` gets another gid. Under the first gid, barriers
//         would skip the run's steps, and the run would succeed without doing its work.

import { retentionTimeMs, timeJumpsOf } from '../../engine/execution/index.ts';
import {
  Journal,
  type MutableState,
  type ReadableState,
  readDocument,
  scheduleTriggerUseKey,
  writeDocument,
} from '../../engine/state/index.ts';
import type { ScheduleContext } from './schedule.ts';

/**
 * For this long, a trigger with the same id is a repeat. The gids that a handler starts are
 * remembered for the same time.
 */
export const REPEAT_MS = 90 * 86_400_000;
/**
 * How many expired keys each trigger deletes. With more than one, the keys of a past burst are
 * deleted faster than new keys are added.
 */
export const EXPIRED_PER_TRIGGER_MAX = 4;
/** The uses of an id are kept for as long as the longest gid retention. */
const USE_RETENTION_MS = 3_650 * 86_400_000;

interface TriggerId {
  /** The id of the schedule. */
  readonly id: string;
  readonly hash: string;
}

interface Use {
  readonly count: number;
  readonly timeMs: number;
  readonly isDropped?: true;
}

const USES = new Journal<TriggerId & Pick<Use, 'timeMs'>>(
  'schedule-trigger-uses',
  Number.POSITIVE_INFINITY,
);

/** Whether `durationMs` has passed since `sinceMs`, not counting jumps of the clocks. */
export function hasElapsed(context: ScheduleContext, sinceMs: number, durationMs: number): boolean {
  return retentionTimeMs(timeJumpsOf(context.state), sinceMs, context) >= sinceMs + durationMs;
}

function lastUseOf(state: ReadableState, { id, hash }: TriggerId): Use | undefined {
  return readDocument(state, scheduleTriggerUseKey(id, hash)) as Use | undefined;
}

function gidOf({ id, hash }: TriggerId, count: number): string {
  return `${id}@trigger-${hash}${count === 1 ? '' : `-${count}`}`;
}

/** The gid of the run that an earlier request with this id has queued. */
export function derivedGidOf(context: ScheduleContext, trigger: TriggerId): string | undefined {
  const use = lastUseOf(context.state, trigger);
  if (use === undefined || use.isDropped || hasElapsed(context, use.timeMs, REPEAT_MS))
    return undefined;
  return gidOf(trigger, use.count);
}

/**
 * Whether the id was given a derived gid within `REPEAT_MS`. A repeat must then get the same gid,
 * even if the earlier run was dropped.
 */
export function hasDerivedGid(context: ScheduleContext, trigger: TriggerId): boolean {
  const use = lastUseOf(context.state, trigger);
  return use !== undefined && !hasElapsed(context, use.timeMs, REPEAT_MS);
}

/** Records that a trigger with this id queues a run, and returns the run's gid. */
export function recordUse(context: ScheduleContext, trigger: TriggerId): string {
  const { state, timeMs } = context;
  const last = lastUseOf(state, trigger);
  const count =
    last === undefined ? 1 : last.count + Number(hasElapsed(context, last.timeMs, REPEAT_MS));
  deleteExpired(context);
  writeDocument(state, scheduleTriggerUseKey(trigger.id, trigger.hash), { count, timeMs });
  USES.append(state, () => ({ ...trigger, timeMs }));
  return gidOf(trigger, count);
}

/** Records that the run was dropped, so that a repeat queues it again under the same gid. */
export function recordDrop(state: MutableState, trigger: TriggerId, gid: string): void {
  const use = lastUseOf(state, trigger);
  if (use !== undefined && gidOf(trigger, use.count) === gid)
    writeDocument(state, scheduleTriggerUseKey(trigger.id, trigger.hash), {
      ...use,
      isDropped: true,
    });
}

function deleteExpired(context: ScheduleContext): void {
  const { state } = context;
  for (let count = 0; count < EXPIRED_PER_TRIGGER_MAX; count += 1) {
    const oldest = USES.get(state, USES.bounds(state).first);
    if (oldest === undefined || !hasElapsed(context, oldest.timeMs, USE_RETENTION_MS)) return;
    USES.shift(state);
    if (lastUseOf(state, oldest)?.timeMs === oldest.timeMs)
      state.delete(scheduleTriggerUseKey(oldest.id, oldest.hash));
  }
}
