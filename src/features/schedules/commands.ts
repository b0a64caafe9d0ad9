// The admin commands with which services and operators change schedules. None of them creates a
// run: a backfill and a trigger only queue their runs, which the leader then starts (advance.ts).
//
// Invariants
//   OQ6. A declaration that equals the stored schedule changes nothing. No declaration ends a
//        pause.
//   OQ7. A backfill starts no occurrence that has a run which was not fully rolled back. It starts
//        an occurrence in doubt only if the request asks for that.

import type { AdminCommand } from '../../engine/admin/index.ts';
import {
  type Actor,
  type AdminOutcome,
  isAllowedGid,
  isAllowedQueue,
  prefixDenial,
  reject,
} from '../../engine/commands/index.ts';
import {
  type ReadableState,
  scheduleTemplateKey,
  writeDocument,
} from '../../engine/state/index.ts';
import { FROZEN } from '../../engine/transaction/index.ts';
import { RESTORED } from './advance.ts';
import { stateAt, withSpan } from './gaps.ts';
import {
  recordDeletion,
  withDropped,
  withMissed,
  withOccurrenceRequeued,
  withTriggerRequeued,
} from './losses.ts';
import { isOperator, isOwnedBy, nextOwnerOf, notOwnedText, revocationOf } from './owner.ts';
import {
  gidOfOccurrence,
  isPausedByRestore,
  isQuarantined,
  isSame,
  NO_COUNTS,
  NO_FAILURES,
  noticeRestore,
  type Owner,
  QUEUE_LENGTH_MAX,
  type QueuedRun,
  restoredMsOf,
  restoreIndexOf,
  SCHEDULES_MAX,
  type Schedule,
  type ScheduleContext,
  type Spec,
  saveSchedule,
  scheduleOf,
  type Template,
  templateOf,
  totalsOf,
  wallMsOf,
  withEvent,
} from './schedule.ts';
import { takeTombstone, writeTombstone } from './tombstone.ts';
import { derivedGidOf, hasDerivedGid, recordUse } from './trigger-ids.ts';
import { deleteExpiredKeys, forgetTriggers, rememberTrigger, triggeredGidOf } from './triggers.ts';

export const IN_QUARANTINE =
  'the cluster is in quarantine, so schedules can only be paused, resumed and deleted';

export interface ScheduleCommand<Input, Result> extends AdminCommand<Input, Result> {
  readonly run: (context: ScheduleContext, input: Input) => AdminOutcome<Result>;
}

interface ById {
  readonly id: string;
}

export interface Declaration
  extends Pick<
    Schedule,
    'id' | 'version' | 'spec' | 'overlap' | 'catchupWindowMs' | 'type' | 'name' | 'hasStableGids'
  > {
  readonly template: Template;
  /** `keySeed` and `isPaused` are used only if the schedule is new. */
  readonly keySeed: string;
  readonly isPaused: boolean;
}

type Change = 'created' | 'updated' | 'unchanged' | 'outdated';

export type BackfillState = 'queued' | 'ran' | 'in_doubt' | 'forgotten' | 'pending';

interface Trigger extends ById, Pick<QueuedRun, 'retentionMs'> {
  readonly requestId: string;
  /** The hash of `requestId`. Absent if the caller has generated that id at random. */
  readonly hash?: string | undefined;
}

export interface Backfill extends ById, Pick<QueuedRun, 'retentionMs'> {
  /** The gaps up to this time were recorded under other time zone rules (zone-rules.ts). */
  readonly otherRulesMs?: number;
  /** The new gids of the occurrences that were rolled back and are to run again, by their times. */
  readonly repeats?: Readonly<Record<number, string>>;
  readonly spec: Spec;
  /** The occurrences of `spec` in the requested range, followed by the next occurrence. */
  readonly times: readonly number[];
  readonly includesInDoubt: boolean;
}

/** A token with a gid prefix sees only the schedules whose ids begin with that prefix. */
export function visibleSchedule(
  state: ReadableState,
  actor: Actor,
  id: string,
): Schedule | undefined {
  return isAllowedGid(actor, id) ? scheduleOf(state, id) : undefined;
}

