// The timeout of a wait after a payout, which Go and Python raise as a refusal.

import { expect, it } from 'vitest';
import { FailureError, type StrictFlow } from '../../../../src/client/index.ts';
import { bank, PIVOT } from './payouts.ts';
import { begun, undoable } from './world.ts';

/** As in Go and Python. */
async function waitOrFail(flow: StrictFlow): Promise<unknown> {
  const data = await flow.waitFor('go', { timeout: '1h' });
  if (data === undefined) throw new FailureError('the wait for the signal go has timed out');
  return data;
}

async function afterTimeout(before: (flow: StrictFlow) => Promise<unknown>, wait = waitOrFail) {
  const at = await bank();
  at.respond(200);
  const handle = await begun(at, async (flow) => {
    await before(flow);
    const data = await wait(flow);
    await flow.call('book', undoable('book'));
    await flow.sleep('rest', '30d');
    return data;
  });
  return { at, handle, status: async () => (await at.operator.read()).state.status };
}

const pay = (flow: StrictFlow) => flow.call('payout', PIVOT);

it('PV10, PV11: the workflow is stuck, and a late signal still counts', async () => {
  const { at, handle, status } = await afterTimeout(pay);
  await at.cluster.skip('2d');
  expect(await status()).toBe('prepared');
  expect((await at.cluster.run(handle.status())).error).toContain('Send the signal');
  await at.cluster.run(handle.signal('go', 'returned'));
  await at.cluster.skip('31d');
  expect(await at.cluster.run(handle.result())).toBe('returned');
  expect([at.count('/payout'), at.count('/book')]).toEqual([1, 1]);
});

it.each([
  ['no pivot', () => Promise.resolve()],
  ['a committed pivot', (flow: StrictFlow) => pay(flow).then(() => flow.commit())],
])('after %s, the timeout ends the workflow', async (_, before) => {
  const { at, status } = await afterTimeout(before);
  await at.cluster.skip('2h');
  expect(await status()).toBe('failed');
});

it('PV11: a signal is refused once the function has handled the timeout', async () => {
  const { at, handle } = await afterTimeout(pay, (flow) => flow.waitFor('go', { timeout: '1h' }));
  await at.cluster.skip('2h');
  await expect(at.cluster.run(handle.signal('go', 1))).rejects.toMatchObject({ code: 'REFUSED' });
});

it('PV12: while no worker has seen the timeout, the sender is told to retry', async () => {
  const { at } = await afterTimeout(pay);
  await at.cluster.skip('1m');
  at.crash();
  await at.cluster.skip('2h');
  await expect(at.operator.signal('go', 1)).rejects.toThrow('Send it again');
});
