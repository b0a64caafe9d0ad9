// The leader's task that drains the queues of the pause rules that have ended, each at its own rate.
// The queues are replicated, so the next leader continues them.

import type { Cancel } from '../../base/ports.ts';
import { drainPausedQueue } from '../admin/index.ts';
import { CLUSTER_ACTOR } from '../commands/index.ts';
import { RESUMES, type Selector } from '../state/index.ts';
import type { Leader, LeaderTask, RunningTask } from './leader-tasks.ts';

const BATCHES_PER_SECOND = 10;
const BATCH_SIZE_MAX = 100;
const RETRY_DELAY_MS = 1_000;
/** The delay after a batch that has only skipped the queue positions of ended transactions. */
const GAP_DELAY_MS = 10;

export const resumeTask: LeaderTask = { start };

function start({ admin, clock, watch }: Leader): RunningTask {
  /** The timer of each queue's next batch. It stays during a batch, so that one runs at a time. */
  const draining = new Map<Selector, Cancel>();
  let isStopped = false;

  function schedule(selector: Selector, delayMs: number): void {
    if (!isStopped)
      draining.set(
        selector,
        clock.after(delayMs, () => void drain(selector)),
      );
  }

  async function drain(selector: Selector): Promise<void> {
    const resume = RESUMES.get(admin.state, selector);
    if (resume === undefined) {
      draining.delete(selector);
      return;
    }
    const { ratePerSecond } = resume;
    const beganMs = clock.monotonicMs();
    const countMax = Math.min(Math.ceil(ratePerSecond / BATCHES_PER_SECOND), BATCH_SIZE_MAX);
    const actor = CLUSTER_ACTOR;
    const outcome = await admin.propose(drainPausedQueue, { selector, countMax }, { actor });
    const takesMs =
      outcome.kind === 'done'
        ? (1_000 * outcome.result) / ratePerSecond || GAP_DELAY_MS
        : RETRY_DELAY_MS;
    schedule(selector, Math.max(0, beganMs + takesMs - clock.monotonicMs()));
  }

  watch(RESUMES, () => {
    for (const selector of RESUMES.names(admin.state))
      if (!draining.has(selector)) schedule(selector, 0);
  });
  return {
    stop(): void {
      isStopped = true;
      for (const cancel of draining.values()) cancel();
    },
  };
}