/**
 * Adds an audit event only for an operator, because a service's requests could push all other
 * records out of the audit log.
 */
function done<Result>(
  { actor }: ScheduleContext,
  result: Result,
  action: string,
  subject: string,
  after?: unknown,
): AdminOutcome<Result> {
  const auditEvent = { action: `schedule.${action}`, subject, after };
  return isOperator(actor) ? { kind: 'done', result, auditEvent } : { kind: 'done', result };
}

export const declareSchedule: ScheduleCommand<Declaration, Change> = {
  name: 'declareSchedule',
  needs: 'txn:write',
  run(context, declaration) {
    const { state, actor } = context;
    const { id, version, template } = declaration;
    if (!isAllowedGid(actor, id)) return reject('FORBIDDEN', prefixDenial(actor, 'ids'));
    if (isQuarantined(state)) return reject('NOT_POSSIBLE', IN_QUARANTINE);
    const stored = scheduleOf(state, id);
    const owner = nextOwnerOf(state, stored, actor, wallMsOf(context));
    if (typeof owner === 'string') return reject('FORBIDDEN', owner);
    const denial = denialOfTemplate(actor, template) ?? denialOfTemplate(owner.actor, template);
    if (denial !== undefined) return reject('FORBIDDEN', denial);
    if (stored === undefined && totalsOf(state).count >= SCHEDULES_MAX)
      return reject('NOT_POSSIBLE', `there can be at most ${SCHEDULES_MAX} schedules`);
    if (stored === undefined || version >= stored.version)
      return store(context, stored, declaration, owner);
    return isOperator(actor) || isOwnedBy(state, stored, actor)
      ? { kind: 'done', result: 'outdated' }
      : reject(
          'NOT_POSSIBLE',
          `to take over this schedule, declare version ${stored.version} or later`,
        );
  },
};

function denialOfTemplate(actor: Actor, template: Declaration['template']): string | undefined {
  const key = template.options.extensions?.concurrencyKey;
  if (key !== undefined && !isAllowedGid(actor, key))
    return prefixDenial(actor, 'concurrency keys');
  return isAllowedQueue(actor, template.queryPrepared) ? undefined : prefixDenial(actor, 'queues');
}

function store(
  context: ScheduleContext,
  stored: Schedule | undefined,
  { template, keySeed, isPaused, hasStableGids, ...fields }: Declaration,
  owner: Owner,
): AdminOutcome<Change> {
  const { state, actor } = context;
  const { id } = fields;
  const declared = { ...fields, owner };
  const isUnchanged =
    stored !== undefined &&
    isSame([{ ...stored, ...declared }, template], [stored, templateOf(state, id)]);
  // `hasStableGids` is never cleared, or a trigger's gid would depend on which worker started last.
  const marked = hasStableGids && !stored?.hasStableGids ? { hasStableGids } : undefined;
  if (isUnchanged) {
    if (marked !== undefined) saveSchedule(state, id, { ...stored, ...marked });
    return { kind: 'done', result: 'unchanged' };
  }
  noticeRestore(context);
  const nowMs = wallMsOf(context);
  const before = stored ?? newSchedule(context, { ...declared, keySeed }, isPaused);
  const moved = isSame(before.spec, fields.spec) ? before : retimed(context, before);
  const after = woken({ ...moved, ...declared, ...marked, updatedMs: nowMs }, nowMs);
  writeDocument(state, scheduleTemplateKey(id), template);
  if (isSame(before.owner, owner) || isOwnedBy(state, before, actor)) {
    saveSchedule(state, id, after);
    return done(context, stored === undefined ? 'created' : 'updated', 'declare', id, fields);
  }
  saveSchedule(state, id, withoutQueue(context, after, 'missed', 'the schedule got another owner'));
  const owners = { before: { owner: before.owner.actor.name }, after: { owner: actor.name } };
  const auditEvent = { action: 'schedule.take-over', subject: id, ...owners };
  return { kind: 'done', result: 'updated', auditEvent };
}

