// The rule for endings, where a child's ending meets another ending, another run or a relative's pivot.

import { describe, expect, it } from 'vitest';
import { createWorkflow, type StrictFlow, typed } from '../../../../src/client/index.ts';
import { problemsOf } from './endings.ts';
import { bank, named, PIVOT } from './payouts.ts';
import { S, undoable } from './world.ts';

const TWICE = { retry: { maxAttempts: 2 } } as const;

function safe(name: string, run: (flow: StrictFlow, input: unknown) => Promise<unknown>) {
  return createWorkflow({ name, input: typed<unknown>(), onTimeout: 'tryCancel', run });
}

function parentOf(child: ReturnType<typeof safe>) {
  const run = (flow: StrictFlow) => flow.executeChild('c', child, null);
  return createWorkflow({
    name: 'w',
    input: typed<unknown>(),
    timeout: '5m',
    onTimeout: 'cancel',
    run,
  });
}

it("a parent's rollback ends a subscription when it continues as new", async () => {
  const at = await bank();
  at.respond(200);
  const subscription = safe('subscription', async (flow, isRenewal) => {
    if (isRenewal === true) await flow.sleep('month', '30d');
    await flow.call('payout', PIVOT);
    await flow.sleep('settlement', '1h');
    await flow.call('book', undoable('book'));
    return flow.continueAsNew(true);
  });
  await at.start(parentOf(subscription), subscription);
  await at.cluster.skip('3h');
  expect(['/payout', '/book', '/undo-book'].map(at.count)).toEqual([1, 1, 0]);
  expect((await at.operator.read()).state.status).toBe('failed');
});

it("PV7: a parent's rollback outlasts the pending ending of a child whose pivot succeeds", async () => {
  const at = await bank();
  const subscription = safe('subscription', async (flow) => {
    for (let month = 1; ; month += 1) {
      await flow.call(`payout-${month}`, { ...PIVOT, ...TWICE });
      await flow.call(`book-${month}`, undoable('book'));
      await flow.commit();
      await flow.sleep(`month-${month}`, '30d');
    }
  });
  await at.start(parentOf(subscription), subscription);
  await at.cluster.skip('10m');
  at.respond(200);
  await at.cluster.skip('3h');
  expect([at.count('/book'), (await at.operator.read()).state.status]).toEqual([1, 'failed']);
});

it("PV8: a child that books its parent's payout is retried beyond its attempts", async () => {
  const at = await bank();
  at.respond(200);
  at.respond(503, '/book');
  const booking = safe('booking', (flow) => flow.call('book', { ...undoable('book'), ...TWICE }));
  const root = safe('w', async (flow) => {
    await flow.call('payout', PIVOT);
    await flow.executeChild('c', booking, null);
  });
  await at.start(root, booking);
  at.respond(200, '/book');
  expect(await at.cluster.ended('g')).toMatchObject({ status: 'succeed' });
  expect(at.count('/book')).toBeGreaterThan(2);
});

it('PV9: a force stop is listed while its pivot is in doubt', async () => {
  const at = await bank();
  await at.start(named('w', (flow) => flow.call('payout', PIVOT)));
  await at.operator.repair('g', 'force-stop');
  expect(await problemsOf(at)).toMatchObject([{ kind: 'workflow_interrupted', subject: 'g' }]);
});

it('PV5: a force stop ends the descendants for which a rollback below it waits', async () => {
  const at = await bank();
  at.respond(200);
  at.respond(402, '/declined');
  const item = safe('item', async (flow, seller) => {
    if (seller === 'declined') await flow.sleep('review', '5s');
    await flow.call('payout', seller === 'declined' ? { ...PIVOT, url: `${S}/declined` } : PIVOT);
    await flow.sleep('settlement', '1h');
    await flow.call('ship', { ...PIVOT, url: `${S}/ship` });
  });
  const root = named('w', (flow) => flow.fanOut('pay', item, ['first', 'second', 'declined']));
  await at.start(root, item);
  await at.operator.repair('g', 'force-stop');
  await at.cluster.skip('10m');
  const kinds = (await problemsOf(at)).map(({ kind }) => kind);
  expect(kinds).not.toContain('workflow_overdue');
  await at.cluster.skip('2h');
  expect(['/payout', '/ship'].map(at.count)).toEqual([2, 0]);
});

it('a force stop undoes nothing in a child whose ending was pending', async () => {
  const at = await bank();
  at.respond(200);
  const booking = safe('booking', async (flow) => {
    await flow.call('book', undoable('book'));
    await flow.sleep('settlement', '1h');
  });
  const root = safe('w', async (flow) => {
    await flow.call('payout', PIVOT);
    await flow.executeChild('c', booking, null);
  });
  await at.start(root, booking);
  await at.operator.repair('g', 'abort');
  await at.cluster.skip('1m');
  await at.operator.repair('g', 'force-stop');
  await at.cluster.skip('2h');
  expect(['/payout', '/book', '/undo-book'].map(at.count)).toEqual([1, 1, 0]);
});

describe("exhausted attempts, while a child's pivot is in doubt,", () => {
  async function exhausted() {
    const at = await bank();
    at.respond(503, '/check');
    const lenient = named('lenient', (flow) => flow.call('payout', PIVOT).catch(() => null));
    const root = safe('w', async (flow) => {
      await Promise.all([
        flow.executeChild('c', lenient, null),
        flow.call('check', { url: `${S}/check`, readOnly: true, ...TWICE }),
      ]);
      await flow.call('book', undoable('book'));
    });
    const handle = await at.start(root, lenient);
    const finish = async () => {
      at.respond(200, '/check');
      await at.cluster.skip('10m');
      at.respond(402);
      return (await at.cluster.ended('g')).status;
    };
    return { at, handle, finish };
  }

  it('lapse when the step gets a result', async () => {
    const { at, handle, finish } = await exhausted();
    expect((await at.cluster.run(handle.status())).cancellation).toBeUndefined();
    expect(await finish()).toBe('succeed');
  });

  it('do not take a later tryCancel with them', async () => {
    const { at, handle, finish } = await exhausted();
    expect(await at.cluster.run(handle.tryCancel())).toMatchObject({ state: 'pending' });
    expect([await finish(), at.count('/book')]).toEqual(['failed', 0]);
  });
});
