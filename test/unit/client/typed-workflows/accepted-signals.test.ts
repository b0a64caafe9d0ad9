// An accepted signal is taken, waits for code that can read it, or is reported.

import { describe, expect, it } from 'vitest';
import { z } from 'zod';
import { createWorkflow, FailureError, repeatable } from '../../../../src/client/index.ts';
import { operatorOf } from './operator.ts';
import { world } from './world.ts';

async function billing(closes: boolean) {
  const at = await world();
  const workflow = createWorkflow({
    name: 'w',
    signals: { item: repeatable(z.int()) },
    async run(flow) {
      const first = await flow.waitFor('item');
      await flow.sleep('collect', '1m');
      const rest = closes ? await flow.closeSignal('item') : [];
      await flow.sleep('bill', '1h');
      return [first, ...rest];
    },
  });
  const handle = await at.cluster.run(at.deploy(workflow).start(workflow, undefined, { gid: 'g' }));
  const send = (cents: number) => at.cluster.run(handle.signal('item', cents, { id: `${cents}` }));
  for (const cents of [1, 2, 3]) await send(cents);
  await at.cluster.skip('2m');
  return { cluster: at.cluster, handle, send };
}

it('closing a signal returns the queue, refuses later senders, and still accepts a repeat', async () => {
  const { cluster, handle, send } = await billing(true);
  await expect(send(4)).rejects.toThrow('has closed the signal item');
  await send(3);
  expect(await cluster.run(handle.result())).toEqual([1, 2, 3]);
  expect(await cluster.run(handle.status())).not.toHaveProperty('untakenSignals');
});

it('a workflow that ends while it closes a signal reports the queue that it never got', async () => {
  const at = await world();
  const workflow = createWorkflow({
    name: 'w',
    signals: { item: repeatable(z.int()) },
    async run(flow) {
      await flow.sleep('collect', '1m');
      void flow.closeSignal('item');
      await flow.step('check', () => Promise.reject(new FailureError('no')), {
        compensate: () => undefined,
      });
    },
  });
  const handle = await at.cluster.run(at.deploy(workflow).start(workflow, undefined, { gid: 'g' }));
  await at.cluster.run(handle.signal('item', 1));
  await at.cluster.ended('g');
  expect(await at.cluster.run(handle.status())).toMatchObject({
    untakenSignals: [{ name: 'item', count: 1 }],
  });
});

it('closing a signal also returns those without data', async () => {
  const at = await world();
  const workflow = createWorkflow({
    name: 'w',
    signals: { tick: repeatable(z.unknown().transform(() => undefined)) },
    run: (flow) =>
      flow.sleep('collect', '1m').then(async () => (await flow.closeSignal('tick')).length),
  });
  const handle = await at.cluster.run(at.deploy(workflow).start(workflow, undefined));
  for (const id of ['a', 'b']) await at.cluster.run(handle.signal('tick', undefined, { id }));
  expect(await at.cluster.run(handle.result())).toBe(2);
});

it.each([
  ['a default', z.object({ reason: z.string() }).default({ reason: 'none' }), { reason: 'none' }],
  ['z.void()', z.void(), null],
  ['an asynchronous check', z.void().refine(() => Promise.resolve(true)), null],
])('a signal without data fits %s, also in a replay', async (_name, schema, expected) => {
  const at = await world();
  const workflow = createWorkflow({
    name: 'w',
    signals: { cancel: schema },
    async run(flow) {
      const data = await flow.waitFor('cancel', { timeout: '1h' });
      await flow.sleep('later', '1h');
      return [data, data === undefined];
    },
  });
  const handle = await at.cluster.run(at.deploy(workflow).start(workflow, undefined));
  await at.cluster.run(handle.signal('cancel', undefined));
  expect(await at.cluster.run(handle.result())).toEqual([expected, false]);
});

it('the status reports what no wait has taken', async () => {
  const { cluster, handle, send } = await billing(false);
  await send(4);
  await cluster.run(handle.result());
  expect((await cluster.run(handle.status())).untakenSignals).toEqual([
    { name: 'item', count: 3, rejected: 0 },
  ]);
});

describe.each(['paid', 'paid#1'])('the signal %s from newer code', (slot) => {
  const reading = (schema: z.ZodType<string, string>) =>
    createWorkflow({
      name: 'w',
      signals: { paid: slot === 'paid' ? schema : repeatable(schema) },
      run: (flow) => flow.waitFor('paid', { timeout: '10m' }),
    });
  const [older, newer] = [reading(z.enum(['card'])), reading(z.enum(['card', 'wallet']))];

  async function held() {
    const at = await world();
    await at.cluster.run(at.deploy(older).start(older, undefined, { gid: 'g' }));
    const handle = at.cluster.client.workflow(newer, 'g');
    await at.cluster.run(handle.signal('paid', 'wallet'));
    await at.cluster.skip('20m');
    expect((await at.cluster.run(handle.status())).error).toContain(
      `cannot read the signal ${slot}`,
    );
    expect(await operatorOf(at).obstacle()).toBeDefined();
    return { at, handle };
  }

  it('SG3: is stuck beyond its timeout, until a worker can read it', async () => {
    const { at, handle } = await held();
    at.deploy(newer);
    expect(await at.cluster.run(handle.result())).toBe('wallet');
  });

  it('can be discarded by an operator, and is then reported', async () => {
    const { at, handle } = await held();
    await operatorOf(at).resolve(slot, { op: 'signal', outcome: 'refused' });
    expect(await at.cluster.run(handle.result())).toBeUndefined();
    expect((await at.cluster.run(handle.status())).untakenSignals).toEqual([
      { name: 'paid', count: 1, rejected: 1 },
    ]);
  });
});
