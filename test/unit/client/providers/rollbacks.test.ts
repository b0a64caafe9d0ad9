// The presets undo all that they did.

import { describe, expect, it } from 'vitest';
import { FailureError } from '../../../../src/client/index.ts';
import { latePayPal, lateStripe } from '../../../support/late-providers.ts';
import { CARD, SOLD_OUT, shop } from './late-payments.ts';

const CONNECT = { ...CARD, application_fee_amount: 90, transfer_data: { destination: 'acct_1' } };
const REVERSED = { reverse_transfer: 'true', refund_application_fee: 'true' };
const UNDONE = { status: 'failed', outcome: 'none' };

describe("Stripe's capture", () => {
  it.each([
    [CONNECT, REVERSED],
    [{ ...CONNECT, application_fee_amount: 0 }, { reverse_transfer: 'true' }],
    [CARD, {}],
  ])('of %j is refunded with %j', async (payload, fields) => {
    for (const kind of ['workflow', 'saga']) {
      const at = await shop();
      const { preset, refunds } = lateStripe(at.cluster);
      if (kind === 'saga')
        await at.saga([
          preset.saga.authorize({ name: 'authorize', payload }),
          preset.saga.capture({ id: { step: 'authorize', path: '/id' } }),
          SOLD_OUT,
        ]);
      else
        await at.workflow(async (flow) => {
          await flow.call(
            'capture',
            preset.capture({
              id: (await flow.call('authorize', preset.authorize({ payload }))).id,
            }),
          );
          throw new FailureError('sold out');
        });
      expect(await at.cluster.ended('g')).toMatchObject(UNDONE);
      expect(refunds()).toEqual([
        { id: 're_2', payment_intent: 'pi_1', amount: 900, status: 'succeeded', ...fields },
      ]);
      await at.cluster.close();
    }
  });

  it('that keeps a fee is not refunded further by its authorization', async () => {
    const at = await shop();
    const { preset, refunds } = lateStripe(at.cluster);
    await at.workflow(async (flow) => {
      const { id } = await flow.call('authorize', preset.authorize({ payload: CARD }));
      await flow.call('capture', preset.capture({ id, compensatePayload: { amount: 800 } }));
      throw new FailureError('cancelled');
    });
    expect(await at.cluster.ended('g')).toMatchObject(UNDONE);
    expect(refunds()).toMatchObject([{ amount: 800 }]);
  });

  it.each(['workflow', 'saga'])(
    'in the dashboard is refunded by the rollback of a %s',
    async (kind) => {
      const at = await shop();
      const { preset, behaviour, decide, refunds } = lateStripe(at.cluster);
      at.cluster.serve('http://shop/pack', () => new Response(null, { status: 503 }));
      if (kind === 'saga')
        await at.saga([
          preset.saga.authorize({ payload: CONNECT }),
          { action: 'http://shop/pack', compensate: '', readOnly: true },
        ]);
      else
        await at.workflow(async (flow) => {
          await flow.call('authorize', preset.authorize({ payload: CONNECT }));
          await flow.sleep('packing', '2d');
        });
      behaviour.refundStatus = 'pending';
      decide('pi_1', 'succeeded');
      await at.operator.repair('g', 'abort');
      await at.cluster.skip('1h');
      expect(await at.record()).toMatchObject({ status: 'aborting' });
      decide('re_2', 'succeeded');
      expect(await at.cluster.ended('g')).toMatchObject(UNDONE);
      expect(refunds()).toMatchObject([{ payment_intent: 'pi_1', amount: 900, ...REVERSED }]);
    },
  );
});

describe('a PayPal order with several purchase units', () => {
  it.each(['workflow', 'saga'])(
    'is refunded unit by unit in a %s, before the earlier steps',
    async (kind) => {
      const at = await shop();
      const { preset, refunds, behaviour, forward } = latePayPal(at.cluster, [
        'COMPLETED',
        'COMPLETED',
        'COMPLETED',
      ]);
      behaviour.refundStatus = 'PENDING';
      if (kind === 'saga')
        await at.saga([
          { action: 'http://shop/reserve', compensate: 'http://shop/release' },
          preset.saga.captureOrder({ id: 'O1' }),
          SOLD_OUT,
        ]);
      else
        await at.workflow(async (flow) => {
          await flow.call('reserve', {
            url: 'http://shop/reserve',
            compensate: { url: 'http://shop/release' },
          });
          await flow.call('capture', preset.captureOrder({ id: 'O1' }));
          throw new FailureError('sold out');
        });
      await forward('PAYMENT.CAPTURE.REFUNDED', { id: 'REF1', status: 'COMPLETED' });
      await at.cluster.skip('1m');
      Object.assign(refunds[1]!, { status: 'COMPLETED' });
      await at.cluster.skip('1h');
      expect(at.served).not.toContain('/release');
      Object.assign(refunds[2]!, { status: 'COMPLETED' });
      expect(await at.cluster.ended('g')).toMatchObject(UNDONE);
      expect(refunds.map(({ capture }) => capture)).toEqual(['CAP1', 'CAP2', 'CAP3']);
      expect(new Set(refunds.map(({ key }) => key)).size).toBe(3);
      await forward('PAYMENT.REFUND.FAILED', { id: 'REF2' });
      expect(await at.listed()).toEqual(['payment_reversed']);
    },
  );

  it('is pending until every unit is paid', async () => {
    const at = await shop();
    const { preset, forward } = latePayPal(at.cluster, ['COMPLETED', 'PENDING']);
    await at.workflow((flow) => flow.call('capture', preset.captureOrder({ id: 'O1' })));
    await forward('PAYMENT.CAPTURE.COMPLETED', { id: 'CAP1', status: 'COMPLETED' });
    await at.cluster.skip('1m');
    expect(await at.record()).toMatchObject({ status: 'prepared' });
    await forward('PAYMENT.CAPTURE.COMPLETED', { id: 'CAP2', status: 'COMPLETED' });
    expect(await at.cluster.ended('g')).toMatchObject({ status: 'succeed' });
  });

  it('is not refused while one unit is declined and another is paid', async () => {
    const at = await shop();
    const { preset } = latePayPal(at.cluster, ['DECLINED', 'COMPLETED']);
    await at.workflow((flow) => flow.call('capture', preset.captureOrder({ id: 'O1' })));
    await at.cluster.skip('7h');
    expect(await at.operator.obstacle()).toMatchObject({ errorKind: 'outcome_unknown' });
  });
});

it.each([
  [{ timeout: '30s' }, '20s'],
  [{}, '8s'],
] as const)('a compensation of a step with %j may take %s', async (options, duration) => {
  const at = await shop();
  at.cluster.serve('http://shop/release', async () => {
    await at.cluster.sleep(duration);
    return Response.json({});
  });
  await at.workflow(async (flow) => {
    await flow.call('hold', {
      url: 'http://shop/hold',
      ...options,
      compensate: { url: 'http://shop/release' },
    });
    throw new FailureError('declined');
  });
  await at.cluster.skip('25s');
  expect(await at.record()).toMatchObject(UNDONE);
});
