// Records a schedule's losses: the runs that should have started and have not. A loss is kept until
// a backfill or a trigger queues the run again, or somebody acknowledges the loss. Pure.
//
// Invariant
//   OQ18. A queued run leaves the queue only by its start, by its cancellation, or as a recorded
//         loss.

import { Journal, type MutableState, type ReadableState } from '../../engine/state/index.ts';
import { withSpan } from './gaps.ts';
import {
  type DroppedRun,
  gidOfQueued,
  type Loss,
  type Period,
  type QueuedRun,
  REASON_LENGTH_MAX,
  type Schedule,
} from './schedule.ts';

/**
 * Dropped runs beyond this number are only counted, because each change of a schedule writes its
 * whole record.
 */
const NAMED_MAX = 100;
const DELETIONS_MAX = 100;

/** A schedule that was deleted while runs waited in its queue. */
export interface Deletion {
  readonly id: string;
  readonly atMs: number;
  readonly count: number;
  readonly firstGid: string;
}

const DELETIONS = new Journal<Deletion>('schedule-deletions', DELETIONS_MAX);

function lossOf(reason: string, atMs: number): Loss {
  return { reason: reason.slice(0, REASON_LENGTH_MAX), atMs };
}

/** The occurrences from `scheduledMs` to just before `untilMs` were missed, or are in doubt. */
export function withMissed(
  schedule: Schedule,
  { scheduledMs, untilMs }: Period,
  reason: string,
  atMs: number,
): Schedule {
  const spans = withSpan(schedule.missed?.spans ?? [], scheduledMs, untilMs, 'not_run');
  return spans.length === 0
    ? schedule
    : { ...schedule, missed: { spans, ...lossOf(reason, atMs) } };
}

export function withDropped(
  schedule: Schedule,
  queued: readonly QueuedRun[],
  reason: string,
  atMs: number,
): Schedule {
  const { id, dropped } = schedule;
  const added = queued.map((run): DroppedRun => {
    const { scheduledMs, requestId, hash } = run;
    return { gid: gidOfQueued(id, run), scheduledMs, requestId, hash };
  });
  const all = [...(dropped?.runs ?? []), ...added];
  const runs = all.slice(0, NAMED_MAX);
  const unnamedCount = (dropped?.unnamedCount ?? 0) + all.length - runs.length;
  return { ...schedule, dropped: { runs, unnamedCount, ...lossOf(reason, atMs) } };
}

function withoutDropped(schedule: Schedule, isQueuedAgain: (run: DroppedRun) => boolean): Schedule {
  const { dropped } = schedule;
  if (dropped === undefined) return schedule;
  const runs = dropped.runs.filter((run) => !isQueuedAgain(run));
  const isEmpty = runs.length + dropped.unnamedCount === 0;
  return { ...schedule, dropped: isEmpty ? undefined : { ...dropped, runs } };
}

/** Removes a dropped run from the losses, because a repeat of its trigger has queued it again. */
export function withTriggerRequeued(
  schedule: Schedule,
  requestId: string,
  hash: string | undefined,
): Schedule {
  return withoutDropped(
    schedule,
    (run) => run.requestId === requestId || (hash !== undefined && run.hash === hash),
  );
}

/** Removes an occurrence from the losses, because a backfill has queued its run. */
export function withOccurrenceRequeued(
  schedule: Schedule,
  { scheduledMs, untilMs = scheduledMs }: QueuedRun,
): Schedule {
  const { missed } = schedule;
  const spans = withSpan(missed?.spans ?? [], scheduledMs, untilMs, 'ran');
  return withoutDropped(
    { ...schedule, missed: missed && spans.length > 0 ? { ...missed, spans } : undefined },
    (run) => run.scheduledMs === scheduledMs && (run.requestId ?? run.hash) === undefined,
  );
}

export function recordDeletion(state: MutableState, { id, queue }: Schedule, atMs: number): void {
  const [first] = queue;
  if (first === undefined) return;
  const firstGid = gidOfQueued(id, first);
  DELETIONS.append(state, () => ({ id, atMs, count: queue.length, firstGid }));
}

/** The newest first. */
export function deletionsSince(state: ReadableState, sinceMs: number): readonly Deletion[] {
  const deletions: Deletion[] = [];
  for (let seq = DELETIONS.bounds(state).last; seq > 0; seq -= 1) {
    const deletion = DELETIONS.get(state, seq);
    if (deletion === undefined || deletion.atMs < sinceMs) break;
    deletions.push(deletion);
  }
  return deletions;
}
