// Creates and cancels a schedule's runs as requests of its owner, and records their ends. Pure.

import { runIfAllowed } from '../../engine/authorization/index.ts';
import type { DtmOperation, StatusListener } from '../../engine/commands/index.ts';
import { type AdminContext, load } from '../../engine/execution/index.ts';
import { type ScheduleExtensions, scheduleExtensionsOf } from '../../engine/patterns/index.ts';
import { type ReadableState, tombstoneIn } from '../../engine/state/index.ts';
import {
  isFinal,
  isQueued,
  KEY_HELD,
  type OperationResult,
  type TransactionDefaults,
  type TransactionInput,
  withoutFailure,
} from '../../engine/transaction/index.ts';
import { assertThat } from '../../raft/index.ts';
import { revocationOf } from './owner.ts';
import { isRepeat, REPEAT_RETENTION_MS } from './repeats.ts';
import {
  type Failures,
  failuresOf,
  gidOfQueued,
  NO_FAILURES,
  type Schedule,
  saveSchedule,
  scheduleOfRun,
  templateOf,
  wallMsOf,
  withEvent,
  withRun,
} from './schedule.ts';

const encoder = new TextEncoder();
/**
 * A workflow's first checkpoint. It suspends the workflow with nothing to wait for, so the cluster
 * calls a worker at once.
 */
const FIRST_EVENTS = [{ type: 'suspend', force: false, retries: [] }] as const;

const FAILED_GIDS_MAX = 3;

const NEVER_HAD_KEY = 'it ended while it waited for its concurrency key, and called nothing';

/**
 * Why a run was not created. `isKeyHeld` means that another transaction holds the run's concurrency
 * key, and the run's options ask for a refusal in that case.
 */
export interface Rejection {
  readonly message: string;
  readonly isKeyHeld: boolean;
}

function asOwner(
  context: AdminContext,
  { owner }: Schedule,
  request: DtmOperation,
): OperationResult {
  const { actor } = owner;
  const requester = { actor, reason: '' };
  return runIfAllowed({ ...context, actor }, { ...request, requester }, new Map());
}

export function isTaken(context: AdminContext, gid: string): boolean {
  return load(context, gid) !== undefined || tombstoneIn(context.state, gid) !== undefined;
}

export function inputOfRun(
  state: ReadableState,
  schedule: Schedule,
  gid: string,
  more: ScheduleExtensions,
): TransactionInput {
  const template = templateOf(state, schedule.id);
  const retention = isRepeat(gid) && { gidRetentionMs: REPEAT_RETENTION_MS };
  const extensions = {
    ...template.options.extensions,
    ...retention,
    keySeed: schedule.keySeed,
    ...more,
  };
  return {
    ...template,
    gid,
    payloads: template.payloads?.map((payload) => encoder.encode(payload)),
    options: { ...template.options, extensions },
  };
}

/** Creates a run, or returns why that failed. The gid must be free, and the owner not revoked. */
export function createRun(
  context: AdminContext,
  schedule: Schedule,
  { gid, scheduledMs }: { readonly gid: string; readonly scheduledMs: number },
  defaults: TransactionDefaults,
): Rejection | undefined {
  const { state } = context;
  assertThat(
    revocationOf(state, schedule.owner, wallMsOf(context)) === undefined,
    'OQ5: a run starts for a revoked owner',
  );
  // A stored schedule without `hasStableGids` gives its runs no scheduled time, because their
  // children began without that time, and must replay the same.
  const transaction = inputOfRun(
    state,
    schedule,
    gid,
    schedule.hasStableGids ? { scheduledMs } : {},
  );
  const result = asOwner(
    context,
    schedule,
    transaction.type === 'workflow'
      ? { kind: 'startWorkflow', transaction, defaults, run: 'schedule', events: FIRST_EVENTS }
      : { kind: 'submit', transaction, defaults },
  );
  if (result.kind === 'success') return undefined;
  const isKeyHeld = result.kind === 'error' && result.code === KEY_HELD;
  return { message: withoutFailure(result.message), isKeyHeld };
}

/**
 * Cancels the run. The run rolls back completely, or continues if a pivot has taken effect in its
 * family of workflows.
 */
export function cancelRun(context: AdminContext, schedule: Schedule, gid: string): void {
  const rollbackReason = `cancelled by the next occurrence of the schedule ${schedule.id}`;
  asOwner(context, schedule, {
    kind: 'abort',
    gid,
    type: 'workflow',
    rollbackReason,
    isAllOrNothing: true,
  });
}

/**
 * Removes a cancelled run from the queue. The run's gid stays in use, so neither a repeat of its
 * trigger nor a backfill starts the run.
 */
function withoutCancelled(schedule: Schedule, gid: string): Schedule {
  const { id, queue, dueMs, cursorMs } = schedule;
  const cancelled = queue.find((queued) => gidOfQueued(id, queued) === gid);
  if (cancelled === undefined) return schedule;
  const { scheduledMs, untilMs } = cancelled;
  const rest = {
    ...schedule,
    queue: queue.filter((queued) => queued !== cancelled),
    dueMs: Math.min(dueMs, cursorMs),
  };
  const event = {
    scheduledMs,
    outcome: 'skipped',
    count: 1,
    reason: 'it was cancelled before its start',
  } as const;
  return withEvent(untilMs === undefined ? rest : withRun(rest, { scheduledMs, untilMs }), event);
}

function withFailure({ count, sinceMs, gids }: Failures, gid: string, timeMs: number): Failures {
  return {
    count: count + 1,
    sinceMs: count === 0 ? timeMs : sinceMs,
    gids: [gid, ...gids].slice(0, FAILED_GIDS_MAX),
  };
}

/**
 * Records the end of a run in its schedule, and wakes the schedule if it waits for that run. The
 * schedule is found by the run's gid, because the run's labels can be erased.
 */
export const RUN_LISTENER: StatusListener = {
  statusChanged(state, _before, transaction, timeMs) {
    const { gid, status } = transaction.state;
    const schedule = isFinal(status) ? scheduleOfRun(state, gid) : undefined;
    if (schedule === undefined) return;
    const { id } = schedule;
    if (scheduleExtensionsOf(transaction).plannedBy === id) {
      saveSchedule(state, id, withoutCancelled(schedule, gid));
      return;
    }
    const { counts, run, isWaiting, cursorMs, dueMs } = schedule;
    const ending = status === 'succeed' ? 'succeed' : 'failed';
    const end = {
      status: ending,
      reason: isQueued(transaction) ? NEVER_HAD_KEY : undefined,
    } as const;
    const isLast = run?.gid === gid;
    saveSchedule(state, id, {
      ...schedule,
      run: isLast ? null : run,
      dueMs: isLast && isWaiting ? Math.min(dueMs, cursorMs) : dueMs,
      events: schedule.events.map((one) => (one.gid === gid ? { ...one, ...end } : one)),
      failures: ending === 'failed' ? withFailure(failuresOf(schedule), gid, timeMs) : NO_FAILURES,
      counts: { ...counts, failed: counts.failed + Number(ending === 'failed') },
    });
  },
  forget: () => undefined,
};
