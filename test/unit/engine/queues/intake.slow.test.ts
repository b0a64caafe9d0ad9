// A checkout behind a batch, through the whole leader. All times are those of a manual clock.

import { expect, it } from 'vitest';
import { QueueLeader } from './leader.ts';
import { ModelWorker } from './model-worker.ts';
import { poolOf } from './pool.ts';

it('QU6: a checkout passes 1,200 steps on a pool of ten within 2 s, and the pool stays busy', async () => {
  const node = new QueueLeader();
  const batch = Array.from({ length: 1_200 }, (_, at) => `batch-${at}`);
  for (const gid of batch) node.start(gid, 'batch');
  const query = poolOf(node.clock, 10, () => 150);
  const step = (_item: unknown, done: () => void): void => query(done);
  const worker = new ModelWorker(node, 'w', { workflows: ['batch', 'checkout'], step });
  for (let at = 0; at < 9; at += 1) {
    node.start(`checkout-${at}`, 'checkout');
    await node.clock.advance(2_000);
    expect(node.statusOf(`checkout-${at}`)).toBe('succeed');
  }
  await node.clock.advance(400);
  expect(batch.filter((gid) => node.statusOf(gid) !== 'succeed')).toEqual([]);
  expect(worker.taken).toHaveLength(1_209);
});
