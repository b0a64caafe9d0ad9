// The check before a deploy into a billing loop.

import { describe, expect, it } from 'vitest';
import { createWorkflow, FailureError } from '../../../../src/client/index.ts';
import {
  both,
  charge,
  containing,
  fee,
  invoice,
  listing,
  type Month,
  patchedFee,
  plan,
  type Settings,
  subscribed,
} from './billing-loop.ts';
import { operatorOf } from './operator.ts';
import { keyedUndoable, status, undoable } from './world.ts';

describe('replayWorkflows', () => {
  const failing: Month = () => Promise.reject(new FailureError('no'));

  it.each<[string, Month, object[], Settings?]>([
    ['the same code', charge, []],
    ['a patch', both(charge, patchedFee), []],
    [
      'a listed insertion',
      both(charge, fee),
      [{ error: undefined, newSteps: ['fee-1'] }],
      listing('fee'),
    ],
    [
      'an insertion',
      both(charge, fee),
      [{ error: containing('fee-1 comes before'), newSteps: [] }],
    ],
    ['a rename', invoice, [{ error: containing('charge-1'), newSteps: [] }]],
    ['a removal', async () => 0, [{ error: containing('the function skips it') }]],
    [
      'another payload',
      (flow, month) => flow.call(`charge-${month}`, undoable('charge')),
      [{ error: containing('another method, path, payload') }],
    ],
    ['a bug', () => Promise.reject(new Error('oops')), [{ error: 'oops' }]],
    ['an early failure', failing, [{ error: containing('ended without it') }]],
  ])('reports on %s, and changes nothing', async (_name, each, findings, settings) => {
    const at = await subscribed();
    const stored = () => at.cluster.run(at.cluster.newClient().query('g'));
    const before = await stored();
    expect(await at.replayed(plan(each, settings))).toMatchObject({
      replayedCount: 1,
      findings: findings.map((finding) => ({ gid: 'g', workflow: 'plan', ...finding })),
    });
    expect(await stored()).toEqual(before);
    expect(at.calls()).toHaveLength(3);
  });

  it.each<[string, Month, string]>([
    [
      'a skipped step, although the function throws at every placeholder',
      async (flow, month) => {
        if (month === 3) void flow.sleep('nap', '1d');
        if (month < 4) return;
        const signal = await flow.waitFor('go');
        return (signal as { price: { cents: number } }).price.cents;
      },
      'step charge-1 is on record',
    ],
    ['an await that is not a step', () => new Promise(() => undefined), 'that is not a step'],
  ])('reports %s', async (_name, each, message) => {
    const last: Month = async (flow, month) => {
      if (month === 3) void flow.sleep('nap', '1d').then(() => charge(flow, 1));
    };
    const at = await subscribed(plan(last));
    expect((await at.replayed(plan(each))).findings).toMatchObject([
      { error: containing(message) },
    ]);
  });

  it('foresees a new step before a postponed one', async () => {
    const at = await subscribed();
    const late: Month = async (flow, month) => {
      if (month < 3) await charge(flow, month);
      if (month === 4) await both(fee, (flow) => charge(flow, 3))(flow, month);
    };
    expect((await at.replayed(plan(late))).findings).toMatchObject([
      { error: containing('step charge-3 is on record') },
    ]);
  });

  it('reads every page, and leaves out other and finished workflows', async () => {
    const at = await subscribed();
    const old = plan(charge);
    const other = createWorkflow({ name: 'other', run: (flow) => flow.sleep('nap', '9d') });
    const worker = at.deploy(old, other);
    const starts = Array.from({ length: 120 }, (_, n) =>
      worker.start(old, undefined, { gid: `p${n}` }),
    );
    await at.cluster.run(Promise.all([...starts, worker.start(other, undefined)]));
    await at.cluster.run(at.handle.cancel());
    await at.cluster.skip('1m');
    const { replayedCount, findings } = await at.replayed(plan(invoice));
    expect([replayedCount, new Set(findings.map(({ gid }) => gid)).size]).toEqual([120, 120]);
    expect(await at.replayed(old, ['p7', 'g'])).toMatchObject({ replayedCount: 1, findings: [] });
    await expect(at.replayed(old, ['nobody'])).rejects.toThrow('no workflow with the gid nobody');
  });

  it.each([{ outcome: 'succeeded', response: '{}' }, { outcome: 'refused' }])(
    'does not take what follows a result that no run has seen for a change: %j',
    async (resolution) => {
      const paying: Month = async (flow, month) =>
        month === 4 ? await flow.call('pay', keyedUndoable('pay')) : undefined;
      const at = await subscribed(plan(paying));
      at.answers.set('/pay', status(503));
      await at.cluster.skip('2h');
      at.crash();
      await at.cluster.skip('1m');
      const operator = operatorOf(at);
      await operator.pause();
      await operator.resolve('pay', resolution);
      expect(await at.replayed(plan(paying))).toMatchObject({ replayedCount: 1, findings: [] });
      expect((await at.replayed(plan(both(fee, paying)))).findings).toHaveLength(1);
    },
  );

  it('reports a step or a failure beside the last recorded step', async () => {
    const at = await subscribed();
    const beside = (change: Month) =>
      plan(both(charge, async (flow, month) => month === 3 && void change(flow, month)));
    expect((await at.replayed(beside(fee))).findings).toMatchObject([{ newSteps: ['fee-3'] }]);
    const racing: Month = (flow, month) =>
      Promise.all(month === 3 ? [flow.sleep('month-3', '30d'), failing(flow, month)] : []);
    expect((await at.replayed(plan(both(charge, racing)))).findings).toMatchObject([
      { error: containing('it would be rolled back') },
    ]);
  });

  it('does not take the steps behind a pending signal for a change', async () => {
    const waiting = plan(both((flow, month) => flow.waitFor('go', { key: `m${month}` }), charge));
    const at = await subscribed(waiting);
    at.crash();
    const handle = at.cluster.newClient().workflow(waiting, 'g');
    await at.cluster.run(handle.signal('go', { price: { cents: 1 } }, { key: 'm1' }));
    expect(await at.replayed(waiting)).toMatchObject({ replayedCount: 1, findings: [] });
  });
});