function withoutQueue(
  context: ScheduleContext,
  schedule: Schedule,
  outcome: 'paused' | 'missed' | 'in_doubt',
  reason?: string,
): Schedule {
  const { queue } = schedule;
  if (queue[0] === undefined) return schedule;
  const event = { scheduledMs: queue[0].scheduledMs, outcome, count: queue.length, reason };
  const triggers = forgetTriggers(context.state, schedule, queue);
  const emptied = withEvent({ ...schedule, queue: [], triggers }, event);
  return withDropped(emptied, queue, reason ?? 'the schedule was paused', wallMsOf(context));
}

/**
 * Drops the runs that were queued before a restore, because the old cluster may have started them.
 * The leader drops them too, but a trigger or a backfill can arrive before the leader has done so.
 */
function withoutRestoredRuns(context: ScheduleContext, schedule: Schedule): Schedule {
  const { state } = context;
  const last = schedule.queue.at(-1);
  if (last === undefined || last.index > restoreIndexOf(state)) return schedule;
  const emptied = withoutQueue(context, schedule, 'in_doubt', RESTORED);
  saveSchedule(state, schedule.id, emptied);
  return emptied;
}

function newSchedule(
  context: ScheduleContext,
  declared: Omit<Declaration, 'template' | 'isPaused'> & Pick<Schedule, 'owner'>,
  isPaused: boolean,
): Schedule {
  const nowMs = wallMsOf(context);
  const pause = { sinceMs: nowMs, by: context.actor.name, reason: '', isByOperator: false };
  const last = takeTombstone(context.state, declared.id) ?? null;
  return {
    ...declared,
    revision: context.index,
    createdMs: nowMs,
    updatedMs: nowMs,
    changedMs: last === null ? 0 : nowMs,
    paused: isPaused ? pause : null,
    restoreIndex: restoreIndexOf(context.state),
    cursorMs: nowMs,
    nextMs: null,
    replacedMs: null,
    last,
    tooSoon: null,
    highestMs: 0,
    dueMs: nowMs,
    skip: null,
    run: null,
    isWaiting: false,
    problem: null,
    queue: [],
    triggerCount: 0,
    triggers: [],
    // A deleted schedule with this id, or another program, may have run the earlier occurrences.
    gaps: [{ fromMs: 0, untilMs: nowMs + 1, state: 'in_doubt' }],
    events: [],
    counts: NO_COUNTS,
  };
}

/**
 * Moves the cursor to the present. Clocks that ran ahead may have left the cursor and `skip` in the
 * future.
 */
function restartedNow(context: ScheduleContext, schedule: Schedule): Schedule {
  const nowMs = wallMsOf(context);
  const { skip } = schedule;
  return {
    ...schedule,
    revision: context.index,
    cursorMs: nowMs,
    nextMs: null,
    replacedMs: null,
    skip: skip && { ...skip, throughMs: Math.min(skip.throughMs, nowMs) },
  };
}

/**
 * Drops the schedule's old times. If an occurrence was due, or may have been, it is recorded as a
 * gap in doubt, because every occurrence needs either a run or a record. Otherwise the leader
 * replaces the next occurrence by an occurrence of the new times (transition.ts).
 */
function retimed(context: ScheduleContext, schedule: Schedule): Schedule {
  const nowMs = wallMsOf(context);
  const { highestMs, createdMs } = schedule;
  const replacedMs = schedule.nextMs ?? schedule.replacedMs;
  const restarted = { ...restartedNow(context, schedule), changedMs: nowMs };
  if (replacedMs !== null && replacedMs > nowMs) return { ...restarted, replacedMs };
  const gaps = withSpan(schedule.gaps, Math.max(highestMs, createdMs) + 1, nowMs + 1, 'in_doubt');
  const passed = { ...restarted, gaps, highestMs: Math.max(highestMs, nowMs) };
  if (replacedMs === null) return passed;
  const reason = 'the times of the schedule changed before it could start';
  const lost = withMissed(passed, { scheduledMs: replacedMs, untilMs: nowMs + 1 }, reason, nowMs);
  return withEvent(lost, { scheduledMs: replacedMs, outcome: 'missed', count: 1, reason });
}

