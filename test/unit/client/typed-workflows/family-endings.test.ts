// Pending endings in families, and beside a pivot that was not sent.

import { expect, it } from 'vitest';
import {
  createWorkflow,
  FailureError,
  type StrictFlow,
  typed,
} from '../../../../src/client/index.ts';
import { problemsOf } from './endings.ts';
import { bank, named, PIVOT } from './payouts.ts';
import { S, undoable } from './world.ts';

type Bank = Awaited<ReturnType<typeof bank>>;

const final = (path: string) => ({ url: `${S}/${path}`, compensate: false as const });
const statusOf = async (at: Bank, gid = 'g') => (await at.operator.read(gid)).state.status;
const listed = async (at: Bank) => (await problemsOf(at)).map(({ kind }) => kind);
const signals = { go: typed<unknown>() };
const signalled = (name: string, run: (flow: StrictFlow<typeof signals>) => Promise<unknown>) =>
  createWorkflow({ name, input: typed<unknown>(), signals, run });
const TIMED_OUT = 'the wait for the signal go has timed out';

function impatient(child: ReturnType<typeof named>) {
  return named('root', async (flow) => {
    await Promise.race([flow.executeChild('m', child, null), flow.sleep('limit', '10m')]);
    throw new FailureError('too slow');
  });
}

it('a child that has booked is not undone while its parent runs on', async () => {
  const at = await bank();
  const book = named('book', (flow) => flow.call('book', undoable('book')));
  const payer = named('payer', async (flow) => {
    await flow.call('payout', PIVOT);
    await flow.executeChild('b', book, null);
    await flow.call('notify', final('notify'));
  });
  await at.start(impatient(payer), payer, book);
  await at.cluster.skip('12m');
  at.respond(200);
  await at.cluster.ended('g');
  expect([await statusOf(at, 'g~m'), at.count('/book'), at.count('/undo-book')]).toEqual([
    'succeed',
    1,
    0,
  ]);
});

it.each(['before', 'after'])(
  'a cancellation %s its failure leaves a parent listed until its child returns',
  async (when) => {
    const at = await bank();
    at.respond(200);
    at.respond(503, '/book');
    const payer = named('payer', async (flow) => {
      await flow.call('payout', PIVOT);
      await flow.call('book', final('book'));
    });
    const handle = await at.start(impatient(payer), payer);
    if (when === 'after') await at.cluster.skip('20m');
    await at.cluster.run(handle.cancel());
    await at.cluster.skip('20m');
    expect(await listed(at)).toEqual(['workflow_overdue']);
    at.respond(200, '/book');
    expect([(await at.cluster.ended('g')).status, await statusOf(at, 'g~m')]).toEqual([
      'failed',
      'succeed',
    ]);
  },
);

it("a child's commit is no stopping point while its parent has not booked", async () => {
  const at = await bank();
  at.respond(200);
  at.respond(504, '/fee');
  const fees = named('fees', async (flow) => {
    for (const name of ['first', 'second']) {
      await flow.call(name, { ...PIVOT, url: `${S}/fee` });
      await flow.commit();
    }
  });
  const root = named('root', async (flow) => {
    await flow.call('payout', PIVOT);
    await flow.executeChild('c', fees, null);
    await flow.call('book', final('book'));
  });
  const handle = await at.start(root, fees);
  await at.cluster.run(handle.cancel());
  at.respond(200, '/fee');
  expect([(await at.cluster.ended('g')).status, at.count('/book')]).toEqual(['succeed', 1]);
});

it('a cancelled subscription is not charged by a pivot that a pause has held back', async () => {
  const at = await bank();
  at.respond(200);
  const subscription = named('w', async (flow) => {
    for (const month of [1, 2]) {
      await flow.call(`pay${month}`, PIVOT);
      await flow.commit();
      await flow.sleep(`month${month}`, '1h');
    }
  });
  const handle = await at.start(subscription);
  await at.operator.pause();
  await at.cluster.skip('2h');
  expect(await at.cluster.run(handle.cancel())).toEqual({ state: 'too_late' });
  await at.operator.resume();
  expect([(await at.cluster.ended('g')).status, at.count('/payout')]).toEqual(['failed', 1]);
});

