// A schedule in the replicated state, with its key in the index of due times, and the totals of all
// schedules. An occurrence is one of a schedule's times, and a run is the transaction that an
// occurrence starts. Unless a field says otherwise, times are wall-clock dates, like a message's
// `deliver_at`. The records are stored as JSON, so never rename a field. Pure.

import { canonicalJson } from '../../engine/admin/index.ts';
import type { Actor } from '../../engine/commands/index.ts';
import type { AdminContext } from '../../engine/execution/index.ts';
import {
  Catalog,
  decodedExtensions,
  type MutableState,
  type ReadableState,
  readDocument,
  restorePointOf,
  scheduleDueKey,
  scheduleKey,
  scheduleTemplateKey,
  writeDocument,
} from '../../engine/state/index.ts';
import type { TransactionInput, TransactionKind } from '../../engine/transaction/index.ts';
import { assertThat } from '../../raft/index.ts';
import { type Gap, withSpan } from './gaps.ts';

export const SCHEDULES_MAX = 50_000;
/** The most occurrences in one backfill, and the most runs that wait in a schedule's queue. */
export const QUEUE_LENGTH_MAX = 400;
/** Every run has this label, with the id of its schedule. */
export const SCHEDULE_LABEL = 'schedule';
const EVENTS_MAX = 10;
export const REASON_LENGTH_MAX = 300;

export type Spec =
  | { readonly cron: string; readonly timeZone: string }
  | { readonly everyMs: number; readonly offsetMs: number };

export type Overlap = 'skip' | 'buffer_one' | 'buffer_all' | 'cancel_other' | 'allow_all';
export type Outcome = 'started' | 'skipped' | 'paused' | 'missed' | 'in_doubt';
/** Occurrences by outcome, and the runs that have failed. */
export type Counts = Readonly<Record<Outcome | 'failed', number>>;

export const NO_COUNTS: Counts = {
  started: 0,
  skipped: 0,
  paused: 0,
  missed: 0,
  in_doubt: 0,
  failed: 0,
};

/**
 * The transaction that each run starts. A run adds its gid and the seed of its idempotency keys.
 */
export interface Template extends Omit<TransactionInput, 'gid' | 'payloads'> {
  readonly payloads: readonly string[] | undefined;
}

/** The identity in whose name the runs start (owner.ts). */
export interface Owner {
  readonly actor: Actor;
  /**
   * Distinguishes the token from a later token with the same name. Null if the owner is not one of
   * the cluster's tokens.
   */
  readonly tokenCreatedMs: number | null;
}

/** What became of `count` consecutive occurrences, of which `scheduledMs` is the first. */
export interface ScheduleEvent {
  readonly scheduledMs: number;
  readonly outcome: Outcome;
  readonly count: number;
  readonly reason?: string | undefined;
  readonly gid?: string | undefined;
  /** Set when the occurrence's run has ended. */
  readonly status?: 'succeed' | 'failed' | undefined;
}

/** A run that a backfill or a trigger has asked for. */
export interface QueuedRun {
  readonly scheduledMs: number;
  /** The Raft index of the request. */
  readonly index: number;
  /** For a backfill: the time of the following occurrence. */
  readonly untilMs?: number;
  /** Set for a trigger, and for the repeat of an occurrence that was rolled back. */
  readonly gid?: string;
  /** The trigger's id. Absent in the triggers that a release before 1.0.0-rc.2 has queued. */
  readonly requestId?: string;
  /**
   * The hash of the trigger's id. Replaces `requestId` if the gid derives from it (trigger-ids.ts).
   */
  readonly hash?: string;
  /** How long the run's transaction is kept if the run is cancelled while it is queued. */
  readonly retentionMs?: number | undefined;
}

export interface DroppedRun extends Pick<QueuedRun, 'scheduledMs'> {
  readonly gid: string;
  readonly requestId: string | undefined;
  readonly hash: string | undefined;
}

