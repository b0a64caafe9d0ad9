// Declares, shows and operates schedules. A dry run executes the same command on a scratch copy of
// the state.

import { newGid } from '../../base/gid.ts';
import type { CheckedInputOf, ResponseOf } from '../../contract/index.ts';
import { hasPermission } from '../../engine/commands/index.ts';
import type { Key, MutableState, ReadableState } from '../../engine/state/index.ts';
import { ApiError, type Call, type Handlers } from '../../server/admin/call.ts';
import { occurrenceAfter, occurrencesFrom } from './calendar.ts';
import {
  backfillSchedule,
  declareSchedule,
  deleteSchedule,
  IN_QUARANTINE,
  noSuchSchedule,
  pauseSchedule,
  resumeSchedule,
  type ScheduleCommand,
  triggerSchedule,
  visibleSchedule,
} from './commands.ts';
import { declarationOf } from './declaration.ts';
import { listSchedules } from './listing.ts';
import { isOwnedBy, notOwnedText } from './owner.ts';
import { gidOfOccurrence, QUEUE_LENGTH_MAX, type Schedule, type Spec } from './schedule.ts';
import { detailsOf, unreadableText } from './views.ts';

interface ChangeOptions {
  readonly reason?: string | undefined;
  readonly dryRun: boolean;
}

export const scheduleHandlers = {
  'GET /v1/schedules': (input, call) => call.read(() => listSchedules(input, call, nowMsOf(call))),

  'GET /v1/schedules/{id}': ({ id }, call) => call.read((state) => viewOf(state, id, call)),

  'POST /v1/schedules/{id}': async (input, call) => {
    requireReleased(call);
    const declaration = declarationOf(input, call.deps, nowMsOf(call));
    const { result, state, index } = await change(call, declareSchedule, declaration, input);
    return { schedule: viewOf(state, input.id, call), change: result, index };
  },

  'POST /v1/schedules/{id}/pause': async ({ id, ...options }, call) => {
    const { state, index } = await change(call, pauseSchedule, { id }, options);
    return { schedule: viewOf(state, id, call), index };
  },

  'POST /v1/schedules/{id}/resume': async ({ id, ...options }, call) => {
    const { state, index } = await change(call, resumeSchedule, { id }, options);
    return { schedule: viewOf(state, id, call), index };
  },

  'POST /v1/schedules/{id}/trigger': async ({ id, requestId = newGid(), ...options }, call) => {
    requireReleased(call);
    const { result, index } = await change(call, triggerSchedule, { id, requestId }, options);
    return { gid: result, index };
  },

  'POST /v1/schedules/{id}/backfill': backfill,

  'POST /v1/schedules/{id}/delete': async ({ id, ...options }, call) => {
    const schedule = await call.read((state) => viewOf(state, id, call));
    const { index } = await change(call, deleteSchedule, { id }, options);
    return { schedule, index };
  },
} satisfies Partial<Handlers>;

async function backfill(
  input: CheckedInputOf<'POST /v1/schedules/{id}/backfill'>,
  call: Call,
): Promise<ResponseOf<'POST /v1/schedules/{id}/backfill'>> {
  const { id, fromMs, toMs, includeInDoubt: includesInDoubt } = input;
  requireReleased(call);
  if (toMs < fromMs)
    throw new ApiError('BAD_REQUEST', 'the end of the range (toMs) is before its start (fromMs)');
  const { spec } = await call.read((state) => find(state, id, call));
  const times = timesOf(spec, fromMs, toMs);
  const nextMs = times.at(-1) ?? 0;
  if (nextMs <= toMs) {
    throw new ApiError(
      'BAD_REQUEST',
      `a backfill covers at most ${QUEUE_LENGTH_MAX} occurrences, so it must end before ${new Date(nextMs).toISOString()}`,
    );
  }
  const request = { id, spec, times, includesInDoubt };
  const { result, index } = await change(call, backfillSchedule, request, input);
  const occurrences = result.map((state, at) => {
    const scheduledMs = times[at] ?? 0;
    return { scheduledMs, gid: gidOfOccurrence(id, scheduledMs), state };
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

/** Gives the error that clients retry. The command checks again. */
function requireReleased({ replica }: Call): void {
  if (replica.quarantine.isActive) throw new ApiError('QUARANTINED', IN_QUARANTINE);
}

/** A view names the runs, and a service can read the payloads of any gid that it knows. */
function find(state: ReadableState, id: string, { actor }: Call): Schedule {
  const schedule = visibleSchedule(state, actor, id);
  if (schedule === undefined) throw new ApiError('NO_SUCH_THING', noSuchSchedule(id));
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
  const { state, outcome } = await call.read((stored) => {
    const scratch = scratchCopyOf(stored);
    const context = { state: scratch, timeMs: nowMsOf(call), index: 0, actor: call.actor, reason };
    return { state: scratch, outcome: command.run(context, input) };
  });
  if (outcome.kind === 'refused') throw new ApiError(outcome.code, outcome.message);
  return { result: outcome.result, state, index: null };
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
