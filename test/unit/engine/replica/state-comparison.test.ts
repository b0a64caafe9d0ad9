// One node's part in the comparison. Whole clusters are in differing-states.adapter.test.ts.

import { describe, expect, it } from 'vitest';
import type { Comparison } from '../../../../src/engine/commands/index.ts';
import { StateComparison } from '../../../../src/engine/replica/state-comparison.ts';
import { DEFAULT_STORE_CONFIG } from '../../../../src/engine/store/index.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { SILENT } from '../../../support/raft-memory.ts';
import { CONFIGURATION, StoreFixture } from '../store/harness.ts';

const INTERVAL_MS = DEFAULT_STORE_CONFIG.compareIntervalMs;
const RANGE = { gte: 'a', lt: 'b', limit: 10, bytesMax: 100 };
const ORDER = { nodeId: 1, bootId: 7, index: 10 };

async function nodeOne(leaderId: number) {
  const clock = new ManualClock();
  const store = await new StoreFixture(1).open();
  const leadership = { term: 1, leaderId, isLeader: leaderId === 1, recovering: false };
  const seen = { questions: [] as Comparison[], onResponse: [] as number[], rebuildCount: 0 };
  const comparison = new StateComparison(
    {
      nodeId: 1,
      bootId: 7,
      store,
      clock,
      logger: SILENT,
      consensus: {
        leadership: () => leadership,
        propose: (command, _lane, done) => {
          if (command.kind === 'compare') seen.questions.push(command.comparison);
          done({ accepted: true, term: 1, index: seen.questions.length });
        },
      },
      fatal: (error) => expect.fail(error.message),
      hasDiskSpace: () => true,
      send: (_to, { index }) => seen.onResponse.push(index),
      rebuild: () => (seen.rebuildCount += 1),
    },
    DEFAULT_STORE_CONFIG,
  );
  comparison.start();
  await clock.advance(INTERVAL_MS);
  const apply = (index: number, rebuild?: Comparison['rebuild']): Promise<void> => {
    comparison.applied({ index, term: 1, comparison: { range: RANGE, rebuild } });
    return clock.advance(0);
  };
  const hear = (index: number, checksums: readonly bigint[]): void => {
    for (const [at, checksum] of checksums.entries()) {
      comparison.onResponse(at + 1, { index, bootId: 7, checksum });
    }
  };
  const orders = () => seen.questions.flatMap(({ rebuild }) => rebuild ?? []);
  return { clock, store, leadership, seen, apply, hear, orders };
}

describe('a leader', () => {
  it('SC1: orders a rebuild when the same node is wrong twice', async () => {
    const { hear, orders } = await nodeOne(1);
    hear(1, [0n, 0n, 1n]);
    hear(2, [0n, 0n, 1n]);
    expect(orders()).toEqual([{ nodeId: 3, bootId: 7, index: 2 }]);
  });

  it.each([
    ['the second answers are equal', 2, [0n, 0n, 0n]],
    ['another node is wrong the second time', 2, [0n, 1n, 0n]],
    ['the first answers arrive twice', 1, [0n, 0n, 1n]],
  ])('SC1: orders nothing if %s', async (_what, index, checksums) => {
    const { hear, orders } = await nodeOne(1);
    hear(1, [0n, 0n, 1n]);
    hear(index, checksums);
    expect(orders()).toEqual([]);
  });
});

describe('a node', () => {
  it('SC2: that obeys an order answers nothing more', async () => {
    const { apply, seen } = await nodeOne(2);
    await apply(10);
    await apply(11, ORDER);
    await apply(12);
    expect(seen).toMatchObject({ onResponse: [10], rebuildCount: 1 });
  });

  it('SC2: that recovers answers nothing', async () => {
    const { apply, seen, leadership } = await nodeOne(2);
    leadership.recovering = true;
    await apply(10);
    expect(seen.onResponse).toEqual([]);
  });

  it.each([
    ['is for another node', { nodeId: 3 }, 0],
    ['is for an earlier start', { bootId: 6 }, 0],
    ['rests on an earlier question', { index: 9 }, 0],
    ['comes late', {}, 2 * INTERVAL_MS + 1],
  ])('SC2, SC3: ignores an order that %s', async (_what, other, delayMs) => {
    const { apply, seen, clock } = await nodeOne(2);
    await apply(10);
    await clock.advance(delayMs);
    await apply(11, { ...ORDER, ...other });
    expect(seen.rebuildCount).toBe(0);
  });

  it('ignores an order when the members have changed since its answer', async () => {
    const { apply, seen, store } = await nodeOne(2);
    await apply(10);
    const configuration = { ...CONFIGURATION, outgoing: [1, 2] };
    store.apply.commitBatch({ index: 11, term: 1, timeMs: 0, configuration });
    await apply(12, ORDER);
    expect(seen.rebuildCount).toBe(0);
  });

  it('SC4: reads one range at a time', async () => {
    const { apply, seen } = await nodeOne(2);
    await Promise.all([apply(10), apply(11)]);
    expect(seen.onResponse).toEqual([10]);
  });
});
