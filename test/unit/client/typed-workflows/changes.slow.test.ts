// The table of docs/changing-workflows.md: each case deploys new code while the workflow sleeps.

import { expect, it } from 'vitest';
import { createWorkflow, type StrictFlow, typed } from '../../../../src/client/index.ts';
import { S, undoable, world } from './world.ts';

type Run = (flow: StrictFlow) => Promise<unknown>;

const first: Run = async (flow) => {
  await flow.call('reserve', undoable('reserve'));
  await flow.call('charge', undoable('charge', { cents: 5, currency: 'EUR' }));
  await flow.sleep('nap', '1h');
};

async function deployed(run: Run, changedSteps: string[] = [], before = first) {
  const at = await world();
  const old = createWorkflow({ name: 'w', run: before });
  const handle = await at.cluster.run(at.deploy(old).start(old, undefined, { gid: 'g' }));
  await at.cluster.skip('1m');
  const known = at.calls().length;
  at.deploy(createWorkflow({ name: 'w', run, changedSteps }));
  const after = async () => {
    await at.cluster.skip('3h');
    return { ...(await at.cluster.run(handle.status())), calls: at.calls().slice(known) };
  };
  return { ...at, handle, old, after };
}

const CHARGE = undoable('charge', { cents: 5, currency: 'EUR' });

it.each<[string, Run, string[], string[]?]>([
  [
    'inserted steps that are listed',
    async (flow) => {
      await flow.call('check', undoable('check'));
      await flow.sleep('pause', '1m');
      await flow.call('reserve', undoable('reserve'));
      await flow.call('charge', CHARGE);
      await flow.sleep('nap', '1h');
    },
    ['action check'],
    ['check', 'pause'],
  ],
  [
    'another order, host, query, order of keys and duration',
    async (flow) => {
      await flow.sleep('nap', '9d');
      await flow.call('charge', {
        url: 'http://elsewhere/charge?v=2',
        payload: { currency: 'EUR', cents: 5 },
        compensate: false,
      });
      await flow.call('reserve', undoable('reserve'));
    },
    [],
  ],
  [
    'a changed and a removed step that are listed',
    async (flow) => {
      await flow.call('charge', undoable('charge', { cents: 6 }));
      await flow.sleep('nap', '1h');
    },
    [],
    ['reserve', 'charge'],
  ],
])('goes on after %s', async (_, run, calls, changedSteps) => {
  const { after } = await deployed(run, changedSteps);
  expect(await after()).toMatchObject({ status: 'succeed', calls });
});

it.each<[string, Run]>([
  [
    'charge is on record with another method, path, payload',
    (flow) => flow.call('charge', undoable('charge', { cents: 6 })),
  ],
  [
    'charge is on record with another method, path, payload',
    (flow) => flow.call('charge', { ...CHARGE, result: typed() }),
  ],
  [
    'charge is on record as call, but is now code',
    (flow) => flow.step('charge', () => 1, { compensate: false }),
  ],
  ['charge is on record as a step, but is now a sleep', (flow) => flow.sleep('charge', 1)],
  [
    'charge is on record, but is missing from the code',
    async (flow) => {
      await flow.call('reserve', undoable('reserve'));
      await flow.call('pay', { url: `${S}/v2/pay`, compensate: false });
    },
  ],
  [
    'reserve is on record, but the function ended without it',
    async (flow) => {
      await flow.call('charge', CHARGE);
      await flow.sleep('nap', '1h');
    },
  ],
])('stops before any call, and goes on under the old code: %s', async (error, run) => {
  const { after, deploy, old } = await deployed(run);
  expect(await after()).toMatchObject({
    status: 'running',
    error: expect.stringContaining(error) as string,
    calls: [],
  });
  deploy(old);
  expect(await after()).toMatchObject({ status: 'succeed', calls: [] });
});

it('recognises a renamed step by its content, if its name is computed', async () => {
  const named =
    (name: string): Run =>
    async (flow) => {
      await flow.call(name, CHARGE);
      await flow.sleep('nap', '1h');
    };
  const { after } = await deployed(named('pay'), [], named('charge'));
  expect(await after()).toMatchObject({
    error: expect.stringContaining('pay does the same as the recorded step charge') as string,
    calls: [],
  });
});

it('can be cancelled while it is stopped', async () => {
  const { cluster, handle, after } = await deployed(async () => undefined);
  expect((await after()).error).toMatch('nondeterminism in workflow g');
  await cluster.run(handle.cancel());
  expect(await after()).toMatchObject({
    status: 'failed',
    calls: ['compensate charge', 'compensate reserve'],
  });
});

it('reaches a compensation in code behind an inserted step, without running that', async () => {
  const undone: unknown[] = [];
  const rest: Run = async (flow) => {
    await flow.step('book', () => 7, { compensate: (_branch, result) => undone.push(result) });
    await flow.sleep('nap', '1h');
  };
  const { cluster, handle, after } = await deployed(
    (flow) => flow.call('check', undoable('check')).then(() => rest(flow)),
    [],
    rest,
  );
  await cluster.run(handle.cancel());
  expect(await after()).toMatchObject({ status: 'failed', calls: [] });
  expect(undone).toEqual([7]);
});
