// A pivot with neither a key nor a barrier is sent at most once.

import { describe, expect, it } from 'vitest';
import { bank, named, withdraw } from './payouts.ts';
import { S } from './world.ts';

type Bank = Awaited<ReturnType<typeof bank>>;

const workflowAt = (url: string) =>
  named('w', (flow) => withdraw(flow, { url, pivot: true, refusedBy: [422], timeout: '5m' }));
const saga = ({ cluster }: Bank, ...pivots: string[]) => {
  const steps = cluster.client
    .saga({ gid: 'g' })
    .add({ action: `${S}/debit`, compensate: `${S}/undo-debit` });
  for (const action of pivots) steps.add({ action, compensate: '', pivot: true });
  return cluster.run(steps.submit());
};

describe.each<[string, string, (at: Bank, url: string) => Promise<unknown>]>([
  ['a workflow', 'payout', (at, url) => at.start(workflowAt(url))],
  ['a saga', '02', saga],
  ['a saga, after another pivot', '03', (at, url) => saga(at, `${S}/ship`, url)],
])('in %s', (_kind, step, start) => {
  it('an attempt without a result waits for an operator', async () => {
    const at = await bank();
    await start(at, `${S}/payout`);
    await at.cluster.skip('10m');
    await at.cluster.crashLeader();
    await at.operator.repair('g', 'retry');
    await at.cluster.skip('10m');
    expect(await at.operator.obstacle()).toMatchObject({ errorKind: 'outcome_unknown' });
    await at.operator.resolve(step, { outcome: 'succeeded', response: '{}' });
    expect((await at.cluster.ended('g')).status).toBe('succeed');
    expect([at.count('/payout'), at.count('/undo-debit')]).toEqual([1, 0]);
  });
});

it('a refused connection is retried', async () => {
  const at = await bank();
  await at.start(workflowAt('http://mail/send'));
  await at.cluster.skip('1m');
  at.cluster.serve('http://mail', () =>
    Response.json({}, { headers: { 'assent-barrier': 'none' } }),
  );
  expect((await at.cluster.ended('g')).status).toBe('succeed');
});

it.each([
  [200, { status: 'succeed' }, 0],
  [422, { status: 'failed', outcome: 'none' }, 1],
])('a cancellation awaits the %i of the call in flight', async (status, end, credits) => {
  const at = await bank();
  let respond!: (response: Response) => void;
  at.answers.set('/payout', () =>
    at.cluster.waitFor(new Promise<Response>((resolve) => (respond = resolve))),
  );
  const handle = await at.start(workflowAt(`${S}/payout`));
  expect(await at.cluster.run(handle.cancel())).toEqual({ state: 'pending' });
  await at.cluster.skip('2s');
  respond(Response.json({}, { status }));
  expect(await at.cluster.ended('g')).toMatchObject(end);
  expect([at.count('/payout'), at.count('/undo-debit')]).toEqual([1, credits]);
});

it('beyond its retry limit and a failover, a pivot that was not done leaves nothing', async () => {
  const { cluster, operator, count } = await bank();
  const steps = cluster.client
    .saga({ gid: 'g', retryLimit: 1 })
    .add({ action: `${S}/debit`, compensate: `${S}/undo-debit` })
    .add({ action: `${S}/payout`, compensate: '', pivot: true })
    .add({ action: `${S}/mail`, compensate: '' });
  await cluster.run(steps.submit());
  await cluster.skip('1m');
  await cluster.crashLeader();
  await cluster.skip('1m');
  await expect(operator.resolve('02', {})).rejects.toThrow('is a pivot, so state the outcome');
  await operator.resolve('02', { outcome: 'not-done' });
  expect(await cluster.ended('g')).toMatchObject({ status: 'failed', outcome: 'none' });
  expect([count('/payout'), count('/undo-debit')]).toEqual([1, 1]);
});
