// Which of several reports of a payment count (engine/execution/payments/settlement.ts).

import { expect, it } from 'vitest';
import type { Actor } from '../../../../src/engine/commands/index.ts';
import { actingAs } from '../../../../src/server/access/index.ts';
import { lateAdyen, lateStripe } from '../../../support/late-providers.ts';
import { ADYEN, ADYEN_PAYMENT, DEBIT, SOLD_OUT, shop } from './late-payments.ts';

it('every event of a long webhook counts', async () => {
  const at = await shop();
  const { preset, provider } = lateAdyen(at.cluster);
  await at.saga([preset.saga.refund({ id: 'PAY', payload: ADYEN })]);
  const ids = [...Array.from({ length: 64 }, (_, index) => `OTHER${index}`), 'MOD1'];
  const notificationItems = ids.map((pspReference) => ({
    NotificationRequestItem: { eventCode: 'REFUND', pspReference, success: 'true' },
  }));
  const options = { secret: 'ab'.repeat(32) };
  const webhook = provider.webhook(preset, { notificationItems }, options);
  await at.cluster.run(at.cluster.client.forwardWebhook(preset, webhook, options));
  await at.cluster.skip('1s');
  expect(await at.record()).toMatchObject({ status: 'succeed' });
});

it.each([
  ['REFUND', 'REFUND_FAILED'],
  ['REFUND_FAILED', 'REFUND'],
])('PF5: the failure wins if %s and %s both come before the response', async (...types) => {
  const at = await shop();
  const { preset, forward } = lateAdyen(at.cluster);
  for (const type of types) await forward(type, 'MOD1');
  await at.workflow((flow) => flow.call('refund', preset.refund({ id: 'PAY', payload: ADYEN })));
  expect(await at.cluster.ended('g')).toMatchObject({ status: 'failed', outcome: 'unknown' });
  expect(await at.listed()).toEqual(['payment_unexpected']);
});

it.each([
  ['has only failed ends', [false], 'failed'],
  ['has also succeeded stays open', [false, true], 'aborting'],
])('PF4: the rejected reversal of a payment that %s', async (_, results, status) => {
  const at = await shop();
  const { preset, behaviour, forward } = lateAdyen(at.cluster);
  behaviour.resultCode = 'Received';
  await at.saga([preset.saga.payment({ payload: ADYEN_PAYMENT, acceptPending: true }), SOLD_OUT]);
  for (const success of results) await forward('AUTHORISATION', 'PAY1', success);
  await forward('CANCEL_OR_REFUND', 'MOD2', false);
  await at.cluster.skip('1m');
  expect(await at.record()).toMatchObject({ status });
  expect((await at.listed()).includes('refund_rejected')).toBe(status === 'aborting');
});

it("a token's report counts only for the gids that begin with its prefix", async () => {
  const { cluster } = await shop();
  const { preset } = lateStripe(cluster);
  const saga = cluster.client.saga({ gid: 'shop-eu-1' });
  await cluster.run(saga.add(preset.saga.paymentIntent({ payload: DEBIT })).submit());
  await cluster.skip('1s');
  const statusAfterReportOf = async (gidPrefix: string) => {
    const actor: Actor = { method: 'token', name: 't', roles: ['service'], address: '', gidPrefix };
    const events = [{ id: 'pi_1', result: 'success', type: 'paid' }] as const;
    const request = { kind: 'reportPayments', provider: 'stripe', events } as const;
    const outcome = await cluster.run(
      cluster.node.serve((engine) =>
        actingAs(engine, { actor, reason: '' }).execute(request, 10_000),
      ),
    );
    expect(outcome).toMatchObject({ result: { kind: 'success' } });
    await cluster.skip('1s');
    return (await cluster.run(cluster.client.query('shop-eu-1')))?.status;
  };
  expect(await statusAfterReportOf('eu-')).toBe('submitted');
  expect(await statusAfterReportOf('shop-')).toBe('succeed');
});
