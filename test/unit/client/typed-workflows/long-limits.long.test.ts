// Long workflows at their limits: changed fan-outs, bursts of signals, and cluster version 12.

import { describe, expect, it } from 'vitest';
import { z } from 'zod';
import { createWorkflow, repeatable, typed } from '../../../../src/client/index.ts';
import { S, workflowOf, world } from './world.ts';

describe('a fan-out in changedSteps', () => {
  const paid: number[] = [];
  const item = createWorkflow({
    name: 'item',
    input: z.object({ seller: z.int(), note: z.string().optional() }),
    async run(flow, { seller }) {
      await flow.sleep('clearing', '1h');
      return await flow.step('pay', () => paid.push(seller) && seller, { compensate: false });
    },
  });
  const payout = (items: { seller: number; note?: string }[], changedSteps: string[] = []) =>
    workflowOf(async (flow) => {
      const results = await flow.fanOut('pay', item, items, { concurrency: 200 });
      await flow.sleep('rest', '1d');
      return results.length;
    }, changedSteps);
  const sellers = Array.from({ length: 202 }, (_, seller) => ({ seller }));

  async function deployedAfter(time: '30m' | '3h', items: Parameters<typeof payout>[0]) {
    paid.length = 0;
    const at = await world();
    const first = payout(sellers);
    await at.cluster.run(at.deploy(first, item).start(first, undefined, { gid: 'g' }));
    await at.cluster.skip(time);
    at.deploy(payout(items, ['pay:0', 'pay:1']), item);
    return { at, handle: at.cluster.client.workflow(first, 'g') };
  }

  it('starts no further slice, whose items may have moved there from a paid one', async () => {
    const { at, handle } = await deployedAfter('30m', sellers.toReversed());
    await at.cluster.skip('3h');
    expect(new Set(paid).size).toBe(paid.length);
    expect(at.errors[0]).toContain('changedSteps does not cover');
    at.deploy(payout(sellers), item);
    expect(await at.cluster.run(handle.result())).toBe(202);
    expect(paid.toSorted((a, b) => a - b)).toEqual(sellers.map(({ seller }) => seller));
  });

  it('keeps its results if all slices have started', async () => {
    const noted = sellers.map((one) => ({ ...one, note: 'new' }));
    const { at, handle } = await deployedAfter('3h', noted);
    expect(await at.cluster.run(handle.result())).toBe(202);
    expect(paid).toHaveLength(202);
  });
});

describe('a burst of repeatable signals', () => {
  it.each([
    ['many', 'x', { 'transactions.rowsMax': 100 }],
    ['large', 'x'.repeat(65_000), {}],
  ])('leaves the workflow room to take %s ones', async (_, data, settings) => {
    const at = await world(settings);
    const taken: string[] = [];
    const workflow = createWorkflow({
      name: 'inbox',
      input: z.int(),
      signals: { note: repeatable(typed<string>()) },
      async run(flow, count): Promise<never> {
        if (count === 0) await flow.sleep('first', '1h');
        const note = await flow.waitFor('note');
        const compensate = { url: `${S}/undo`, payload: { note } };
        await flow.step('keep', () => taken.push(note), { compensate });
        return await flow.continueAsNew(count + 1);
      },
    });
    const handle = await at.cluster.run(at.deploy(workflow).start(workflow, 0, { gid: 'g' }));
    const refusals: string[] = [];
    for (let count = 0; count < 100; count += 1)
      await at.cluster.run(
        handle.signal('note', data).catch((one: unknown) => refusals.push(String(one))),
      );
    await at.cluster.skip('2h');
    expect(at.errors).toEqual([]);
    expect(refusals[0]).toContain('send it again');
    expect(taken).toHaveLength(100 - refusals.length);
    await at.cluster.run(handle.signal('note', data));
  });
});
