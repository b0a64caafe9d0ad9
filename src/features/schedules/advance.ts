// The leader's command that decides the due occurrences of schedules, and creates their runs. Time
// zone data can differ between nodes, so the leader computes the times (task.ts), and this command
// only checks them. Pure.
//
// Invariants
//   OQ1. One command both moves a schedule's cursor past an occurrence and creates its run. A step
//        is applied only if it begins at the cursor. So an occurrence starts once, even if several
//        leaders propose it.
//   OQ2. The cursor passes an occurrence only with a run, or with a record of why it has none.
//   OQ3. No occurrence starts before its time by the wall clocks. A schedule starts at most one run
//        in `START_INTERVAL_MS`, so an outage or a jump of the clocks causes no burst. The next
//        run can start sooner only after a trigger or a backfill, or after the end of their run.
//   OQ4. After a restore, a run that the old cluster may have started starts only on request.
//   OQ5. A run is a request of the schedule's owner, so none starts once its token is revoked.
//   OQ10. A schedule from a backup starts no occurrence until it is resumed.
//   OQ17. Occurrences and queued runs take turns, so that neither can starve the other.
//   OQ19. A backfill repeats a rolled-back run only if that run still counts as rolled back. An
//         operator's restart of that run is rejected once the repeat has started. So an occurrence
//         gets either the repeat or the restart, and never both.

import { adminCommand } from '../../engine/admin/index.ts';
import type { AdminOutcome } from '../../engine/commands/index.ts';
import { type AdminContext, load } from '../../engine/execution/index.ts';
import { IncompleteTransactionError } from '../../engine/state/index.ts';
import { isFinal, isQueued, type TransactionDefaults } from '../../engine/transaction/index.ts';
import { assertThat } from '../../raft/index.ts';
import { stateAt, withSpan } from './gaps.ts';
import { withDropped, withMissed } from './losses.ts';
import { revocationOf } from './owner.ts';
import { isOutdatedRepeat } from './repeats.ts';
import { cancelRun, createRun, isTaken } from './runs.ts';
import {
  gidOfOccurrence,
  gidOfQueued,
  isPausedByRestore,
  isQuarantined,
  type LocalTime,
  noticeRestore,
  type Outcome,
  type QueuedRun,
  type Run,
  restoredMsOf,
  restoreIndexOf,
  type Schedule,
  saveSchedule,
  scheduleOf,
  wallMsOf,
  withEvent,
  withRun,
} from './schedule.ts';
import { takeTombstone } from './tombstone.ts';
import type { Transition } from './transition.ts';
import { forgetTriggers } from './triggers.ts';

const DAY_MS = 86_400_000;
const START_INTERVAL_MS = 100;
const RETRY_MS_MIN = 1_000;
const RETRY_MS_MAX = 60_000;
/**
 * A waiting schedule is checked at least this often, because nothing wakes it when an operator
 * discards the run that it waits for.
 */
const WAIT_MS_MAX = 3_600_000;
/** A schedule counts as stalled if a run of this age holds up a later run. */
const OVERDUE_MS = 3_600_000;

export const RESTORED = 'the cluster was restored, and the old one may have started it';
const NOT_RESUMED = 'the schedule has not been resumed since the restore';
const TAKEN = 'its gid belongs to another transaction';
const OVERLAPS = 'an earlier run had not ended';
const BACKLOG = 'several were due at once after an outage, and only the oldest has started';
const KEY_IS_HELD = 'another transaction held its concurrency key';
const NOT_ROLLED_BACK = 'the run that it repeats has since been restarted or forgotten';
const TOO_SOON = 'the times changed, and the last run may have covered its period';

/**
 * The leader's proposal to advance one schedule. `count` occurrences lie after `fromMs` and up to
 * `throughMs`, and `nextMs` is the occurrence that follows them.
 */
export interface Step {
  readonly id: string;
  readonly revision: number;
  readonly fromMs: number;
  readonly throughMs: number;
  readonly count: number;
  readonly nextMs: number;
  readonly nextLocal?: LocalTime | undefined;
  /** The step's first occurrence was computed under other time zone rules than the leader's. */
  readonly hasOtherRules?: boolean;
  /** Where the schedule begins. Set only if the schedule has no `nextMs` yet. */
  readonly transition?: Transition | undefined;
  /** An error has kept the leader from computing or executing the step. */
  readonly fault?: string | undefined;
}

/**
 * The occurrences up to `throughMs` get no run. `outcome` is absent if their outcome is already
 * recorded.
 */
interface Omission {
  readonly throughMs: number;
  readonly outcome?: Exclude<Outcome, 'started'>;
  readonly reason?: string | undefined;
  readonly isInDoubt?: boolean;
}