/** The cause and the time of the latest missed occurrence or dropped run (losses.ts). */
export interface Loss {
  readonly reason: string;
  readonly atMs: number;
}

/** The runs that have failed since the last success. */
export interface Failures {
  readonly count: number;
  /** When the first of these runs ended, in cluster time. */
  readonly sinceMs: number;
  /** The gids of the last few failed runs, the newest first. */
  readonly gids: readonly string[];
}

/** An occurrence, and the time of the following one. */
export interface Period {
  readonly scheduledMs: number;
  readonly untilMs: number;
}

/**
 * After a change of the times, the first new occurrence if it may belong to the period of the last
 * run (transition.ts).
 */
export interface TooSoon {
  readonly scheduledMs: number;
  readonly outcome: 'skipped' | 'in_doubt';
}

/** The local time of an occurrence, by the time zone rules of the leader that computed it. */
export interface LocalTime {
  readonly scheduledMs: number;
  readonly wallMs: number;
}

export interface Run {
  readonly gid: string;
  readonly startedMs: number;
  /** Whether the run came from the queue, where a backfill or a trigger put it. */
  readonly isQueued: boolean;
  /** Whether the run is old, and holds up a later run. */
  readonly isOverdue: boolean;
}

export interface Schedule {
  readonly id: string;
  /** A declaration with a lower version is ignored. */
  readonly version: number;
  /** The Raft index at which the spec last changed, or the cursor was set back. */
  readonly revision: number;
  readonly spec: Spec;
  readonly overlap: Overlap;
  readonly catchupWindowMs: number;
  readonly type: 'saga' | 'msg' | 'workflow';
  readonly name: string | null;
  /**
   * A run's idempotency keys derive from this seed and the run's gid, so they are the same after a
   * restore.
   */
  readonly keySeed: string;
  readonly owner: Owner;
  /**
   * Every declaration sets this flag. If a stored schedule lacks it, the gids of its triggers
   * contain their time, instead of a hash of their id.
   */
  readonly hasStableGids?: true | undefined;
  readonly createdMs: number;
  readonly updatedMs: number;
  /** When the spec or the rules of its zone last changed. 0: never. */
  readonly changedMs: number;
  readonly paused: {
    readonly sinceMs: number;
    readonly by: string;
    readonly reason: string;
    readonly isByOperator: boolean;
  } | null;
  /**
   * The cluster's `restoreIndexOf` when the schedule was created or last resumed. Absent means 0.
   */
  readonly restoreIndex?: number;
  /** Every occurrence up to this time is decided. */
  readonly cursorMs: number;
  /** The first occurrence after the cursor. Null: the leader has not computed it yet. */
  readonly nextMs: number | null;
  /**
   * The local time of `nextMs`. Valid only if its `scheduledMs` equals `nextMs`, because a leader
   * of an older release does not update this field.
   */
  readonly nextLocal?: LocalTime | undefined;
  /** While `nextMs` is null: the next occurrence of the spec that was replaced. */
  readonly replacedMs: number | null;
  /** The latest occurrence that has started. */
  readonly last: Period | null;
  readonly tooSoon: TooSoon | null;
  /** The latest time that was ever decided. The cursor is below it only after clocks went back. */
  readonly highestMs: number;
  /** When the leader must next examine the schedule. */
  readonly dueMs: number;
  /** The occurrences up to `throughMs` are not to start. */
  readonly skip: {
    readonly throughMs: number;
    readonly outcome: 'skipped' | 'paused';
    readonly isBacklog?: boolean;
  } | null;
  /** The last run, until it ends. */
  readonly run: Run | null;
  /** Whether the next run waits for the end of the last run. */
  readonly isWaiting: boolean;
  /** Why the next run could not be created. The leader retries the creation. */
  readonly problem: { readonly sinceMs: number; readonly message: string } | null;
  readonly queue: readonly QueuedRun[];
  /**
   * Whether a queued run goes next, because the last run was an occurrence that went ahead of it.
   */
  readonly isQueueNext?: boolean;
  readonly missed?: (Loss & { readonly spans: readonly Gap[] }) | undefined;
  readonly dropped?:
    | (Loss & { readonly runs: readonly DroppedRun[]; readonly unnamedCount: number })
    | undefined;
  /**
   * Absent until a run ends under a leader that records failures. Until then, `failuresOf` derives
   * the failures from `events`.
   */
  readonly failures?: Failures;
  readonly triggerCount: number;
  /**
   * The last few triggers. In the data of older releases, this is their only record (triggers.ts).
   */
  readonly triggers: readonly { readonly requestId: string; readonly gid: string }[];
  readonly gaps: readonly Gap[];
  /** The newest first. */
  readonly events: readonly ScheduleEvent[];
  readonly counts: Counts;
}

