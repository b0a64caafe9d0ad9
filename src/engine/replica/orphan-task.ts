// The leader's task that passes force stops on to the child workflows that did not fit into the
// stop's own command (execution/typed-workflows/orphans.ts). Its queue is replicated, so the next
// leader continues it.

import type { Cancel } from '../../base/ports.ts';
import { propagateForceStops } from '../admin/index.ts';
import { CLUSTER_ACTOR } from '../commands/index.ts';
import { ORPHAN_QUEUE } from '../execution/index.ts';
import type { Leader, LeaderTask, RunningTask } from './leader-tasks.ts';

const PAUSE_MS_MAX = 1_000;

/** It calls no service, and a stopped child must not resume when a quarantine ends. */
export const orphanTask: LeaderTask = { runsInQuarantine: true, start };

function start({ admin, clock, watch }: Leader): RunningTask {
  /** Set from the scheduling of a batch until its result, so that one runs at a time. */
  let cancel: Cancel | undefined;
  let isStopped = false;
  let step: 'mark' | 'split' = 'mark';

  function schedule(delayMs: number): void {
    if (isStopped || cancel !== undefined) return;
    const { first, last } = ORPHAN_QUEUE.bounds(admin.state);
    if (first <= last) cancel = clock.after(delayMs, () => void proposeBatch());
  }

  async function proposeBatch(): Promise<void> {
    const startedMs = clock.monotonicMs();
    const { kind } = await admin.propose(propagateForceStops, step, { actor: CLUSTER_ACTOR });
    cancel = undefined;
    step = kind === 'done' ? 'mark' : 'split';
    // Pausing for as long as the batch took leaves half of the time to other work.
    const tookMs = Math.ceil(clock.monotonicMs() - startedMs);
    schedule(kind === 'done' ? Math.min(tookMs, PAUSE_MS_MAX) : PAUSE_MS_MAX);
  }

  watch(ORPHAN_QUEUE, () => schedule(0));
  return {
    stop(): void {
      isStopped = true;
      cancel?.();
    },
  };
}