function woken(schedule: Schedule, nowMs: number): Schedule {
  return { ...schedule, dueMs: Math.min(schedule.dueMs, nowMs) };
}

/**
 * Defines a command that the schedule's owner and operators may run. While an operator's pause is
 * in force, only operators may run the command.
 */
function operation<Input extends ById, Result>(
  name: string,
  run: (context: ScheduleContext, schedule: Schedule, input: Input) => AdminOutcome<Result>,
): ScheduleCommand<Input, Result> {
  return {
    name,
    needs: 'schedule:operate',
    run(context, input) {
      const { state, actor } = context;
      const schedule = visibleSchedule(state, actor, input.id);
      if (schedule === undefined) return reject('NO_SUCH_THING', FROZEN.noSchedule(input.id));
      const { paused } = schedule;
      if (isOperator(actor)) return run(context, schedule, input);
      if (!isOwnedBy(state, schedule, actor)) return reject('FORBIDDEN', notOwnedText(schedule));
      if (paused?.isByOperator === true)
        return reject(
          'FORBIDDEN',
          `${paused.by} has paused this schedule; an operator must resume it`,
        );
      return run(context, schedule, input);
    },
  };
}

export const pauseSchedule = operation<ById, null>('pauseSchedule', (context, schedule) => {
  const { state, actor, reason } = context;
  const { id, queue, paused: before } = schedule;
  const nowMs = wallMsOf(context);
  const isByOperator = isOperator(actor);
  const paused =
    before?.isByOperator === isByOperator
      ? before
      : { sinceMs: nowMs, by: actor.name, reason, isByOperator };
  if (paused === before && queue.length === 0) return { kind: 'done', result: null };
  saveSchedule(state, id, woken(withoutQueue(context, { ...schedule, paused }, 'paused'), nowMs));
  return done(context, null, 'pause', id);
});

export const resumeSchedule = operation<ById, null>('resumeSchedule', (context, schedule) => {
  const { id, paused, cursorMs } = schedule;
  const nowMs = wallMsOf(context);
  // The cursor is in the future if it advanced while the clocks were ahead.
  const isAhead = cursorMs > nowMs;
  const restoreIndex = restoreIndexOf(context.state);
  if (paused === null && !isAhead && !isPausedByRestore(schedule, restoreIndex))
    return { kind: 'done', result: null };
  const moved = isAhead ? restartedNow(context, schedule) : schedule;
  const skip = paused === null ? null : ({ throughMs: nowMs, outcome: 'paused' } as const);
  saveSchedule(context.state, id, woken({ ...moved, paused: null, restoreIndex, skip }, nowMs));
  return done(context, null, 'resume', id);
});

export const deleteSchedule = operation<ById, null>('deleteSchedule', (context, schedule) => {
  const { id } = schedule;
  forgetTriggers(context.state, schedule, schedule.queue);
  recordDeletion(context.state, schedule, wallMsOf(context));
  saveSchedule(context.state, id, undefined);
  writeTombstone(context, schedule);
  return done(context, null, 'delete', id);
});

/** Takes the lost and the failed runs off the list of problems. */
export const acknowledgeSchedule: ScheduleCommand<ById, null> = {
  ...operation<ById, null>('acknowledgeSchedule', (context, schedule) => {
    const { id } = schedule;
    const cleared = { missed: undefined, dropped: undefined, failures: NO_FAILURES };
    saveSchedule(context.state, id, { ...schedule, ...cleared });
    return done(context, null, 'acknowledge', id);
  }),
};

/** Why these runs cannot be queued, or undefined. */
function queueProblemOf(
  context: ScheduleContext,
  { owner, queue }: Schedule,
  added: readonly QueuedRun[],
): string | undefined {
  if (queue.length + added.length > QUEUE_LENGTH_MAX)
    return `${queue.length} runs wait already, and a schedule queues at most ${QUEUE_LENGTH_MAX}`;
  const revocation = revocationOf(context.state, owner, wallMsOf(context));
  return revocation && `${revocation}; declare the schedule again with a valid one`;
}