/** The time and the facts about the last restore, which a decision needs besides the schedule. */
export interface Present {
  readonly nowMs: number;
  readonly restoredMs: number;
  readonly restoreIndex: number;
}

interface Turn extends Present {
  readonly context: AdminContext;
  readonly defaults: TransactionDefaults;
}

/**
 * The last time at which an occurrence can start. If a change of the times has moved the occurrence
 * into the past, its catch-up window counts from that change. A window of less than a day always
 * counts from the occurrence, because such a window shows that the time of day matters.
 */
function deadlineOf({ catchupWindowMs, changedMs }: Schedule, scheduledMs: number): number {
  return Math.max(scheduledMs, catchupWindowMs < DAY_MS ? 0 : changedMs) + catchupWindowMs;
}

/**
 * Returns why the due occurrence at `headMs` gets no run, whether or not the last run has ended.
 * Returns undefined if the occurrence may start.
 */
export function omissionOf(
  schedule: Schedule,
  headMs: number,
  { nowMs, restoredMs, restoreIndex }: Present,
): Omission | undefined {
  const { highestMs, gaps, paused, skip, problem, tooSoon } = schedule;
  if (headMs <= highestMs && stateAt(gaps, headMs, restoredMs) !== 'not_run')
    return { throughMs: headMs };
  if (headMs <= restoredMs)
    return { throughMs: Math.min(restoredMs, nowMs), outcome: 'in_doubt', reason: RESTORED };
  if (headMs === tooSoon?.scheduledMs)
    return { throughMs: headMs, outcome: tooSoon.outcome, reason: TOO_SOON, isInDoubt: true };
  if (skip !== null && headMs <= skip.throughMs) {
    const reason = skip.outcome === 'skipped' ? (skip.isBacklog ? BACKLOG : OVERLAPS) : undefined;
    return { throughMs: Math.min(skip.throughMs, nowMs), outcome: skip.outcome, reason };
  }
  if (paused !== null) return { throughMs: nowMs, outcome: 'paused' };
  // The outcome is `missed` and not `paused`, so that it raises an alert.
  if (isPausedByRestore(schedule, restoreIndex))
    return { throughMs: nowMs, outcome: 'missed', reason: NOT_RESUMED };
  if (nowMs <= deadlineOf(schedule, headMs)) return undefined;
  const throughMs = nowMs - schedule.catchupWindowMs - 1;
  const reason = problem?.message ?? 'it could not start within the catch-up window';
  return { throughMs, outcome: 'missed', reason };
}

/** Returns the number of steps that were examined. The command stops when its budget is spent. */
export const advanceSchedules = adminCommand({
  name: 'advanceSchedules',
  needs: 'cluster:admin',
  run(
    context: AdminContext,
    input: { readonly steps: readonly Step[]; readonly defaults: TransactionDefaults },
  ): AdminOutcome<number> {
    const { state, table } = context;
    if (isQuarantined(state)) return { kind: 'done', result: 0 };
    noticeRestore(context);
    const { steps, defaults } = input;
    const restore = { restoredMs: restoredMsOf(context), restoreIndex: restoreIndexOf(state) };
    const turn = { context, defaults, nowMs: wallMsOf(context), ...restore };
    let count = 0;
    for (const step of steps) {
      count += 1;
      const schedule = scheduleOf(state, step.id);
      if (schedule === undefined) takeTombstone(state, step.id, turn.nowMs);
      if (schedule?.revision !== step.revision || schedule.cursorMs !== step.fromMs) continue;
      saveSchedule(state, step.id, advancedOrBlocked(turn, schedule, step));
      if (table.isBudgetSpent) break;
    }
    return { kind: 'done', result: count };
  },
});

function advancedOrBlocked(turn: Turn, schedule: Schedule, step: Step): Schedule {
  if (step.fault !== undefined) return blocked(turn, schedule, step.fault);
  try {
    return advanced(turn, schedule, step);
  } catch (error) {
    // Only the reads before a run's creation throw this, so nothing was written.
    if (error instanceof IncompleteTransactionError) return blocked(turn, schedule, error.message);
    throw error;
  }
}

function advanced(turn: Turn, schedule: Schedule, step: Step): Schedule {
  const { nextMs: headMs } = schedule;
  if (headMs === null) return settled(turn, { ...schedule, ...step.transition, replacedMs: null });
  const [queued] = schedule.queue;
  if (headMs > turn.nowMs)
    return queued === undefined ? settled(turn, schedule) : dequeued(turn, schedule, queued);
  const omission = omissionOf(schedule, headMs, turn);
  // The leader computed this step for an earlier time or state. The schedule stays due, so that the
  // leader computes a new step.
  if (step.count === 0 || step.throughMs > (omission?.throughMs ?? headMs))
    return { ...schedule, dueMs: headMs };
  if (omission !== undefined) return omitted(turn, schedule, step, omission);
  if (queued !== undefined && schedule.isQueueNext === true && !isBusy(turn, schedule))
    return { ...dequeued(turn, schedule, queued), isWaiting: schedule.isWaiting };
  return decided(turn, schedule, step);
}

