// A billing loop that has paid three months, an hour before the fourth.

import { expect } from 'vitest';
import { z } from 'zod';
import { createWorkflow, type StrictFlow, typed } from '../../../../src/client/index.ts';
import { undoable, world } from './world.ts';

export type Month = (flow: StrictFlow, month: number) => Promise<unknown>;
export type Settings = { changedSteps?: string[] };

export const plan = (each: Month, settings: Settings = {}) =>
  createWorkflow({
    name: 'plan',
    signals: { go: typed<{ price: { cents: number } }>() },
    ...settings,
    async run(flow) {
      for (let month = 1; month <= 5; month += 1) {
        if ((await each(flow, month)) === 'quit') return;
        await flow.sleep(`month-${month}`, '30d');
      }
    },
  });

export const listing = (...names: string[]): Settings => ({
  changedSteps: names.flatMap((name) => [1, 2, 3, 4, 5].map((month) => `${name}-${month}`)),
});
export const containing = (text: string): unknown => expect.stringContaining(text);
export const RECEIPT = z.object({ receipt: z.object({ id: z.string() }) });
export const charge: Month = (flow, month) =>
  flow.call(`charge-${month}`, undoable('charge', { month }));
export const fee: Month = (flow, month) => flow.call(`fee-${month}`, undoable('fee', { month }));
export const invoice: Month = (flow, month) =>
  flow.call(`invoice-${month}`, undoable('charge', { month, currency: 'eur' }));
export const both =
  (first: Month, second: Month): Month =>
  async (flow, month) => {
    await first(flow, month);
    await second(flow, month);
  };
export const patchedFee: Month = async (flow, month) =>
  flow.patched(`fee-${month}`) && (await fee(flow, month));

export async function subscribed(old = plan(charge)) {
  const at = await world({ 'retention.finishedMs': '365d' });
  at.answers.set('/charge', () => Response.json({ receipt: { id: 'r' } }));
  const handle = await at.cluster.run(at.deploy(old).start(old, undefined, { gid: 'g' }));
  await at.cluster.skip('2159h');
  const known = at.calls().length;
  const after = async (time: `${number}${'m' | 'h' | 'd'}` = '100d') => {
    await at.cluster.skip(time);
    const calls = at.calls().slice(known);
    const names = calls.map((call) => call.replace('action ', '')).join(' ');
    return { ...(await at.cluster.run(handle.status())), calls: names };
  };
  const replayed = (workflow: typeof old, gids?: string[]) =>
    at.cluster.run(at.cluster.newClient().replayWorkflows([workflow], gids && { gids }));
  return { ...at, handle, after, replayed };
}