/** Returns the gid of the extra run, which is never that of an occurrence. */
export const triggerSchedule = operation<Trigger, string>(
  'triggerSchedule',
  (context, stored, { id, requestId, hash, retentionMs }) => {
    const { state, index } = context;
    if (isQuarantined(state)) return reject('NOT_POSSIBLE', IN_QUARANTINE);
    const schedule = withoutRestoredRuns(context, stored);
    const known =
      triggeredGidOf(context, schedule, requestId) ?? (hash && derivedGidOf(context, { id, hash }));
    if (known !== undefined) return { kind: 'done', result: known };
    const nowMs = wallMsOf(context);
    const run = { scheduledMs: nowMs - (nowMs % 1_000), index, retentionMs };
    const problem = queueProblemOf(context, schedule, [run]);
    if (problem !== undefined) return reject('NOT_POSSIBLE', problem);
    deleteExpiredKeys(context);
    const triggerCount = schedule.triggerCount + 1;
    const isDerived =
      hash !== undefined &&
      (schedule.hasStableGids === true || hasDerivedGid(context, { id, hash }));
    const gid = isDerived
      ? recordUse(context, { id, hash })
      : `${gidOfOccurrence(id, nowMs)}-t${triggerCount}`;
    const triggers = isDerived
      ? schedule.triggers
      : rememberTrigger(context, schedule, requestId, gid);
    const queue = [
      ...schedule.queue,
      isDerived ? { ...run, gid, hash } : { ...run, gid, requestId },
    ];
    const requeued = withTriggerRequeued(schedule, requestId, hash);
    saveSchedule(state, id, woken({ ...requeued, triggerCount, triggers, queue }, nowMs));
    return done(context, gid, 'trigger', id, { gid });
  },
);

/** Returns what becomes of each occurrence. */
export const backfillSchedule = operation<Backfill, readonly BackfillState[]>(
  'backfillSchedule',
  (
    context,
    stored,
    { id, spec, times, includesInDoubt, otherRulesMs = 0, repeats = {}, retentionMs },
  ) => {
    const { index } = context;
    if (isQuarantined(context.state)) return reject('NOT_POSSIBLE', IN_QUARANTINE);
    const schedule = withoutRestoredRuns(context, stored);
    if (!isSame(spec, schedule.spec))
      return reject('NOT_POSSIBLE', 'the times of the schedule have just changed; try again');
    // A gap that was recorded under earlier times may contain a new time whose period has already
    // had its run.
    const doubtMs = Math.max(restoredMsOf(context), schedule.changedMs, otherRulesMs);
    const added: QueuedRun[] = [];
    const states = times.slice(0, -1).map((scheduledMs, at): BackfillState => {
      if (scheduledMs > Math.min(schedule.cursorMs, wallMsOf(context))) return 'pending';
      const gid = repeats[scheduledMs];
      // The cluster that a backup came from may have repeated this occurrence already.
      const ofRepeat = scheduledMs <= restoredMsOf(context) ? 'in_doubt' : 'not_run';
      const state = gid === undefined ? stateAt(schedule.gaps, scheduledMs, doubtMs) : ofRepeat;
      if (state === 'ran' || state === 'forgotten') return state;
      if (schedule.queue.some((one) => one.gid === gid && one.scheduledMs === scheduledMs))
        return 'queued';
      if (state === 'in_doubt' && !includesInDoubt) return state;
      const identity = gid === undefined ? { untilMs: times[at + 1] ?? scheduledMs + 1 } : { gid };
      added.push({ scheduledMs, ...identity, index, retentionMs });
      return 'queued';
    });
    if (added.length === 0) return { kind: 'done', result: states };
    const problem = queueProblemOf(context, schedule, added);
    if (problem !== undefined) return reject('NOT_POSSIBLE', problem);
    const queue = [...schedule.queue, ...added];
    const requeued = added.reduce(withOccurrenceRequeued, schedule);
    saveSchedule(context.state, id, woken({ ...requeued, queue }, wallMsOf(context)));
    const after = { fromMs: times[0], count: added.length, includesInDoubt };
    return done(context, states, 'backfill', id, after);
  },
);
