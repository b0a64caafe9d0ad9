// Which 2xx responses refuse a pivot, whoever calls it.

import { expect, it } from 'vitest';
import { bank, named, withdraw } from './payouts.ts';
import { S } from './world.ts';

const PADDING = 'x'.repeat(5_000);

async function afterResponse(body: string, status = 200, options = {}) {
  const at = await bank();
  at.answers.set('/payout', () => new Response(body, { status }));
  const saga = at.cluster.client
    .saga({ gid: 's' })
    .add({ action: `${S}/debit`, compensate: `${S}/undo-debit` })
    .add({ action: `${S}/payout`, compensate: '', pivot: true, ...options });
  await at.cluster.run(saga.submit());
  await at.start(named('w', (flow) => withdraw(flow, { url: `${S}/payout`, pivot: true })));
  expect(at.count('/payout')).toBe(2);
  const statusOf = async (gid: string) =>
    (await at.cluster.run(at.cluster.client.query(gid)))?.status;
  return [await statusOf('s'), await statusOf('g')];
}

it.each([
  ['{"dtm_result":"SUCCESS","note":"BOILER FAILURE, ONGOING"}', 'succeed', 'succeed'],
  [`{"note":"FAILURE${PADDING}","dtm_result":"SUCCESS"}`, 'succeed', 'succeed'],
  ['{"dtm_result":"FAILURE"}', 'failed', 'failed'],
  ['FAILURE\n', 'failed', 'failed'],
  ['"FAILURE"', 'failed', 'failed'],
  ['{"note":"BOILER FAILURE"}', 'succeed', 'succeed'],
  ['{"metadata":{"dtm_result":"FAILURE"}}', 'submitted', 'prepared'],
  ['paid for BOILER FAILURE', 'submitted', 'prepared'],
  ['paid for "dtm_result":"FAILURE" today', 'submitted', 'prepared'],
])('response %# gives a saga and a workflow their status', async (body, ...statuses) => {
  expect(await afterResponse(body)).toEqual(statuses);
});

it('a word is no refusal in another 2xx either', async () => {
  expect(await afterResponse('paid for FAILURE', 201)).toEqual(['submitted', 'prepared']);
});

it.each([
  [{ failure: [202] }, 'failed'],
  [{ success: [202], ignoreWords: true }, 'succeed'],
  [
    { success: [202], field: { path: '/state', success: ['PAID'], failure: ['FAILURE'] } },
    'failed',
  ],
])('the rule %j decides', async (outcome, status) => {
  expect((await afterResponse('{"state":"FAILURE"}', 202, { outcome }))[0]).toBe(status);
});

it('a step that has begun as a pivot stays one after a deploy', async () => {
  const at = await bank();
  const url = `${S}/payout`;
  await at.start(named('w', (flow) => withdraw(flow, { url, pivot: true, barrier: true })));
  at.crash();
  const sent = at.count('/payout');
  at.answers.set(
    '/payout',
    () => new Response('paid for FAILURE', { headers: { 'assent-barrier': '01' } }),
  );
  at.deploy(named('w', (flow) => withdraw(flow, { url, compensate: false })));
  await at.cluster.skip('5m');
  expect(at.count('/payout')).toBeGreaterThan(sent);
  expect(at.count('/undo-debit')).toBe(0);
});
