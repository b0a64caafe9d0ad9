// Timeouts and aborts that meet a pivot. endings.full.test.ts has all combinations.

import { expect, it } from 'vitest';
import { createWorkflow, type StrictFlow, typed } from '../../../../src/client/index.ts';
import { begin, checkEnding, type Ending } from './endings.ts';
import { bank, named, PIVOT } from './payouts.ts';
import { S, undoable } from './world.ts';

const TIMEOUT: Ending = {
  cause: 'timeout',
  by: 'timeout',
  hasOption: false,
  stand: 'paid',
  family: 'the root pays and books',
  target: 'root',
};

it('PV8: an all-or-nothing timeout lets a workflow book its payout', () =>
  checkEnding({ ...TIMEOUT, hasOption: true }));

it('PV7: a pending abort stops the fallback of a grandchild', () =>
  checkEnding({
    cause: 'tryCancel',
    by: 'all-or-nothing abort',
    hasOption: false,
    stand: 'in doubt, then refused',
    family: 'a grandchild pays',
    target: 'root',
  }));

it('PV9: a plain timeout after a payout is listed until it is acknowledged', async () => {
  const { at, listed } = await begin(TIMEOUT);
  await at.cluster.crashLeader();
  await at.cluster.skip('1m');
  expect(await listed()).toEqual(['workflow_interrupted']);
  await at.operator.acknowledge('g');
  expect(await listed()).toEqual([]);
  await expect(at.operator.acknowledge('g')).rejects.toThrow('has no transaction "g"');
});

it('PV9: an operator acknowledges many workflows at once', async () => {
  const { at, listed } = await begin({ ...TIMEOUT, family: 'a child pays and books' });
  await at.operator.acknowledgeAll('g~member', 'other');
  expect(await listed()).toEqual(['workflow_interrupted']);
  await at.operator.acknowledgeAll('g', 'g~member');
  expect(await listed()).toEqual([]);
});

it('PV9: the workflow and its entry outlast the retention, until it is acknowledged', async () => {
  const { at, listed } = await begin(TIMEOUT);
  await at.cluster.skip('30d');
  expect(await listed()).toEqual(['workflow_interrupted']);
  expect((await at.operator.read()).state.status).toBe('failed');
  await at.operator.acknowledge('g');
  await at.cluster.skip('2d');
  await expect(at.operator.read()).rejects.toThrow('no g');
});

it('PV9: the entry is erased with its workflow', async () => {
  const { at, listed } = await begin(TIMEOUT);
  await at.cluster.run(at.cluster.client.erase({ gids: ['g'], force: true }));
  expect(await listed()).toEqual([]);
});

it("PV7: a child takes its fallback while a sibling's pivot keeps the cancellation pending", async () => {
  const at = await bank();
  at.respond(504, '/other');
  const payer = named('payer', (flow) =>
    flow.call('payout', PIVOT).catch(() => flow.call('second', { ...PIVOT, url: `${S}/second` })),
  );
  const other = named('other', (flow) => flow.call('payout', { ...PIVOT, url: `${S}/other` }));
  const root = named('w', (flow) =>
    Promise.all([flow.executeChild('a', payer, null), flow.executeChild('b', other, null)]),
  );
  const handle = await at.start(root, payer, other);
  expect(await at.cluster.run(handle.tryCancel())).toEqual({ state: 'pending' });
  at.respond(402);
  await at.cluster.skip('10m');
  at.respond(200, '/other');
  expect(await at.failure(handle)).toHaveProperty('succeeded');
  expect(at.count('/second')).toBe(1);
});

it.each(['child', 'grandchild'])(
  'PV8: a pending timeout of a child ends when its sibling pays, so a %s takes its fallback',
  async (who) => {
    const at = await bank();
    at.respond(200, '/other');
    const pay = (flow: StrictFlow) =>
      flow.call('payout', PIVOT).catch(() => flow.call('second', { ...PIVOT, url: `${S}/second` }));
    const payer = named('payer', pay);
    const timed = createWorkflow({
      name: 'timed',
      input: typed<unknown>(),
      timeout: '1m',
      onTimeout: 'tryCancel',
      run: (flow) => (who === 'child' ? pay(flow) : flow.executeChild('c', payer, null)),
    });
    const other = named('other', async (flow) => {
      await flow.sleep('review', '2m');
      await flow.call('payout', { ...PIVOT, url: `${S}/other` });
    });
    const root = named('w', async (flow) => {
      await Promise.all([flow.executeChild('a', timed, null), flow.executeChild('b', other, null)]);
      await flow.call('book', undoable('book'));
    });
    await at.start(root, timed, payer, other);
    await at.cluster.skip('3m');
    expect(at.count('/other')).toBe(1);
    at.respond(402);
    expect(await at.cluster.ended('g')).toMatchObject({ status: 'succeed' });
    expect([at.count('/second'), at.count('/book')]).toEqual([1, 1]);
  },
);

const approved = createWorkflow({
  name: 'approved',
  signals: { receipt: typed<string>() },
  timeout: '1m',
  onTimeout: 'tryCancel',
  gidRetention: '2d',
  async run(flow) {
    await flow.call('payout', PIVOT);
    await flow.call('book', undoable('book', await flow.waitFor('receipt')));
  },
});

it('a workflow that runs on after its timeout takes signals', async () => {
  const at = await bank();
  at.respond(200);
  const handle = await at.cluster.run(at.deploy(approved).start(approved, undefined, { gid: 'g' }));
  await at.cluster.skip('1h');
  await at.cluster.run(handle.signal('receipt', 'r-1'));
  await at.cluster.run(handle.result());
  expect(at.count('/book')).toBe(1);
  expect((await at.operator.read()).definition.options.extensions).toMatchObject({
    gidRetentionMs: 2 * 86_400_000,
  });
});

it('names the values of onTimeout', () => {
  const run = () => Promise.resolve();
  expect(() => createWorkflow({ name: 'w', onTimeout: 'try' as never, run })).toThrow(
    "'cancel' or 'tryCancel'",
  );
});