/** Starts the one occurrence of the step, if the overlap policy allows. */
function decided(turn: Turn, schedule: Schedule, step: Step): Schedule {
  const { context, nowMs } = turn;
  const { id, overlap, run, isWaiting } = schedule;
  const { throughMs: scheduledMs } = step;
  const omit = (outcome: Exclude<Outcome, 'started'>, reason: string): Schedule =>
    omitted(turn, schedule, step, { throughMs: scheduledMs, outcome, reason });
  const revocation = revocationOf(context.state, schedule.owner, nowMs);
  if (revocation !== undefined) return omit('missed', revocation);
  if (overlap === 'cancel_other' && step.nextMs <= nowMs)
    return omit('skipped', 'a later occurrence was due');
  if (run !== null && isBusy(turn, schedule)) {
    // An occurrence is not skipped for the run of a backfill or a trigger, nor does it cancel that
    // run.
    if (overlap === 'skip' && !run.isQueued) return behindRun(turn, omit('skipped', OVERLAPS));
    if (overlap === 'cancel_other' && !run.isQueued) cancelRun(context, schedule, run.gid);
    return waiting(turn, schedule, deadlineOf(schedule, scheduledMs) + 1);
  }
  const gid = gidOfOccurrence(id, scheduledMs);
  if (isTaken(context, gid)) return omit('in_doubt', TAKEN);
  const rejection = createRun(context, schedule, { gid, scheduledMs }, turn.defaults);
  if (rejection?.isKeyHeld === true) return omit('skipped', KEY_IS_HELD);
  if (rejection !== undefined) return blocked(turn, schedule, rejection.message);
  const skipsOthers = overlap === 'skip' || (overlap === 'buffer_one' && isWaiting);
  const moved: Schedule = {
    ...withRun(pastStep(schedule, step), { scheduledMs, untilMs: step.nextMs }),
    skip: skipsOthers ? { throughMs: nowMs, outcome: 'skipped', isBacklog: !isWaiting } : null,
  };
  return started(turn, moved, { gid, isQueued: false }, scheduledMs);
}

/** Starts the first run that a backfill or a trigger has asked for. */
function dequeued(turn: Turn, schedule: Schedule, queued: QueuedRun): Schedule {
  const { context, nowMs } = turn;
  const { scheduledMs, untilMs = scheduledMs } = queued;
  const gid = gidOfQueued(schedule.id, queued);
  const rest = { ...schedule, queue: schedule.queue.slice(1) };
  const drop = (outcome: Outcome, reason: string): Schedule => {
    const triggers = forgetTriggers(context.state, schedule, [queued]);
    const event = { scheduledMs, outcome, count: 1, reason };
    const lost = withDropped({ ...rest, triggers }, [queued], reason, nowMs);
    return settled(turn, withEvent(lost, event));
  };
  if (queued.index <= turn.restoreIndex) return drop('in_doubt', RESTORED);
  if (queued.gid === undefined && stateAt(schedule.gaps, scheduledMs, 0) === 'ran')
    return settled(turn, rest);
  if (isOutdatedRepeat(context, gid)) {
    const event = { scheduledMs, outcome: 'skipped', count: 1, reason: NOT_ROLLED_BACK } as const;
    return settled(turn, withEvent(rest, event));
  }
  const revocation = revocationOf(context.state, schedule.owner, nowMs);
  if (revocation !== undefined) return drop('missed', revocation);
  if (isBusy(turn, schedule)) return waiting(turn, schedule, schedule.nextMs ?? nowMs);
  if (isTaken(context, gid)) return drop('in_doubt', TAKEN);
  const rejection = createRun(context, schedule, { gid, scheduledMs }, turn.defaults);
  if (rejection !== undefined) {
    if (rejection.isKeyHeld) return drop('skipped', KEY_IS_HELD);
    const isOver = nowMs - (schedule.problem?.sinceMs ?? nowMs) > schedule.catchupWindowMs;
    return isOver ? drop('missed', rejection.message) : blocked(turn, schedule, rejection.message);
  }
  const moved = queued.gid === undefined ? withRun(rest, { scheduledMs, untilMs }) : rest;
  return started(turn, moved, { gid, isQueued: true }, scheduledMs);
}

