// A schedule as the /v1 API shows it. Of the schedule's transaction, the view shows only what a
// viewer may see of any transaction: the name, the labels, and the URLs without their secrets.

import { messageOf } from '../../base/errors.ts';
import type { ResponseOf } from '../../contract/index.ts';
import type { ReadableState } from '../../engine/state/index.ts';
import { redactedUrl } from '../../engine/transaction/index.ts';
import { occurrencesFrom } from './calendar.ts';
import { revocationOf } from './owner.ts';
import {
  failuresOf,
  isPausedByRestore,
  isStalled,
  restoreIndexOf,
  type Schedule,
  templateOf,
  totalsOf,
  unnoticedRestoreOf,
} from './schedule.ts';
import { transitionOf } from './transition.ts';
import { nextAfter, shiftOf } from './zone-rules.ts';

type Summary = ResponseOf<'GET /v1/schedules'>['schedules'][number];
type Details = ResponseOf<'GET /v1/schedules/{id}'>;

const UPCOMING_COUNT = 5;
const AHEAD_MS_MAX = 60_000;
const URLS_MAX = 20;

const RESTORE_PAUSE = {
  by: 'restore',
  reason:
    'Repeat the pauses, changes and deletions that came after the backup, and then resume it.',
};

function pauseOf(state: ReadableState, schedule: Schedule, nowMs: number): Summary['paused'] {
  const { paused } = schedule;
  if (paused !== null) return { sinceMs: paused.sinceMs, by: paused.by, reason: paused.reason };
  if (!isPausedByRestore(schedule, restoreIndexOf(state))) return null;
  return { sinceMs: restoredMsAt(state, nowMs), ...RESTORE_PAUSE };
}

function restoredMsAt(state: ReadableState, nowMs: number): number {
  if (unnoticedRestoreOf(state) !== undefined) return nowMs;
  return totalsOf(state).restore?.releasedMs ?? 0;
}

/** Whether the cursor is in the future, because it advanced while the clocks were ahead. */
function isAhead({ cursorMs }: Schedule, nowMs: number): boolean {
  return cursorMs > nowMs + AHEAD_MS_MAX;
}

export function stateOf(state: ReadableState, schedule: Schedule, nowMs: number): Summary['state'] {
  const { owner, problem, isWaiting } = schedule;
  if (pauseOf(state, schedule, nowMs) !== null) return 'paused';
  if (revocationOf(state, owner, nowMs) !== undefined) return 'revoked';
  if (problem !== null || isAhead(schedule, nowMs)) return 'blocked';
  if (isStalled(schedule)) return 'stalled';
  return isWaiting ? 'waiting' : 'active';
}

export function unreadableText(error: unknown): string {
  return `this node cannot compute the times of the schedule: ${messageOf(error)}`;
}

/**
 * Returns the next occurrences that can start. If this node does not know the time zone, returns a
 * problem instead of throwing, so that the rest of the schedule can still be shown.
 */
function upcomingOf(
  state: ReadableState,
  schedule: Schedule,
  count: number,
): { readonly times: readonly number[]; readonly problem?: string } {
  const { spec, nextMs: storedMs } = schedule;
  try {
    const { nextMs, tooSoon } =
      storedMs === null
        ? transitionOf(schedule, totalsOf(state).restore?.releasedMs ?? 0)
        : { nextMs: storedMs, tooSoon: schedule.tooSoon };
    const isLeftOut = nextMs === tooSoon?.scheduledMs;
    if (count === 1 && !isLeftOut) return { times: [nextMs] };
    const secondMs = nextAfter(spec, nextMs + shiftOf(schedule), nextMs).nextMs;
    const later = occurrencesFrom(spec, secondMs, Number.POSITIVE_INFINITY, count - 1);
    return { times: isLeftOut ? later : [nextMs, ...later.slice(0, -1)] };
  } catch (error) {
    return { times: [], problem: unreadableText(error) };
  }
}

