import { expect, it } from 'vitest';
import { flushDelayMs, slotOf } from '../../../../src/engine/store/stagger.ts';
import type { Configuration } from '../../../../src/raft/index.ts';

const configurationOf = (...voters: number[]): Configuration => ({
  voters,
  outgoing: [],
  learners: [],
  learnersNext: [],
  members: [],
});

it('voters that start together flush in turn after two flushes, and never late', () => {
  const configuration = configurationOf(7, 1, 4);
  for (let startMs = 0; startMs < 900; startMs += 7) {
    const phases = [1, 4, 7].map((nodeId) => {
      let atMs = startMs;
      for (let flush = 0; flush < 3; flush += 1) {
        const delayMs = flushDelayMs(slotOf(nodeId, configuration), atMs, 900);
        expect(delayMs).toBeGreaterThanOrEqual(450);
        expect(delayMs).toBeLessThanOrEqual(900);
        atMs += delayMs;
      }
      return atMs % 900;
    });
    expect(phases).toEqual([0, 300, 600]);
  }
});

it('a single voter and a learner wait the whole interval', () => {
  expect(flushDelayMs(slotOf(1, configurationOf(1)), 123, 900)).toBe(900);
  expect(flushDelayMs(slotOf(4, configurationOf(1, 2, 3)), 123, 900)).toBe(900);
});
