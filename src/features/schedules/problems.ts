// What schedules add to the list of problems. A schedule that was paused on purpose is not reported
// for its waiting occurrences, but its queued runs and its losses are still checked.

import { spanText } from '../../engine/queries/index.ts';
import type { LocalReplica } from '../../engine/replica/index.ts';
import type { ReadableState } from '../../engine/state/index.ts';
import {
  countText,
  type Problem,
  type ProblemSource,
  type Report,
  reportOf,
} from '../../server/admin/problems/source.ts';
import { type Deletion, deletionsSince } from './losses.ts';
import { revocationOf } from './owner.ts';
import { forEachSchedule } from './scan.ts';
import { failuresOf, isStalled, type Loss, type Schedule, totalsOf } from './schedule.ts';
import { stateOf, summaryOf } from './views.ts';

/**
 * The states of schedules are not indexed, so a check scans all schedules. Beyond this many
 * schedules, a scan's report is reused for a time that grows with their number.
 */
const ALWAYS_SCANNED_MAX = 1_000;
const REUSE_MS_PER_SCHEDULE = 5;
const FAILED_RUNS_MIN = 3;
/** Runs that have been failing for less than this time are only a warning. */
const FAILING_MS_MIN = 600_000;
const OVERDUE_MS = 600_000;
const BEHIND_MS = 3_600_000;
/** After this long, a loss is only a warning, and a deleted schedule's loss is no longer listed. */
const LOSS_MS = 7 * 86_400_000;

interface Present {
  readonly state: ReadableState;
  /** By the wall clocks. */
  readonly nowMs: number;
  readonly clusterTimeMs: number;
}

/** `text` continues a sentence that begins with the schedule's id. */
interface Finding extends Pick<Problem, 'kind' | 'severity' | 'gids'> {
  readonly text: string;
}

export function scheduleProblems(): ProblemSource {
  let last: { readonly report: Promise<Report>; readonly atMs: number } | undefined;
  return {
    area: 'schedules',
    check(replica) {
      const { count } = totalsOf(replica.admin.state);
      if (count === 0 && deletionsOf(presentOf(replica)).length === 0) return undefined;
      if (count <= ALWAYS_SCANNED_MAX) return scan(replica);
      const atMs = replica.raft.logTimeNowMs();
      if (last === undefined || atMs - last.atMs >= count * REUSE_MS_PER_SCHEDULE) {
        last = { report: scan(replica), atMs };
        last.report.catch(() => {
          last = undefined;
        });
      }
      return last.report;
    },
  };
}

function presentOf({ admin, raft }: LocalReplica): Present {
  const clusterTimeMs = raft.logTimeNowMs();
  return {
    state: admin.state,
    nowMs: clusterTimeMs - raft.aheadOfWallMs(),
    clusterTimeMs,
  };
}

function deletionsOf({ state, nowMs }: Present): readonly Deletion[] {
  return deletionsSince(state, nowMs - LOSS_MS);
}

async function scan(replica: LocalReplica): Promise<Report> {
  const present = presentOf(replica);
  const problems = deletionsOf(present).map((one) => problemOf(one.id, deletionFinding(one)));
  await forEachSchedule(replica, (schedule) => {
    for (const find of [stoppedOrLate, missedRuns, droppedRuns, failedRuns]) {
      const finding = find(schedule, present);
      if (finding !== undefined) problems.push(problemOf(schedule.id, finding));
    }
  });
  return reportOf(problems, 'None has stopped, is late, has lost runs or keeps failing.');
}

function problemOf(id: string, { text, ...finding }: Finding): Problem {
  return { ...finding, subject: id, message: `The schedule ${id} ${text}.` };
}

function stoppedOrLate(schedule: Schedule, { state, nowMs }: Present): Finding | undefined {
  const { paused, queue, owner, run, problem } = schedule;
  if (paused !== null && queue.length === 0) return undefined;
  const severe = (kind: string, text: string): Finding => ({ kind, severity: 'problem', text });
  const status = stateOf(state, schedule, nowMs);
  if (status === 'paused' && paused === null)
    return severe(
      'schedule_restored',
      'is paused by a restore until an operator resumes it. The triggers since the backup are lost, so repeat them',
    );
  if (status === 'revoked')
    return severe(
      'schedule_revoked',
      `starts no run, because ${revocationOf(state, owner, nowMs)}`,
    );
  if (status === 'blocked' || problem !== null)
    return severe('schedule_blocked', `is blocked: ${summaryOf(state, schedule, nowMs).problem}`);
  if (run !== null && isStalled(schedule))
    return {
      ...severe('schedule_stalled', `is stalled behind ${run.gid}, which has not ended`),
      gids: [run.gid],
    };
  const lateMs = nowMs - waitingSinceMs(schedule, nowMs);
  if (lateMs <= OVERDUE_MS) return undefined;
  const text = `is late: a run has waited for ${spanText(lateMs)}`;
  return lateMs > BEHIND_MS
    ? severe('schedule_behind', text)
    : { kind: 'schedule_overdue', severity: 'warning', text };
}

/**
 * Since when the oldest occurrence or trigger has waited. Backfills are left out, because a
 * backfill takes as long as all of its runs do.
 */
function waitingSinceMs(
  { paused, nextMs, changedMs, dueMs, queue }: Schedule,
  nowMs: number,
): number {
  // A change of the times can move an occurrence into the past.
  const occurrenceMs = paused === null ? Math.max(nextMs ?? dueMs, changedMs) : nowMs;
  const trigger = queue.find(({ requestId, hash }) => (requestId ?? hash) !== undefined);
  return Math.min(occurrenceMs, trigger?.scheduledMs ?? nowMs);
}

function severityOf({ atMs }: Loss, { nowMs }: Present): Problem['severity'] {
  return nowMs - atMs < LOSS_MS ? 'problem' : 'warning';
}

function missedRuns({ missed, createdMs }: Schedule, present: Present): Finding | undefined {
  if (missed === undefined) return undefined;
  const since = new Date(Math.max(missed.spans[0]?.fromMs ?? 0, createdMs)).toISOString();
  return {
    kind: 'schedule_missed',
    severity: severityOf(missed, present),
    text: `has missed occurrences since ${since}, the last because ${missed.reason}. Backfill them, or run "assent schedule acknowledge"`,
  };
}

function droppedRuns({ dropped }: Schedule, present: Present): Finding | undefined {
  if (dropped === undefined) return undefined;
  const { runs, unnamedCount, reason } = dropped;
  return {
    kind: 'schedule_dropped',
    severity: severityOf(dropped, present),
    text: `has dropped ${countText(runs.length + unnamedCount, 'queued run')}, the last because ${reason}. Repeat the triggers or backfills that "assent schedule show" lists, or run "assent schedule acknowledge"`,
  };
}

function failedRuns(schedule: Schedule, { clusterTimeMs }: Present): Finding | undefined {
  const { count, sinceMs, gids } = failuresOf(schedule);
  if (schedule.paused !== null || count < FAILED_RUNS_MIN) return undefined;
  return {
    kind: 'schedule_failing',
    severity: clusterTimeMs - sinceMs >= FAILING_MS_MIN ? 'problem' : 'warning',
    text: `has failed in its last ${count} runs`,
    gids,
  };
}

function deletionFinding({ count, firstGid }: Deletion): Finding {
  return {
    kind: 'schedule_deleted',
    severity: 'warning',
    text: `was deleted with ${countText(count, 'queued run')}, from ${firstGid} on`,
  };
}