/**
 * Whether the next run must wait for the last run. With `allow_all`, it waits only while the last
 * run waits for a concurrency key, so that runs do not pile up behind that key.
 */
function isBusy({ context }: Turn, { overlap, run }: Schedule): boolean {
  if (run === null) return false;
  const allowsAll = overlap === 'allow_all';
  const last = allowsAll ? context.table.loadIfIntact(run.gid) : load(context, run.gid);
  return last !== undefined && !isFinal(last.state.status) && (!allowsAll || isQueued(last));
}

function pastStep(schedule: Schedule, step: Step): Schedule {
  const { throughMs, nextMs, nextLocal, hasOtherRules } = step;
  const changedMs = Math.max(schedule.changedMs, hasOtherRules ? throughMs : 0);
  const highestMs = Math.max(schedule.highestMs, throughMs);
  return { ...schedule, cursorMs: throughMs, nextMs, nextLocal, highestMs, changedMs };
}

function omitted(turn: Turn, schedule: Schedule, step: Step, omission: Omission): Schedule {
  const { outcome, reason, isInDoubt = outcome === 'in_doubt' } = omission;
  const moved = pastStep(schedule, step);
  if (outcome === undefined) return settled(turn, moved);
  const scheduledMs = schedule.nextMs ?? step.throughMs;
  // Earlier times keep their record, because some of them may have run before the clocks went back.
  const fromMs = Math.max(scheduledMs, schedule.highestMs + 1);
  const state = isInDoubt ? 'in_doubt' : 'not_run';
  const gaps = withSpan(schedule.gaps, fromMs, step.nextMs, state);
  const event = { scheduledMs, outcome, count: step.count, reason };
  const recorded = withEvent({ ...moved, gaps }, event);
  if (outcome === 'skipped' || outcome === 'paused') return settled(turn, recorded);
  const period = { scheduledMs: fromMs, untilMs: step.nextMs };
  return settled(turn, withMissed(recorded, period, reason ?? outcome, turn.nowMs));
}

function started(
  turn: Turn,
  schedule: Schedule,
  start: Pick<Run, 'gid' | 'isQueued'>,
  scheduledMs: number,
): Schedule {
  assertThat(start.isQueued || scheduledMs <= turn.nowMs, 'OQ3: an occurrence has started early');
  assertThat(
    start.isQueued || schedule.paused === null,
    'OQ6: a paused schedule has started an occurrence',
  );
  const run = { ...start, startedMs: turn.nowMs, isOverdue: false };
  const event = { scheduledMs, outcome: 'started', count: 1, gid: run.gid } as const;
  const isQueueNext = !start.isQueued && schedule.queue.length > 0;
  const after = settled(turn, withEvent({ ...schedule, run, isQueueNext }, event));
  return { ...after, dueMs: Math.max(after.dueMs, turn.nowMs + START_INTERVAL_MS) };
}

/** Nothing holds the schedule up, so it is due when it next has something to start. */
function settled({ nowMs }: Turn, schedule: Schedule): Schedule {
  const nextMs = schedule.nextMs ?? nowMs;
  const dueMs = schedule.queue.length > 0 ? Math.min(nowMs, nextMs) : nextMs;
  return { ...schedule, isWaiting: false, problem: null, dueMs };
}

/** Makes the schedule wait for its last run. The end of that run wakes the schedule (runs.ts). */
function waiting(turn: Turn, schedule: Schedule, untilMs: number): Schedule {
  const { nowMs } = turn;
  const overdueMs = (schedule.run?.startedMs ?? 0) + OVERDUE_MS;
  const dueMs = Math.min(untilMs, nowMs + WAIT_MS_MAX, overdueMs > nowMs ? overdueMs : untilMs);
  return { ...behindRun(turn, schedule), isWaiting: true, problem: null, dueMs };
}

/**
 * Call this when the last run has held up a later run. Marks the last run as overdue if it is old.
 */
function behindRun({ nowMs }: Turn, schedule: Schedule): Schedule {
  const { run } = schedule;
  const isOverdue = run !== null && nowMs - run.startedMs >= OVERDUE_MS;
  return isOverdue ? { ...schedule, run: { ...run, isOverdue } } : schedule;
}

/**
 * Records the problem, and retries after as long as the problem has lasted so far, which is an
 * exponential backoff.
 */
function blocked({ nowMs }: Turn, schedule: Schedule, message: string): Schedule {
  const sinceMs = schedule.problem?.sinceMs ?? nowMs;
  const delayMs = Math.min(Math.max(nowMs - sinceMs, RETRY_MS_MIN), RETRY_MS_MAX);
  return { ...schedule, problem: { sinceMs, message }, dueMs: nowMs + delayMs };
}
