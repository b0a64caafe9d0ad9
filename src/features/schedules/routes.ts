// Declares, shows and operates schedules. A dry run executes the same command on a scratch copy of
// the state.

import { createHash } from 'node:crypto';
import { newGid } from '../../base/gid.ts';
import type { CheckedInputOf, ResponseOf } from '../../contract/index.ts';
import { hasPermission } from '../../engine/commands/index.ts';
import type { Key, MutableState, ReadableState } from '../../engine/state/index.ts';
import { FROZEN } from '../../engine/transaction/index.ts';
import { ApiError, type Call, type Handlers } from '../../server/admin/call.ts';
import { transactionDefaults } from '../../server/dtm/input-defaults.ts';
import { affectedBy, affectedText } from './affected.ts';
import { warningsOfTimes } from './ambiguities.ts';
import { occurrenceAfter, occurrencesFrom } from './calendar.ts';
import {
  acknowledgeSchedule,
  type Backfill,
  backfillSchedule,
  type Declaration,
  declareSchedule,
  deleteSchedule,
  IN_QUARANTINE,
  pauseSchedule,
  resumeSchedule,
  type ScheduleCommand,
  triggerSchedule,
  visibleSchedule,
} from './commands.ts';
import { declarationOf, requireUnambiguous } from './declaration.ts';
import { listSchedules } from './listing.ts';
import { isOwnedBy, notOwnedText } from './owner.ts';
import { repeatsOf } from './repeats.ts';
import {
  gidOfOccurrence,
  isSame,
  QUEUE_LENGTH_MAX,
  type Schedule,
  type Spec,
  scheduleOf,
} from './schedule.ts';
import { presentOf } from './task.ts';
import { detailsOf, unreadableText } from './views.ts';
import { otherRulesMsOf } from './zone-rules.ts';

/**
 * The prefix of a randomly generated trigger id, which only the retries of one call repeat. The gid
 * of such a trigger contains its time, instead of a hash of the id.
 */
const RANDOM = 'assent-random:';
const HASH_LENGTH = 24;

interface ChangeOptions {
  readonly reason?: string | undefined;
  readonly dryRun: boolean;
}

export const scheduleHandlers = {
  'GET /v1/schedules': (input, call) => call.read(() => listSchedules(input, call, nowMsOf(call))),

  'GET /v1/schedules/{id}': ({ id }, call) => call.read((state) => viewOf(state, id, call)),

  'POST /v1/schedules/{id}': async (input, call) => {
    requireReleased(call);
    const declaration = declarationOf(input, call.deps, nowMsOf(call), call.actor.isRemote);
    const preview = await call.read((stored) => previewOf(stored, input, declaration, call));
    const { result, state, index } = await change(call, declareSchedule, declaration, input);
    return { schedule: viewOf(state, input.id, call), change: result, ...preview, index };
  },

  'POST /v1/schedules/{id}/pause': async ({ id, ...options }, call) => {
    const { state, index } = await change(call, pauseSchedule, { id }, options);
    return { schedule: viewOf(state, id, call), index };
  },

  'POST /v1/schedules/{id}/resume': async ({ id, ...options }, call) => {
    const { state, index } = await change(call, resumeSchedule, { id }, options);
    return { schedule: viewOf(state, id, call), index };
  },

  'POST /v1/schedules/{id}/acknowledge': async ({ id, ...options }, call) => {
    const { state, index } = await change(call, acknowledgeSchedule, { id }, options);
    return { schedule: viewOf(state, id, call), index };
  },

  'POST /v1/schedules/{id}/trigger': async (
    { id, requestId = RANDOM + newGid(), ...options },
    call,
  ) => {
    requireReleased(call);
    const hash = requestId.startsWith(RANDOM) ? undefined : hashOf(requestId);
    const trigger = { id, requestId, hash, retentionMs: retentionMsOf(call) };
    const { result, index } = await change(call, triggerSchedule, trigger, options);
    return { gid: result, index };
  },

  'POST /v1/schedules/{id}/backfill': backfill,

  'POST /v1/schedules/{id}/delete': async ({ id, ...options }, call) => {
    const schedule = await call.read((state) => viewOf(state, id, call));
    const { index } = await change(call, deleteSchedule, { id }, options);
    return { schedule, index };
  },
} satisfies Partial<Handlers>;

/**
 * Previews what the declaration does to the occurrences. Call this before the command, because
 * after the command the leader acts on the new times at once.
 * @throws ApiError
 */
function previewOf(
  stored: ReadableState,
  input: CheckedInputOf<'POST /v1/schedules/{id}'>,
  declaration: Declaration,
  call: Call,
): Pick<ResponseOf<'POST /v1/schedules/{id}'>, 'affected' | 'warnings'> {
  const { id, spec } = declaration;
  const { result, state } = dryRunOf(stored, call, declareSchedule, declaration);
  if (result !== 'outdated') requireUnambiguous(stored, input, declaration);
  const [before, after] = [scheduleOf(stored, id), find(state, id, call)];
  if (before !== undefined && isSame(before.spec, after.spec))
    return { affected: [], warnings: [] };
  const affected = affectedBy(before, after, presentOf(state, after.updatedMs));
  const surprises = 'cron' in spec ? warningsOfTimes(spec.cron, spec.timeZone) : [];
  return { affected, warnings: [...affected.map(affectedText), ...surprises] };
}

