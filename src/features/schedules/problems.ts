// What schedules add to the list of problems. One that a person has paused waits on purpose.

import type { LocalReplica } from '../../engine/replica/index.ts';
import { type ReadableState, readDocument, scheduleRange } from '../../engine/state/index.ts';
import {
  countText,
  type Problem,
  type ProblemSource,
  type Report,
  reportOf,
} from '../../server/admin/problems/source.ts';
import { requestSlice } from '../../server/http/pacing.ts';
import { revocationOf } from './owner.ts';
import { type Schedule, totalsOf } from './schedule.ts';
import { stateOf, summaryOf } from './views.ts';

const PAGE = { limit: 250, bytesMax: 512 * 1_024 };
/** No index has the states. So beyond this many schedules, a scan is reused for a time that grows with them. */
const ALWAYS_SCANNED_MAX = 1_000;
const REUSE_MS_PER_SCHEDULE = 5;
const FAILED_RUNS_MIN = 3;
/** The leader looks at a due schedule at once, unless it cannot compute its times. */
const OVERDUE_MS_MAX = 600_000;

export function scheduleProblems(): ProblemSource {
  let last: { readonly report: Promise<Report>; readonly atMs: number } | undefined;
  return {
    area: 'schedules',
    check(replica) {
      const { count } = totalsOf(replica.admin.state);
      if (count === 0) return undefined;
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

async function scan({ store, admin, raft }: LocalReplica): Promise<Report> {
  const nowMs = raft.logTimeNowMs() - raft.aheadOfWallMs();
  const timeSlice = requestSlice();
  const problems: Problem[] = [];
  for (let lastId = ''; ; ) {
    await timeSlice.yieldIfOver();
    const page = await store.reader.range({ ...scheduleRange('', lastId), ...PAGE });
    if (page.length === 0) return reportOf(problems, 'None has stopped or keeps failing.');
    for (const [key, bytes] of page) {
      const schedule = readDocument({ get: () => bytes }, key) as Schedule;
      const problem = problemOf(admin.state, schedule, nowMs);
      if (problem !== undefined) problems.push(problem);
      lastId = schedule.id;
    }
  }
}

function problemOf(state: ReadableState, schedule: Schedule, nowMs: number): Problem | undefined {
  const { id, paused, owner, run } = schedule;
  const entry = (kind: string, text: string, gids?: readonly string[]): Problem => ({
    kind,
    severity: 'problem',
    subject: id,
    message: `The schedule ${id} ${text}.`,
    gids,
  });
  if (paused !== null) return undefined;
  const status = stateOf(state, schedule, nowMs);
  if (status === 'paused')
    return entry('schedule_restored', 'is paused by a restore until an operator resumes it');
  if (status === 'revoked')
    return entry('schedule_revoked', `starts no run, because ${revocationOf(state, owner, nowMs)}`);
  if (status === 'blocked')
    return entry('schedule_blocked', `is blocked: ${summaryOf(state, schedule, nowMs).problem}`);
  if (status === 'stalled' && run !== null)
    return entry('schedule_stalled', `is stalled behind ${run.gid}, which has not ended`, [
      run.gid,
    ]);
  const warning = warningOf(schedule, nowMs);
  return warning && { ...entry(...warning), severity: 'warning' };
}

function warningOf(
  { events, dueMs }: Schedule,
  nowMs: number,
): [kind: string, text: string, gids?: readonly string[]] | undefined {
  if (nowMs - dueMs > OVERDUE_MS_MAX) return ['schedule_overdue', 'is over ten minutes late'];
  const [latest] = events;
  if (latest?.outcome === 'missed' || latest?.outcome === 'in_doubt')
    return [
      'schedule_missed',
      `has not started its last ${countText(latest.count, 'occurrence')}: ${latest.reason ?? latest.outcome}`,
    ];
  const ended = events.filter(({ status }) => status !== undefined).slice(0, FAILED_RUNS_MIN);
  const failed = ended.flatMap(({ status, gid }) => (status === 'failed' ? (gid ?? []) : []));
  return failed.length < FAILED_RUNS_MIN
    ? undefined
    : ['schedule_failing', `has failed in its last ${FAILED_RUNS_MIN} runs`, failed];
}
