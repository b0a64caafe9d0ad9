// Earlier code meets a workflow that has taken a patch which changes only a value.

import { describe, expect, it } from 'vitest';
import { z } from 'zod';
import { createWorkflow } from '../../../../src/client/index.ts';
import { world } from './world.ts';

interface Settings {
  readonly changedSteps?: string[];
}

/** The new code has debited 900, and sleeps before the credit. */
async function debited(settings: Settings, patchAt: 'debit' | 'credit' = 'debit') {
  const at = await world();
  const moves: number[] = [];
  const transfer = (price: number | 'patched', more: Settings = {}) =>
    createWorkflow({
      name: 'transfer',
      ...settings,
      ...more,
      async run(flow) {
        const cents = (): number => {
          if (price !== 'patched') return price;
          return flow.patched('discount') ? 900 : 1_000;
        };
        const debit = patchAt === 'debit' ? cents() : 900;
        const compensate = (): number => moves.push(debit);
        await flow.step('debit', () => moves.push(-debit), { compensate });
        const later = flow.sleep('later', '1h');
        const credit = cents();
        await later;
        await flow.step('credit', () => moves.push(credit), { compensate: false });
      },
    });
  const patched = transfer('patched');
  const handle = await at.cluster.run(at.deploy(patched).start(patched, undefined, { gid: 'g' }));
  await at.cluster.skip('1m');
  const replayed = (price: number, more?: Settings) =>
    at.cluster.run(at.cluster.client.replayWorkflows([transfer(price, more)]));
  return { ...at, moves, transfer, handle, replayed };
}

it('the replay check lists the patch, which is a finding unless it is listed', async () => {
  const at = await debited({});
  const unreachedPatches = [{ gid: 'g', workflow: 'transfer', id: 'discount' }];
  const error = expect.stringContaining('patch:discount') as unknown;
  expect(await at.replayed(1_000)).toMatchObject({ findings: [{ error }], unreachedPatches });
  expect(await at.replayed(900, { changedSteps: ['patch:discount'] })).toMatchObject({
    findings: [],
    unreachedPatches: [],
  });
});

it('a patch can be removed if it is listed', async () => {
  const at = await debited({ changedSteps: ['patch:discount'] });
  at.deploy(at.transfer(900));
  await at.cluster.skip('2h');
  expect([at.moves, at.errors]).toEqual([[-900, 900], []]);
});

describe('a patch that is not listed', () => {
  it.each([
    ['debit', 'goes on'],
    ['credit', 'goes on'],
    ['debit', 'is cancelled'],
  ] as const)('earlier code moves nothing after a patch of the %s, if it %s', async (step, how) => {
    const at = await debited({}, step);
    at.deploy(at.transfer(1_000));
    if (how === 'is cancelled')
      await at.cluster.run(at.cluster.client.workflow(at.transfer(0), 'g').cancel());
    await at.cluster.skip('2h');
    expect(at.moves).toEqual([-900]);
    expect(at.errors[0]).toContain('list patch:discount in changedSteps');
    at.deploy(at.transfer('patched'));
    await at.cluster.ended('g');
    expect(at.moves).toEqual([-900, 900]);
  });
});

it('the replay check reports a workflow that has not begun only if it would be stuck', async () => {
  const at = await world();
  const invoice = (input: z.ZodNumber) =>
    createWorkflow({ name: 'invoice', input, run: (flow) => flow.sleep('due', '1d') });
  const workflow = invoice(z.number());
  const worker = at.deploy(workflow);
  for (const [gid, cents] of Object.entries({ first: 50, queued: 5 }))
    await at.cluster.run(worker.start(workflow, cents, { gid, concurrencyKey: 'customer' }));
  const replayed = (input: z.ZodNumber) =>
    at.cluster.run(at.cluster.client.replayWorkflows([invoice(input)]));
  expect(await replayed(z.number())).toMatchObject({ replayedCount: 2, findings: [] });
  expect((await replayed(z.number().min(10))).findings).toMatchObject([
    { gid: 'queued', error: expect.stringContaining('is invalid') as unknown },
  ]);
});