interface Totals {
  readonly count: number;
  readonly pausedCount: number;
  /**
   * The numbers of schedules without a stored pause, by their `restoreIndex`. If this field is
   * absent, all of those schedules have the index 0.
   */
  readonly unpausedCounts?: Readonly<Record<string, number>>;
  readonly blockedCount: number;
  readonly stalledCount: number;
  readonly counts: Counts;
  /** The last restore that was noticed, and the time at which its quarantine was over. */
  readonly restore: { readonly key: string; readonly releasedMs: number } | null;
}

/**
 * The totals are written with every change of a schedule, and that write wakes the leader's task.
 */
export const SCHEDULE_TOTALS = new Catalog<Totals>('schedules', 1);

/** The context of the commands that create no run. A dry run can provide this context too. */
export type ScheduleContext = Pick<
  AdminContext,
  'state' | 'timeMs' | 'aheadOfWallMs' | 'behindMs' | 'index' | 'actor' | 'reason'
>;

export function wallMsOf({ timeMs, aheadOfWallMs = 0 }: ScheduleContext): number {
  return Math.floor(timeMs - aheadOfWallMs);
}

export function totalsOf(state: ReadableState): Totals {
  const none = { count: 0, pausedCount: 0, blockedCount: 0, stalledCount: 0 };
  return SCHEDULE_TOTALS.get(state, 'totals') ?? { ...none, counts: NO_COUNTS, restore: null };
}

function unpausedCountsOf(totals: Totals): Readonly<Record<string, number>> {
  return totals.unpausedCounts ?? { 0: totals.count - totals.pausedCount };
}

/** Counts the paused schedules, including those that a restore has paused. */
export function pausedCountOf(state: ReadableState): number {
  const totals = totalsOf(state);
  return Object.entries(unpausedCountsOf(totals))
    .filter(([restoreIndex]) => Number(restoreIndex) < restoreIndexOf(state))
    .reduce((sum, [, count]) => sum + count, totals.pausedCount);
}

function withUnpaused(
  counts: Readonly<Record<string, number>>,
  schedule: Schedule | undefined,
  added: 1 | -1,
): Readonly<Record<string, number>> {
  if (schedule?.paused !== null) return counts;
  const { [schedule.restoreIndex ?? 0]: count = 0, ...others } = counts;
  return count + added === 0 ? others : { ...others, [schedule.restoreIndex ?? 0]: count + added };
}

/**
 * Whether an overdue run holds up later runs. A pause holds up occurrences on purpose, so a paused
 * schedule is stalled only if runs were queued during the pause.
 */
export function isStalled({ paused, queue, run }: Schedule): boolean {
  return (paused === null || queue.length > 0) && run?.isOverdue === true;
}

export const NO_FAILURES: Failures = { count: 0, sinceMs: 0, gids: [] };

export function failuresOf({ failures, events }: Schedule): Failures {
  if (failures !== undefined) return failures;
  const ended = events.filter(({ status }) => status !== undefined);
  const success = ended.findIndex(({ status }) => status === 'succeed');
  const failed = success < 0 ? ended : ended.slice(0, success);
  const gids = failed.flatMap(({ gid }) => gid ?? []);
  return { count: failed.length, sinceMs: failed.at(-1)?.scheduledMs ?? 0, gids };
}

