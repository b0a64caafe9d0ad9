import { expect, it } from 'vitest';
import { flushDelayMs, slotOf } from '../../../../src/engine/store/stagger.ts';
import type { Configuration } from '../../../../src/raft/index.ts';
import { recordOf, TINY } from '../history/fixtures.ts';
import { SMALL_CONFIG, StoreFixture, settle } from './harness.ts';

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

/** The store of one of three voters. */
async function storeOf(nodeId: number) {
  const node = new StoreFixture(1, { ...SMALL_CONFIG, flushIntervalMs: 900, history: TINY });
  const deps = node.deps();
  node.deps = () => ({ ...deps, nodeId });
  const store = await node.open({ logBase: { index: 0, configuration: configurationOf(1, 2, 3) } });
  const applyAt = (timeMs: number): void => {
    const index = store.apply.appliedIndex + 1;
    store.apply.put(...recordOf(`g${index}`, 10_000), true);
    store.apply.commitBatch({ index, term: 1, timeMs });
  };
  return { node, store, applyAt };
}

it('the stores of voters that apply the same entry flush at different times', async () => {
  const delays = [];
  for (const nodeId of [1, 3]) {
    const { node, applyAt } = await storeOf(nodeId);
    applyAt(9_000);
    let delayMs = 0;
    for (; node.marks.length === 0 && delayMs < 2_000; delayMs += 50) {
      await node.clock.advance(50);
      await settle();
    }
    delays.push(delayMs);
  }
  expect(delays).toEqual([900, 600]);
});

it('the stores of voters merge at different numbers of files', async () => {
  const mergedAtCounts = [];
  for (const nodeId of [1, 2, 3]) {
    const { node, store, applyAt } = await storeOf(nodeId);
    const fileCounts = [];
    for (let flush = 0; flush < 5; flush += 1) {
      applyAt(flush);
      await node.clock.advance(1_000);
      await settle();
      fileCounts.push(store.metrics().history.fileCount);
    }
    mergedAtCounts.push(fileCounts.indexOf(1, 1) + 1);
  }
  expect(mergedAtCounts).toEqual([3, 4, 5]);
});
