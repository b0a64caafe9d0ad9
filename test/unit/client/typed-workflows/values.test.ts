import { randomUUID } from 'node:crypto';
import { expect, it } from 'vitest';
import { z } from 'zod';
import { createWorkflow, FailureError, typed } from '../../../../src/client/index.ts';
import { status, undoable, world } from './world.ts';

const keyed = z.object({ key: z.string().default(() => randomUUID()) });

it('rejects a schema that would give every replay another value', async () => {
  const { cluster, deploy } = await world();
  const byInput = createWorkflow({ name: 'a', input: keyed, run: () => Promise.resolve() });
  const bySignal = createWorkflow({
    name: 'b',
    signals: { go: keyed },
    run: (flow) => flow.waitFor('go'),
  });
  const worker = deploy(byInput, bySignal);
  await expect(cluster.run(worker.start(byInput, {}))).rejects.toThrow(
    'a different value each time',
  );
  const handle = await cluster.run(worker.start(bySignal, undefined));
  await expect(cluster.run(handle.signal('go', {}))).rejects.toThrow('a different value each time');
  await cluster.run(handle.signal('go', { key: 'k' }));
  expect(await cluster.run(handle.result())).toEqual({ key: 'k' });
});

it('takes an input or a signal with its keys in another order for a repeat', async () => {
  const { cluster, deploy } = await world();
  const pair = typed<{ a: number; b: number }>();
  const sum = createWorkflow({
    name: 'sum',
    input: pair,
    signals: { more: pair },
    run: async (flow, { a }) => a + (await flow.waitFor('more')).b,
  });
  const worker = deploy(sum);
  await cluster.run(worker.start(sum, { a: 1, b: 2 }, { gid: 'g' }));
  const handle = await cluster.run(worker.start(sum, { b: 2, a: 1 }, { gid: 'g' }));
  await cluster.run(handle.signal('more', { a: 3, b: 4 }));
  await cluster.run(handle.signal('more', { b: 4, a: 3 }));
  expect(await cluster.run(handle.result())).toBe(5);
});

it.each([
  [200, '{"refunded":true,"cause":"PAYMENT_FAILURE"}', 'failed'],
  [202, 'refund ONGOING at the bank', 'failed'],
  [204, null, 'failed'],
  [200, '{"dtm_result":"FAILURE"}', 'aborting'],
  [201, '{"dtm_result":"ONGOING"}', 'aborting'],
  [409, '', 'aborting'],
  [500, '', 'aborting'],
])('reads %i %s from a compensation as it would from a step', async (code, body, expected) => {
  const { cluster, deploy, answers } = await world();
  answers.set('/undo-charge', status(code, body));
  const order = createWorkflow({
    name: 'order',
    async run(flow) {
      await flow.call('charge', undoable('charge'));
      throw new FailureError('no');
    },
  });
  const handle = await cluster.run(deploy(order).start(order, undefined));
  await cluster.skip('1m');
  expect((await cluster.run(handle.status())).status).toBe(expected);
});