export function scheduleOf(state: ReadableState, id: string): Schedule | undefined {
  return readDocument(state, scheduleKey(id)) as Schedule | undefined;
}

export function templateOf(state: ReadableState, id: string): Template {
  const template = readDocument(state, scheduleTemplateKey(id)) as Template;
  const { options } = template;
  if (options.extensions === undefined) return template;
  return {
    ...template,
    options: { ...options, extensions: decodedExtensions(options.extensions) },
  };
}

/**
 * A failed assertion undoes the command. Each assertion compares the schedule before and after the
 * change, so that data which is already stored cannot make it fail.
 */
function assertValidChange(before: Schedule, after: Schedule): void {
  const isRestarted = after.revision !== before.revision || before.nextMs === null;
  assertThat(isRestarted || after.cursorMs >= before.cursorMs, 'OQ1: the cursor went back');
  assertThat(after.highestMs >= before.highestMs, 'OQ1: a decided time was forgotten');
  assertThat(
    after.nextMs === before.nextMs || after.nextMs === null || after.nextMs > after.cursorMs,
    'OQ1: the next occurrence is a decided one',
  );
  const total = ({ counts }: Schedule): number =>
    Object.values(counts).reduce((sum, count) => sum + count);
  assertThat(
    isRestarted || after.highestMs === before.highestMs || total(after) > total(before),
    'OQ2: an occurrence has neither a run nor a record',
  );
  assertThat(
    after.queue.length <= Math.max(before.queue.length, QUEUE_LENGTH_MAX),
    'P8: the queue of a schedule is too long',
  );
}

/** Stores the schedule, or deletes it, and keeps its due key and the totals in step. */
export function saveSchedule(state: MutableState, id: string, after: Schedule | undefined): void {
  const before = scheduleOf(state, id);
  if (before !== undefined && after !== undefined) assertValidChange(before, after);
  if (before?.dueMs !== after?.dueMs) {
    if (before !== undefined) state.delete(scheduleDueKey(before.dueMs, id));
    if (after !== undefined) writeDocument(state, scheduleDueKey(after.dueMs, id), null);
  }
  if (after === undefined) {
    state.delete(scheduleKey(id));
    state.delete(scheduleTemplateKey(id));
  } else writeDocument(state, scheduleKey(id), after);
  const change = (has: (schedule: Schedule) => boolean): number =>
    Number(after !== undefined && has(after)) - Number(before !== undefined && has(before));
  const totals = totalsOf(state);
  const counts = { ...totals.counts };
  for (const key of after === undefined ? [] : (Object.keys(counts) as (keyof Counts)[]))
    counts[key] += (after?.counts[key] ?? 0) - (before?.counts[key] ?? 0);
  SCHEDULE_TOTALS.put(state, 'totals', {
    count: totals.count + change(() => true),
    pausedCount: totals.pausedCount + change(({ paused }) => paused !== null),
    unpausedCounts: withUnpaused(withUnpaused(unpausedCountsOf(totals), before, -1), after, 1),
    blockedCount: totals.blockedCount + change(({ problem }) => problem !== null),
    stalledCount: totals.stalledCount + change(isStalled),
    counts,
    restore: totals.restore,
  });
}

/**
 * Counts the occurrences, and adds them to the events. Consecutive occurrences that were left out
 * with the same outcome and reason share one event.
 */
export function withEvent(schedule: Schedule, added: ScheduleEvent): Schedule {
  const { outcome, count } = added;
  const event = { ...added, reason: added.reason?.slice(0, REASON_LENGTH_MAX) };
  const [last, ...earlier] = schedule.events;
  const isStreak =
    outcome !== 'started' && last?.outcome === outcome && last.reason === event.reason;
  const events = isStreak
    ? [{ ...last, count: last.count + count }, ...earlier]
    : [event, ...schedule.events].slice(0, EVENTS_MAX);
  const counts = { ...schedule.counts, [outcome]: schedule.counts[outcome] + count };
  return { ...schedule, events, counts };
}

