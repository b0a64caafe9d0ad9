// What the failed runs of a typed workflow say about where and when it should run next.
//
// A crash loses every run of its worker, and the cluster cannot see which one has caused it. So it
// separates the workflows that keep losing runs, until one is lost on its own.
//
// Invariants
//   FR1. A workflow is blamed only for a run that was lost while it was the only suspect of its
//        worker. Progress clears its record.
//   FR2. A suspect is isolated only until it has outlived its last lost run by far, so a long step
//        does not keep the other suspects waiting.

import {
  draftOf,
  type LostRuns,
  lastAttempt,
  queueAddressOf,
  type Transaction,
} from '../../transaction/index.ts';
import { CALLBACK_ROW } from '../attempts.ts';
import { leasedUntilMs, leaseMsOf } from '../workflow-lease.ts';
import { leaseHolder, needsWorker } from './journal.ts';

/** After this many lost runs in a row. A single one is ordinary, as when a worker is killed. */
const LOSSES_UNTIL = { group: 2, alone: 3 };
const PROBATION_MS_MIN = 30_000;

/**
 * Which other suspects a workflow with a lost run may share a worker with: any while it is only
 * `recovering`, then a small `group`, and then none. A `culprit` has been lost alone, so it also keeps
 * away from those that are recovering.
 */
export type Isolation = 'recovering' | 'group' | 'alone' | 'culprit';

function recordedLosses({ state }: Transaction): LostRuns | undefined {
  return state.branches[CALLBACK_ROW]?.details?.lostRuns;
}

/** From the start of the run that holds the lease until its last checkpoint. */
function lastedMsOf(workflow: Transaction, { sinceMs }: LostRuns): number {
  return Math.max(0, leasedUntilMs(workflow) - leaseMsOf(workflow.definition) - sinceMs);
}

function isOnProbation(workflow: Transaction, losses: LostRuns): boolean {
  return lastedMsOf(workflow, losses) < Math.max(PROBATION_MS_MIN, 2 * losses.lastedMs);
}

/** The record of a workflow whose lease has expired, when the next run begins at `nowMs`. */
export function lossesWithHolder(workflow: Transaction, nowMs: number): LostRuns {
  const before = recordedLosses(workflow);
  if (before === undefined) return { count: 1, lastedMs: 0, sinceMs: nowMs };
  const wasAlone = before.count >= LOSSES_UNTIL.alone && isOnProbation(workflow, before);
  const losses = {
    count: before.count + 1,
    lastedMs: lastedMsOf(workflow, before),
    sinceMs: nowMs,
  };
  return wasAlone ? { isCulprit: true, ...losses } : losses;
}

function isolationAfter({ count, isCulprit }: LostRuns): Isolation {
  if (isCulprit === true) return 'culprit';
  if (count >= LOSSES_UNTIL.alone) return 'alone';
  return count >= LOSSES_UNTIL.group ? 'group' : 'recovering';
}

/**
 * Call it only for a workflow that is due. A lease that it still has then belongs to a lost run.
 */
export function isolationOfNextRun(workflow: Transaction): Isolation | undefined {
  const isLost = leaseHolder(workflow) !== undefined;
  const losses = isLost ? lossesWithHolder(workflow, 0) : recordedLosses(workflow);
  return losses && isolationAfter(losses);
}

/** A run that has outlived its probation is only `recovering` (FR2). */
export function isolationOfLiveRun(workflow: Transaction): Isolation | undefined {
  const losses = recordedLosses(workflow);
  if (losses === undefined) return undefined;
  return isOnProbation(workflow, losses) ? isolationAfter(losses) : 'recovering';
}

export function isOnQueue({ definition }: Transaction): boolean {
  return queueAddressOf(definition.branches[CALLBACK_ROW]?.url) !== undefined;
}

/** Whether the last worker has found that its code does not fit the journal, as in a deploy. */
export function isRejected({ definition, state }: Transaction): boolean {
  const callback = definition.kind === 'typedWorkflow' ? state.branches[CALLBACK_ROW] : undefined;
  return callback !== undefined && lastAttempt(callback)?.error?.kind === 'nondeterminism';
}

/** The end of the backoff of a rejected workflow, which another worker of its queue need not await. */
export function rejectedUntilMs(workflow: Transaction): number | undefined {
  if (!isRejected(workflow) || leaseHolder(workflow) !== undefined) return undefined;
  if (!isOnQueue(workflow) || !needsWorker(workflow)) return undefined;
  return workflow.state.branches[CALLBACK_ROW]?.retryAtMs;
}

/** A view for planning, which is never stored. */
export function withoutCallbackBackoff(workflow: Transaction): Transaction {
  const { definition, state } = workflow;
  const callback = state.branches[CALLBACK_ROW];
  if (callback === undefined) return workflow;
  const draft = draftOf(state);
  draft.branches = state.branches.with(CALLBACK_ROW, { ...callback, retryAtMs: undefined });
  return { definition, state: draft };
}
