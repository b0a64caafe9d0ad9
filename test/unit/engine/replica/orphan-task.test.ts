// When the leader passes on queued force stops.

import { expect, it, vi } from 'vitest';
import { ORPHAN_QUEUE } from '../../../../src/engine/execution/index.ts';
import { LeaderTasks } from '../../../../src/engine/replica/leader-tasks.ts';
import { orphanTask } from '../../../../src/engine/replica/orphan-task.ts';
import { ManualClock } from '../../../support/scheduler-clock.ts';
import { Replica } from '../machine/fixtures.ts';

/** A batch takes 100 ms, and the queue never empties. */
function leading({ isQuarantined }: { isQuarantined: boolean }) {
  const clock = new ManualClock();
  const { state } = new Replica();
  ORPHAN_QUEUE.append(state, () => ({ parent: 'parent', stoppedMs: 0, children: ['child'] }));
  const propose = vi.fn(
    () =>
      new Promise((resolve) => {
        clock.after(100, () => resolve({ kind: 'done' }));
      }),
  );
  const watch = (_collection: unknown, listener: () => void) => {
    listener();
    return () => undefined;
  };
  const deps = { clock, admin: { state, propose, watch }, isQuarantined: () => isQuarantined };
  const tasks = new LeaderTasks([orphanTask], deps as never);
  tasks.lead(1);
  return { clock, propose, tasks };
}

it('LT2: a force stop reaches the children during a quarantine', async () => {
  const { clock, propose } = leading({ isQuarantined: true });
  await clock.advance(50);
  expect(propose).toHaveBeenCalledTimes(1);
});

it.each([
  ['during a batch', 50],
  ['between batches', 150],
])('LT1: a leader that steps down %s proposes no more', async (_when, afterMs) => {
  const { clock, propose, tasks } = leading({ isQuarantined: false });
  await clock.advance(afterMs);
  tasks.stopLeading();
  await clock.advance(5_000);
  expect(propose).toHaveBeenCalledTimes(1);
});