export function gidOfOccurrence(id: string, scheduledMs: number): string {
  return `${id}@${new Date(scheduledMs).toISOString().replace(/\.\d+/, '')}`;
}

export function gidOfQueued(id: string, { gid, scheduledMs }: QueuedRun): string {
  return gid ?? gidOfOccurrence(id, scheduledMs);
}

/**
 * Matches the gid of a run, but not the gids of its children, which only begin with the run's gid.
 */
const RUN_GID = /^([\w.:/-]{1,80})@(?:[\dT:-]+Z(?:-t\d+)?|trigger-[\da-f-]+)$/;

export function scheduleOfRun(state: ReadableState, gid: string): Schedule | undefined {
  const id = gid.includes('@') ? RUN_GID.exec(gid)?.[1] : undefined;
  return id === undefined ? undefined : scheduleOf(state, id);
}

/** Compares two values in their stored JSON form, in which an undefined field is absent. */
export function isSame(one: unknown, other: unknown): boolean {
  const text = (value: unknown): string => canonicalJson(JSON.parse(JSON.stringify(value)));
  return text(one) === text(other);
}

/** Records that the occurrence has a run. */
export function withRun(schedule: Schedule, period: Period): Schedule {
  const { scheduledMs, untilMs } = period;
  const { gaps, highestMs, last } = schedule;
  return {
    ...schedule,
    gaps: withSpan(gaps, scheduledMs, untilMs, 'ran'),
    highestMs: Math.max(highestMs, scheduledMs),
    last: last !== null && last.scheduledMs > scheduledMs ? last : period,
  };
}

export function isQuarantined(state: ReadableState): boolean {
  return restorePointOf(state)?.isQuarantined === true;
}

/** The Raft index of the last restore point, which rises with each restore. 0 if there is none. */
export function restoreIndexOf(state: ReadableState): number {
  return restorePointOf(state)?.index ?? 0;
}

/**
 * A restore pauses every schedule, because the old cluster may have paused, changed or deleted the
 * schedule after the backup. This pause is derived and not stored, because the restore point is
 * removed when an operator confirms that the data directories were only moved.
 */
export function isPausedByRestore(schedule: Schedule, restoreIndex: number): boolean {
  return (schedule.restoreIndex ?? 0) < restoreIndex;
}

/**
 * Returns a key for the cluster's restore, unless the totals already record the end of that
 * restore.
 */
export function unnoticedRestoreOf(state: ReadableState): string | undefined {
  const restorePoint = restorePointOf(state);
  const key = restorePoint && `${restorePoint.clusterId} ${restorePoint.index}`;
  return key === totalsOf(state).restore?.key ? undefined : key;
}

/** Until when the cluster that a backup came from may have started occurrences. 0: never. */
export function restoredMsOf(context: ScheduleContext): number {
  const { state, behindMs = 0 } = context;
  return unnoticedRestoreOf(state) === undefined
    ? (totalsOf(state).restore?.releasedMs ?? 0)
    : wallMsOf(context) + behindMs;
}

/**
 * Records the present as the end of the restore, unless that end is already recorded. Do not call
 * this during a quarantine.
 */
export function noticeRestore(context: ScheduleContext): void {
  const { state } = context;
  const key = unnoticedRestoreOf(state);
  if (key === undefined) return;
  const restore = { key, releasedMs: restoredMsOf(context) };
  SCHEDULE_TOTALS.put(state, 'totals', { ...totalsOf(state), restore });
}

/** A schedule's workflow is always a typed one. */
export function kindOfRun({ type }: Pick<TransactionInput, 'type'>): TransactionKind {
  return type === 'workflow' ? 'typedWorkflow' : type;
}