function problemOf(schedule: Schedule, nowMs: number): string | undefined {
  const { problem, run, cursorMs } = schedule;
  if (isAhead(schedule, nowMs))
    return `the clocks were ahead, so nothing starts before ${new Date(cursorMs).toISOString()}; "assent schedule resume" brings the schedule back to the present`;
  const isHeldUp = run !== null && isStalled(schedule);
  return (
    problem?.message ?? (isHeldUp ? `${run.gid} has not ended, and holds up later runs` : undefined)
  );
}

export function summaryOf(state: ReadableState, schedule: Schedule, nowMs: number): Summary {
  const { id, spec, overlap, catchupWindowMs, type, name, owner, counts } = schedule;
  const paused = pauseOf(state, schedule, nowMs);
  const revocation = revocationOf(state, owner, nowMs);
  const upcoming = upcomingOf(state, schedule, 1);
  return {
    id,
    version: schedule.version,
    cron: null,
    timeZone: null,
    everyMs: null,
    offsetMs: null,
    ...spec,
    overlap,
    catchupWindowMs,
    type,
    name,
    owner: owner.actor.name,
    state: stateOf(state, schedule, nowMs),
    problem: revocation ?? problemOf(schedule, nowMs) ?? upcoming.problem ?? null,
    paused,
    nextMs: upcoming.times[0] ?? schedule.nextMs ?? schedule.cursorMs,
    runningGid: schedule.run?.gid ?? null,
    queued: schedule.queue.length,
    counts: {
      started: counts.started,
      failed: counts.failed,
      skipped: counts.skipped,
      paused: counts.paused,
      missed: counts.missed,
      inDoubt: counts.in_doubt,
    },
    failedInARow: failuresOf(schedule).count,
    createdMs: schedule.createdMs,
    updatedMs: schedule.updatedMs,
    timesChangedMs: schedule.changedMs === 0 ? null : schedule.changedMs,
  };
}

function lossesOf({ missed, dropped }: Schedule): Details['losses'] {
  const count = dropped && dropped.runs.length + dropped.unnamedCount;
  return [
    missed && ({ kind: 'missed', reason: missed.reason, atMs: missed.atMs } as const),
    dropped && ({ kind: 'dropped', count, reason: dropped.reason, atMs: dropped.atMs } as const),
  ].filter((loss) => loss !== undefined);
}

export function detailsOf(state: ReadableState, schedule: Schedule, nowMs: number): Details {
  const summary = summaryOf(state, schedule, nowMs);
  const { steps = [], queryPrepared = '', options } = templateOf(state, schedule.id);
  const urls = [queryPrepared, ...steps.map(({ action }) => action)].filter((url) => url !== '');
  const { createdMs, changedMs } = schedule;
  const upcoming = upcomingOf(state, schedule, UPCOMING_COUNT);
  // The cluster that a backup came from may have backfilled an older gap.
  const restoredMs = restoredMsAt(state, nowMs);
  return {
    ...summary,
    problem: summary.problem ?? upcoming.problem ?? null,
    labels: options.extensions?.labels ?? {},
    urls: urls.slice(0, URLS_MAX).map(redactedUrl),
    upcoming: [...upcoming.times],
    events: schedule.events.map(({ scheduledMs, outcome, count, gid, status, reason }) => ({
      scheduledMs,
      outcome,
      count,
      gid: gid ?? null,
      status: status ?? null,
      reason: reason ?? null,
    })),
    dropped: (schedule.dropped?.runs ?? []).map(({ gid, scheduledMs }) => ({ gid, scheduledMs })),
    losses: lossesOf(schedule),
    gaps: schedule.gaps
      .filter(({ untilMs }) => untilMs > createdMs + 1)
      .map(({ fromMs, untilMs, state: known }) => ({
        fromMs: Math.max(fromMs, createdMs),
        untilMs,
        inDoubt: known !== 'not_run' || fromMs <= Math.max(restoredMs, changedMs),
      })),
  };
}
