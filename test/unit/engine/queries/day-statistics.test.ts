import { expect, it } from 'vitest';
import { DayStatistics } from '../../../../src/engine/queries/day-statistics.ts';
import { ThroughputCounter } from '../../../../src/engine/queries/throughput.ts';

const START_MS = 1_000 * 86_400_000;

/** A node at which `perSecond` transactions start. */
function recording() {
  const node = { nowMs: START_MS, isCurrent: true, perSecond: 2, stuck: 0, sampleMs: 0 };
  const [flow, history] = [new ThroughputCounter(0), new DayStatistics()];
  let timer: { atMs: number; run: () => void } | undefined;
  let spentMs = 0;
  const stop = history.record({
    clock: {
      monotonicMs: () => node.nowMs + spentMs,
      after(ms, run) {
        timer = { atMs: node.nowMs + ms, run };
        return () => {
          timer = undefined;
        };
      },
    },
    // As at a real node, which has not heard of a leader yet.
    nowMs: () => (node.nowMs === START_MS ? 0 : node.nowMs),
    seconds: (nowMs) => flow.perSecond(nowMs),
    isCurrent: async () => node.isCurrent,
    async sampleStuck() {
      spentMs += node.sampleMs;
      return { count: node.stuck, isComplete: node.stuck < 1_000 };
    },
  });
  async function pass(seconds: number): Promise<void> {
    for (let second = 0; second < seconds; second += 1) {
      for (let one = 0; one < node.perSecond; one += 1)
        flow.count(undefined, 'submitted', node.nowMs);
      node.nowMs += 1_000;
      if (timer === undefined || timer.atMs > node.nowMs) continue;
      timer.run();
      await new Promise(setImmediate);
    }
  }
  const column = (name: 'begun' | 'stuck' | 'complete', spanMs: number) =>
    history.read(node.nowMs, spanMs).points.map((point) => point[name]);
  return { node, pass, stop, column };
}

it('HI1: has nothing from before the start, and zero only where it has counted', async () => {
  const { node, pass, column } = recording();
  await pass(20);
  Object.assign(node, { perSecond: 0, stuck: 7 });
  await pass(16);
  expect(column('begun', 60_000)).toEqual([null, null, 2, 2, 0, 0]);
  expect(column('stuck', 60_000)).toEqual([null, null, null, 0, 7, 7]);
});

it('HI1: leaves a gap while the node is cut off, and after it is stopped', async () => {
  const { node, pass, stop, column } = recording();
  await pass(20);
  Object.assign(node, { isCurrent: false, perSecond: 0 });
  await pass(40);
  expect(column('begun', 60_000)).toEqual([2, null, null, null, null, null]);
  node.isCurrent = true;
  await pass(10);
  stop();
  await pass(19);
  expect(column('stuck', 80_000)).toEqual([0, null, null, null, null, 0, null, null]);
});

it('HI2: keeps a short peak in the chart of a day, and forgets it after the day', async () => {
  const { node, pass, column } = recording();
  await pass(3_600);
  node.stuck = 5_000;
  await pass(10);
  node.stuck = 0;
  await pass(3_600);
  expect(column('stuck', 86_400_000)).toHaveLength(360);
  expect(column('stuck', 86_400_000).filter(Boolean)).toEqual([5_000]);
  expect(column('complete', 86_400_000).filter((is) => !is)).toHaveLength(1);
  expect(new Set(column('begun', 86_400_000))).toEqual(new Set([null, 2]));
  node.perSecond = 0;
  await pass(86_400);
  expect(new Set(column('stuck', 2 * 86_400_000))).toEqual(new Set([null, 0]));
});

it('samples less often when that is slow', async () => {
  const { node, pass, column } = recording();
  node.sampleMs = 3_000;
  await pass(56);
  expect(column('stuck', 60_000)).toEqual([null, 0, null, null, 0, null]);
});