it("PV8: a child's cancellation goes ahead once its sibling's pivot is refused", async () => {
  const at = await bank();
  const payer = named('a', (flow) => flow.call('payout', PIVOT).catch(() => undefined));
  const holder = signalled('b', async (flow) => {
    await flow.call('hold', undoable('hold'));
    await flow.waitFor('go');
  });
  const root = named('root', (flow) =>
    Promise.all([flow.executeChild('a', payer, null), flow.executeChild('b', holder, null)]),
  );
  await at.start(root, payer, holder);
  const handle = at.cluster.client.workflow(holder, 'g~b');
  expect(await at.cluster.run(handle.cancel())).toEqual({ state: 'pending' });
  at.respond(402);
  await at.cluster.skip('1h');
  expect([await statusOf(at, 'g~b'), at.count('/undo-hold')]).toEqual(['failed', 1]);
});

it("a parent's timeout does not stop an independent item after another has paid", async () => {
  const at = await bank();
  at.respond(200);
  const item = named('item', async (flow, number) => {
    if (number === 2) await flow.sleep('review', '5h');
    await flow.call('pay', PIVOT);
  });
  const batch = named('root', (flow) => flow.fanOut('p', item, [1, 2], { independent: true }));
  await at.start({ ...batch, timeout: '1h' }, item);
  await at.cluster.skip('6h');
  expect([await statusOf(at), at.count('/payout')]).toEqual(['succeed', 2]);
});

it("tryCancel stops an independent item that waits with its parent's timeout", async () => {
  const at = await bank();
  at.respond(200);
  const item = named('item', async (flow, number) => {
    if (number === 2) await flow.sleep('review', '5h');
    await flow.call('pay', PIVOT);
  });
  const batch = named('root', (flow) => flow.fanOut('p', item, [1, 2], { independent: true }));
  await at.start({ ...batch, timeout: '1h' }, item);
  await at.cluster.skip('2h');
  const childrenOf = async (gid = 'g') => [
    ...new Set(
      (await at.operator.read(gid)).state.branches.flatMap(({ details }) => details?.child ?? []),
    ),
  ];
  const [, second = ''] = await childrenOf((await childrenOf())[0]);
  expect(await at.cluster.run(at.cluster.client.workflow(item, second).tryCancel())).toEqual({
    state: 'accepted',
  });
  await at.cluster.skip('6h');
  expect(at.count('/payout')).toBe(1);
});

it('PV9: an abort that waits is listed', async () => {
  const at = await bank();
  at.respond(200);
  await at.start(
    signalled('w', (flow) => flow.call('payout', PIVOT).then(() => flow.waitFor('go'))),
  );
  await at.operator.repair('g', 'abort');
  expect(await listed(at)).toEqual(['workflow_overdue']);
});

it('PV10: a function that has acted on the timeout of a wait fails with it', async () => {
  const at = await bank();
  at.respond(200);
  const recalling = signalled('w', async (flow) => {
    await flow.call('payout', PIVOT);
    await flow.waitFor('go', { timeout: '1h' });
    await flow.call('recall', final('recall'));
    throw new FailureError(TIMED_OUT);
  });
  await at.start(recalling);
  await at.cluster.skip('2h');
  expect([await statusOf(at), await listed(at)]).toEqual(['failed', ['workflow_interrupted']]);
});

it('PV12: a late signal for the child of a parent that has paid is not refused', async () => {
  const at = await bank();
  at.respond(200);
  const child = signalled('w', async (flow) => {
    if ((await flow.waitFor('go', { timeout: '1h' })) === undefined)
      throw new FailureError(TIMED_OUT);
  });
  const root = named('root', (flow) =>
    flow.call('payout', PIVOT).then(() => flow.executeChild('c', child, null)),
  );
  await at.start(root, child);
  at.crash();
  await at.cluster.skip('2h');
  const sent = at.cluster.run(at.cluster.client.workflow(child, 'g~c').signal('go', 1));
  await expect(sent).rejects.toThrow('Send it again');
});
