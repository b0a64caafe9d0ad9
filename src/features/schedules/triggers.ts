// The idempotency keys of triggers. They outlive their schedule, because a request can be retried
// after it was deleted and declared again.
//
// Invariants
//   OQ11. A repeat of a trigger within `RETENTION_MS` queues no second run.
//   OQ12. If its run was dropped, and certainly has not started, a repeat queues it again.

import { retentionTimeMs, timeJumpsOf } from '../../engine/execution/index.ts';
import {
  Journal,
  type MutableState,
  type ReadableState,
  readDocument,
  scheduleTriggerKey,
  writeDocument,
} from '../../engine/state/index.ts';
import { type QueuedRun, restoreIndexOf, type Schedule, type ScheduleContext } from './schedule.ts';

/** As long as the gids that a handler starts are remembered. */
const RETENTION_MS = 90 * 86_400_000;
/** More than one, so that the keys of a past burst are deleted faster than new ones come. */
const EXPIRED_PER_TRIGGER_MAX = 4;
/** Releases before 1.0.0-rc.2 know only the triggers in the schedule, and may lead again. */
const IN_SCHEDULE_MAX = 8;

interface Trigger {
  readonly id: string;
  readonly requestId: string;
  readonly timeMs: number;
}

const TRIGGERS = new Journal<Trigger>('schedule-triggers', Number.POSITIVE_INFINITY);

/** Null if the run was dropped. Such a key stays, because its record in the journal does. */
function storedGidOf(
  state: ReadableState,
  id: string,
  requestId: string,
): string | null | undefined {
  return readDocument(state, scheduleTriggerKey(id, requestId)) as string | null | undefined;
}

/** The gid of the run that an earlier request with this key has queued. */
export function triggeredGidOf(
  state: ReadableState,
  { id, triggers }: Schedule,
  requestId: string,
): string | undefined {
  const gid = storedGidOf(state, id, requestId);
  return gid ?? triggers.find((trigger) => trigger.requestId === requestId)?.gid;
}

/** Stores the key, and returns the schedule's new `triggers`. */
export function rememberTrigger(
  context: ScheduleContext,
  { id, triggers }: Schedule,
  requestId: string,
  gid: string,
): Schedule['triggers'] {
  const { state, timeMs } = context;
  deleteExpired(context);
  const all = [...triggers, { requestId, gid }];
  // Those that an older leader has queued have no key yet.
  for (const trigger of all) {
    const stored = storedGidOf(state, id, trigger.requestId);
    if (typeof stored === 'string') continue;
    writeDocument(state, scheduleTriggerKey(id, trigger.requestId), trigger.gid);
    if (stored === undefined)
      TRIGGERS.append(state, () => ({ id, requestId: trigger.requestId, timeMs }));
  }
  return all.slice(-IN_SCHEDULE_MAX);
}

/** Frees the keys of dropped runs, and returns the schedule's new `triggers`. */
export function forgetTriggers(
  state: MutableState,
  { id, triggers }: Schedule,
  dropped: readonly QueuedRun[],
): Schedule['triggers'] {
  // The cluster that a backup came from may have started the others.
  const restoreIndex = restoreIndexOf(state);
  const runs = dropped.filter(({ index }) => index > restoreIndex);
  for (const { gid, requestId } of runs) {
    if (requestId !== undefined && storedGidOf(state, id, requestId) === gid)
      writeDocument(state, scheduleTriggerKey(id, requestId), null);
  }
  return triggers.filter(({ requestId }) => !runs.some((run) => run.requestId === requestId));
}

function deleteExpired(context: ScheduleContext): void {
  const { state } = context;
  const jumps = timeJumpsOf(state);
  for (let count = 0; count < EXPIRED_PER_TRIGGER_MAX; count += 1) {
    const oldest = TRIGGERS.get(state, TRIGGERS.bounds(state).first);
    if (oldest === undefined) return;
    if (retentionTimeMs(jumps, oldest.timeMs, context) < oldest.timeMs + RETENTION_MS) return;
    TRIGGERS.shift(state);
    state.delete(scheduleTriggerKey(oldest.id, oldest.requestId));
  }
}
