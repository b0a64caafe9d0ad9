// A family runs under its root's concurrency key.

import { expect, it } from 'vitest';
import { bank, named } from './payouts.ts';
import { undoable } from './world.ts';

it.each([
  ['force-stop', 0],
  ['abort', 1],
])('CK3: after the %s of a grandchild, %i waiters run', async (action, count) => {
  const at = await bank();
  const item = named('item', (flow) => flow.call('pay', undoable('payout')));
  const root = named('root', (flow) => flow.fanOut('all', item, [0]));
  const next = named('next', (flow) => flow.call('next', undoable('next')));
  const worker = at.deploy(root, item, next);
  await at.cluster.run(worker.start(root, null, { gid: 'g', concurrencyKey: 'k' }));
  await at.cluster.run(worker.start(next, null, { gid: 'h', concurrencyKey: 'k' }));
  await at.cluster.skip('20s');
  await at.operator.repair('g~all:0~item-0', action, { rollBackParent: true });
  await at.cluster.ended('g');
  await at.cluster.skip('1h');
  expect(at.count('/next')).toBe(count);
});
