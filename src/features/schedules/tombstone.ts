// The tombstone of a deleted schedule. It holds the period of the last run until that period ends,
// so that a new schedule with the same id and other times cannot run that period again
// (transition.ts).

import {
  type MutableState,
  type ReadableState,
  readDocument,
  scheduleDueKey,
  scheduleTombstoneKey,
  writeDocument,
} from '../../engine/state/index.ts';
import {
  type Period,
  restoredMsOf,
  type Schedule,
  type ScheduleContext,
  wallMsOf,
} from './schedule.ts';

/**
 * The period that is assumed for a run that a restore may have lost, whose real period is unknown.
 */
const LOST_PERIOD_MS = 366 * 86_400_000;

export function tombstoneOf(state: ReadableState, id: string): Period | undefined {
  return readDocument(state, scheduleTombstoneKey(id)) as Period | undefined;
}

/**
 * Writes the tombstone with a due key, which makes the leader remove the tombstone when its period
 * ends. The schedule must be deleted already.
 */
export function writeTombstone(context: ScheduleContext, schedule: Schedule): void {
  const { state } = context;
  const { id, createdMs, last: known } = schedule;
  const restoredMs = restoredMsOf(context);
  const mayBeLost = restoredMs > (known?.scheduledMs ?? createdMs);
  const last = mayBeLost
    ? { scheduledMs: restoredMs, untilMs: restoredMs + LOST_PERIOD_MS }
    : known;
  if (last === null || last.untilMs <= wallMsOf(context)) return;
  writeDocument(state, scheduleTombstoneKey(id), last);
  writeDocument(state, scheduleDueKey(last.untilMs, id), null);
}

/** Removes the tombstone and returns it, unless its period ends after `untilMs`. */
export function takeTombstone(
  state: MutableState,
  id: string,
  untilMs = Number.POSITIVE_INFINITY,
): Period | undefined {
  const last = tombstoneOf(state, id);
  if (last === undefined || last.untilMs > untilMs) return undefined;
  state.delete(scheduleTombstoneKey(id));
  state.delete(scheduleDueKey(last.untilMs, id));
  return last;
}