function hashOf(requestId: string): string {
  return createHash('sha256').update(requestId).digest('hex').slice(0, HASH_LENGTH);
}

function retentionMsOf({ deps }: Call): number {
  return transactionDefaults(deps.settings.current).retentionMs;
}

async function backfill(
  input: CheckedInputOf<'POST /v1/schedules/{id}/backfill'>,
  call: Call,
): Promise<ResponseOf<'POST /v1/schedules/{id}/backfill'>> {
  const { id, fromMs, toMs, includeInDoubt: includesInDoubt } = input;
  requireReleased(call);
  if (toMs < fromMs)
    throw new ApiError('BAD_REQUEST', 'the end of the range (toMs) is before its start (fromMs)');
  const schedule = await call.read((state) => find(state, id, call));
  const { spec } = schedule;
  const times = timesOf(spec, fromMs, toMs);
  const nextMs = times.at(-1) ?? 0;
  if (nextMs <= toMs) {
    throw new ApiError(
      'BAD_REQUEST',
      `a backfill covers at most ${QUEUE_LENGTH_MAX} occurrences, so it must end before ${new Date(nextMs).toISOString()}`,
    );
  }
  const repeats = input.includeRolledBack
    ? await call.read(() => repeatsOf(call.replica.store, id, times.slice(0, -1)))
    : {};
  const request: Backfill = {
    id,
    spec,
    times,
    includesInDoubt,
    repeats,
    otherRulesMs: otherRulesMsOf(schedule),
    retentionMs: retentionMsOf(call),
  };
  const { result, index } = await change(call, backfillSchedule, request, input);
  const occurrences = result.map((state, at) => {
    const scheduledMs = times[at] ?? 0;
    const repeat = state === 'queued' ? repeats[scheduledMs] : undefined;
    return { scheduledMs, gid: repeat ?? gidOfOccurrence(id, scheduledMs), state };
  });
  return { occurrences, index };
}

function timesOf(spec: Spec, fromMs: number, toMs: number): readonly number[] {
  try {
    return occurrencesFrom(spec, occurrenceAfter(spec, fromMs - 1), toMs, QUEUE_LENGTH_MAX);
  } catch (error) {
    throw new ApiError('NOT_POSSIBLE', unreadableText(error));
  }
}

function nowMsOf({ replica: { raft } }: Call): number {
  return raft.logTimeNowMs() - raft.aheadOfWallMs();
}

/** Throws during a quarantine, with the error code that clients retry. The command checks again. */
function requireReleased({ replica }: Call): void {
  if (replica.quarantine.isActive) throw new ApiError('QUARANTINED', IN_QUARANTINE);
}

/**
 * Returns the schedule if the actor may see it. A service may see only its own schedules, because a
 * view names the gids of the runs, and a service can read the payloads of any gid that it knows.
 */
function find(state: ReadableState, id: string, { actor }: Call): Schedule {
  const schedule = visibleSchedule(state, actor, id);
  if (schedule === undefined) throw new ApiError('NO_SUCH_THING', FROZEN.noSchedule(id));
  if (hasPermission(actor, 'txn:read') || isOwnedBy(state, schedule, actor)) return schedule;
  throw new ApiError('FORBIDDEN', notOwnedText(schedule));
}

function viewOf(
  state: ReadableState,
  id: string,
  call: Call,
): ResponseOf<'GET /v1/schedules/{id}'> {
  return detailsOf(state, find(state, id, call), nowMsOf(call));
}

/** Resolves to the command's result, and the state after it. @throws ApiError */
async function change<Input, Result>(
  call: Call,
  command: ScheduleCommand<Input, Result>,
  input: Input,
  { reason = '', dryRun }: ChangeOptions,
): Promise<{ result: Result; state: ReadableState; index: number | null }> {
  if (!dryRun) {
    const { result, index } = await call.propose(command, input, reason);
    return { result, index, state: call.replica.admin.state };
  }
  return {
    ...(await call.read((stored) => dryRunOf(stored, call, command, input, reason))),
    index: null,
  };
}

/** @throws ApiError */
function dryRunOf<Input, Result>(
  stored: ReadableState,
  call: Call,
  command: ScheduleCommand<Input, Result>,
  input: Input,
  reason = '',
): { result: Result; state: ReadableState } {
  const {
    actor,
    replica: { raft },
  } = call;
  const state = scratchCopyOf(stored);
  const time = { timeMs: raft.logTimeNowMs(), aheadOfWallMs: raft.aheadOfWallMs() };
  const outcome = command.run({ state, ...time, index: 0, actor, reason }, input);
  if (outcome.kind === 'rejected') throw new ApiError(outcome.code, outcome.message);
  return { result: outcome.result, state };
}

function scratchCopyOf(stored: ReadableState): MutableState {
  const changes = new Map<Key, Uint8Array | undefined>();
  return {
    get: (key) => (changes.has(key) ? changes.get(key) : stored.get(key)),
    put: (key, value) => void changes.set(key, value),
    delete: (key) => void changes.set(key, undefined),
    reindex: () => undefined,
  };
}
