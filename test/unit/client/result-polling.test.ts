import { expect, it } from 'vitest';
import { createWorkflow } from '../../../src/client/index.ts';
import { WorkflowHandle } from '../../../src/client/typed-workflows/handle.ts';

/** The pauses of `result()`, when its polls take `pollsMs` and the next finds the result. */
async function pausesAfter(pollsMs: number[]) {
  const pauses: number[] = [];
  let nowMs = 0;
  const clock = {
    nowMs: () => nowMs,
    after(delayMs: number, fire: () => void) {
      pauses.push(delayMs);
      nowMs += delayMs;
      queueMicrotask(fire);
      return () => undefined;
    },
  };
  const wire = {
    async query() {
      const tookMs = pollsMs.shift();
      nowMs += tookMs ?? 0;
      return { workflow: 'w', status: tookMs === undefined ? 'succeed' : 'prepared', result: '7' };
    },
  };
  const workflow = createWorkflow({ name: 'w', run: async () => 7 });
  expect(
    await new WorkflowHandle('g', { wire, context: { clock }, workflow } as never).result(),
  ).toBe(7);
  return pauses;
}

it('backs off exponentially while the nodes do not hold its polls', async () => {
  const pauses = await pausesAfter(Array<number>(9).fill(1));
  expect(pauses).toEqual([20, 40, 80, 160, 320, 640, 1_280, 2_000, 2_000]);
});

it('polls promptly again after a poll that was held', async () => {
  expect(await pausesAfter([1, 1, 7_000, 7_000])).toEqual([20, 40, 10, 10]);
});
