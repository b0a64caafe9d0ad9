// A step follows its payment to the final result (engine/patterns/payments.ts).

import { describe, expect, it } from 'vitest';
import { createWorkflow, FailureError } from '../../../../src/client/index.ts';
import { rowStatesOf } from '../../../../src/engine/descriptions/index.ts';
import { lateAdyen, lateStripe } from '../../../support/late-providers.ts';
import { operatorOf } from '../typed-workflows/operator.ts';
import { ADYEN, ADYEN_PAYMENT, CARD, DEBIT, SHIP, SOLD_OUT, shop } from './late-payments.ts';

const sent = (calls: readonly { method: string; url: string }[], method: string) =>
  calls.filter((call) => call.method === method).map(({ url }) => new URL(url).pathname);

describe('a bank debit', () => {
  it('PF1, PF3: is looked up past the lifetime of its key, and is no error meanwhile', async () => {
    const at = await shop();
    const { preset, provider, decide } = lateStripe(at.cluster);
    const handle = await at.workflow(async (flow) => {
      const { status } = await flow.call(
        'charge',
        preset.paymentIntent({ payload: DEBIT, retry: { maxAttempts: 1 } }),
      );
      await flow.call('ship', SHIP);
      return status;
    });
    await at.cluster.skip('2d');
    await at.cluster.crashLeader();
    expect(await at.cluster.run(handle.status())).toMatchObject({
      activity: 'waiting',
      pending: [{ kind: 'provider', name: 'charge' }],
      error: undefined,
    });
    expect([await at.operator.obstacle(), await at.listed(), at.served]).toEqual([
      undefined,
      [],
      [],
    ]);
    decide('pi_1', 'succeeded');
    expect(await at.cluster.run(handle.result())).toBe('succeeded');
    expect(sent(provider.calls, 'POST')).toEqual(['/v1/payment_intents']);
    expect(sent(provider.calls, 'GET').length).toBeLessThan(80);
  });

  it.each([
    [503, {}, 2],
    [429, {}, 1],
    [503, { 'retry-after': '600' }, 1],
  ])(
    'whose lookup gets %i with %j is looked up %i times at first',
    async (status, headers, count) => {
      const at = await shop();
      const { preset } = lateStripe(at.cluster);
      await at.saga([preset.saga.paymentIntent({ payload: DEBIT })]);
      await at.cluster.skip('1d');
      let lookups = 0;
      at.cluster.serve('http://stripe', () => {
        lookups += 1;
        return Response.json({}, { status, headers });
      });
      for (
        let minute = 0;
        minute <= 60 && (await at.operator.obstacle()) === undefined;
        minute += 1
      )
        await at.cluster.skip('1m');
      await at.cluster.skip('2m');
      expect(lookups).toBe(count);
      await at.cluster.skip('3h');
      expect(lookups).toBeLessThanOrEqual(6);
    },
  );

  it('gives the same result by a webhook as by a lookup', async () => {
    const at = await shop();
    const { preset, forward } = lateStripe(at.cluster);
    const handle = await at.workflow((flow) =>
      flow.call('charge', preset.paymentIntent({ payload: DEBIT })),
    );
    await forward('payment_intent.succeeded', { id: 'pi_1' });
    expect(await at.cluster.run(handle.result())).toMatchObject({
      id: 'pi_1',
      status: 'succeeded',
      amount: 900,
    });
  });

  it('that bounces refuses its step, and is not refunded', async () => {
    const at = await shop();
    const { preset, decide, refunds } = lateStripe(at.cluster);
    await at.workflow((flow) => flow.call('charge', preset.paymentIntent({ payload: DEBIT })));
    decide('pi_1', 'requires_payment_method');
    expect(await at.cluster.ended('g')).toMatchObject({ status: 'failed', outcome: 'none' });
    expect(refunds()).toEqual([]);
  });

  it('PF7: does not count as paid when an operator records only the response of the provider', async () => {
    const at = await shop();
    const { preset } = lateStripe(at.cluster);
    await at.workflow(async (flow) => {
      await flow.call('charge', preset.paymentIntent({ payload: DEBIT }));
      await flow.call('ship', SHIP);
    });
    const response = '{"id":"pi_1","status":"requires_payment_method"}';
    await expect(at.operator.resolve('charge', { response })).rejects.toThrow(
      /pending at its provider, so state the outcome.*refused if/,
    );
    await at.operator.resolve('charge', { outcome: 'refused' });
    expect(await at.cluster.ended('g')).toMatchObject({ status: 'failed', outcome: 'none' });
    expect(at.served).toEqual([]);
  });

  it('PF3: uses up no retry limit of a saga', async () => {
    const at = await shop();
    const { preset, provider, decide } = lateStripe(at.cluster);
    await at.saga([preset.saga.paymentIntent({ payload: DEBIT })], { retryLimit: 1 });
    await at.cluster.skip('1h');
    expect(provider.calls.length).toBeLessThan(16);
    decide('pi_1', 'succeeded');
    expect(await at.cluster.ended('g')).toMatchObject({ status: 'succeed' });
  });

  it('PF6: is listed and stuck once it is overdue, until it settles', async () => {
    const at = await shop();
    const { preset, decide } = lateStripe(at.cluster);
    await at.saga([preset.saga.paymentIntent({ payload: DEBIT })]);
    await at.cluster.skip('13d');
    expect(await at.listed()).toEqual([]);
    await at.cluster.skip('26h');
    expect(await at.listed()).toEqual(['payment_overdue']);
    expect(await at.operator.obstacle()).toMatchObject({ errorKind: 'payment_overdue' });
    decide('pi_1', 'succeeded');
    await at.cluster.ended('g');
    expect(await at.listed()).toEqual([]);
  });
});

describe('a rollback', () => {
  it('cancels a pending debit where the provider allows that', async () => {
    const at = await shop();
    const { preset, behaviour, objects, refunds } = lateStripe(at.cluster);
    behaviour.cancelsDebits = true;
    const handle = await at.workflow((flow) =>
      flow.call('charge', preset.paymentIntent({ payload: DEBIT })),
    );
    await at.cluster.run(handle.cancel());
    expect(await at.cluster.ended('g')).toMatchObject({ status: 'failed', outcome: 'none' });
    expect([objects.get('pi_1')?.['status'], refunds()]).toEqual(['canceled', []]);
  });

  it('PF2: otherwise waits for the debit, and then for its refund, while the program is down', async () => {
    const at = await shop();
    const { preset, provider, behaviour, decide, refunds } = lateStripe(at.cluster);
    behaviour.refundStatus = 'pending';
    const handle = await at.workflow(
      (flow) => flow.call('charge', preset.paymentIntent({ payload: DEBIT })),
      { timeout: '1h' },
    );
    await at.cluster.run(handle.worker.close());
    await at.cluster.skip('2d');
    expect(refunds()).toEqual([]);
    decide('pi_1', 'succeeded');
    await at.cluster.skip('2d');
    expect(await at.record()).toMatchObject({ status: 'aborting' });
    decide('re_2', 'succeeded');
    expect(await at.cluster.ended('g')).toMatchObject({ status: 'failed', outcome: 'none' });
    expect(sent(provider.calls, 'POST')).toEqual([
      '/v1/payment_intents',
      '/v1/payment_intents/pi_1/cancel',
      '/v1/refunds',
    ]);
  });

  it('PF4, PF6, PF7: stays open and listed if its refund is rejected, until an operator has it sent anew', async () => {
    const at = await shop();
    const { preset, behaviour, decide, refunds } = lateStripe(at.cluster);
    behaviour.refundStatus = 'pending';
    await at.saga([preset.saga.paymentIntent({ payload: CARD }), SOLD_OUT]);
    decide('re_2', 'failed');
    await at.cluster.skip('3d');
    await at.operator.retry();
    await at.cluster.skip('1m');
    expect([await at.listed(), refunds().length]).toEqual([['refund_rejected'], 1]);
    expect(await at.operator.obstacle()).toMatchObject({
      errorKind: 'refund_rejected',
      nextTryMs: undefined,
    });
    behaviour.refundStatus = 'succeeded';
    await expect(at.operator.resolve('01', { op: 'compensate' })).rejects.toThrow(
      /rejected by its provider, so state the outcome.*not-done sends it again/,
    );
    await at.operator.resolve('01', { op: 'compensate', outcome: 'not-done' });
    expect(await at.cluster.ended('g')).toMatchObject({ status: 'failed', outcome: 'none' });
    expect([await at.listed(), refunds().length]).toEqual([[], 2]);
  });

  it('shows a pending refund as under way, and a rejected one as failed', async () => {
    const at = await shop();
    const { preset, behaviour, decide } = lateStripe(at.cluster);
    behaviour.refundStatus = 'pending';
    await at.saga([preset.saga.paymentIntent({ payload: CARD }), SOLD_OUT]);
    const shown = async () => {
      const { steps, calls } = rowStatesOf(await at.operator.read(), at.cluster.now().getTime());
      return { step: steps[0]?.state, refund: calls[steps[0]?.undoRow ?? -1] };
    };
    expect(await shown()).toMatchObject({ step: 'compensating' });
    decide('re_2', 'failed');
    await at.cluster.skip('1h');
    expect(await shown()).toEqual({ step: 'compensation_stuck', refund: 'failed' });
  });

  it('ends if the provider cancels the refund of an accepted debit that has bounced', async () => {
    const at = await shop();
    const { preset, behaviour, decide } = lateStripe(at.cluster);
    behaviour.refundStatus = 'pending';
    await at.saga([preset.saga.paymentIntent({ payload: DEBIT, acceptPending: true }), SOLD_OUT]);
    decide('re_2', 'canceled');
    await at.cluster.skip('1h');
    expect(await at.record()).toMatchObject({ status: 'aborting' });
    decide('pi_1', 'requires_payment_method');
    expect(await at.cluster.ended('g')).toMatchObject({ status: 'failed', outcome: 'none' });
    expect(await at.listed()).toEqual([]);
  });
});

describe("Adyen's refund", () => {
  async function refunding() {
    const at = await shop();
    const provider = lateAdyen(at.cluster);
    const start = () =>
      at.workflow(async (flow) => {
        await flow.call('debit', {
          url: 'http://shop/debit',
          payload: {},
          compensate: { url: 'http://shop/credit' },
        });
        await flow.call('refund', provider.preset.refund({ id: 'PAY', payload: ADYEN }));
      });
    return { at, start, ...provider };
  }

  it.each([
    [true, 'succeed', ['/debit']],
    [false, 'failed', ['/debit', '/credit']],
  ])('waits for its webhook, whose success is %s', async (success, status, served) => {
    const { at, start, forward, provider } = await refunding();
    await start();
    await at.cluster.skip('5m');
    expect(await at.record()).toMatchObject({ status: 'prepared' });
    await forward('REFUND', 'MOD1', success);
    await forward('REFUND', 'MOD1', success);
    expect(await at.cluster.ended('g')).toMatchObject({ status });
    expect([at.served, provider.calls.length, await at.listed()]).toEqual([served, 1, []]);
  });

  it('takes a webhook that comes before the response', async () => {
    const { at, start, send, behaviour } = await refunding();
    behaviour.beforeResponse = (id) => at.cluster.waitFor(send('REFUND', id));
    await start();
    expect(await at.record()).toMatchObject({ status: 'succeed' });
  });

  it('lets the list of problems say that no webhook was ever forwarded', async () => {
    const { at, start, forward } = await refunding();
    await start();
    await at.cluster.skip('11m');
    expect(await at.listed()).toEqual(['webhooks_not_forwarded']);
    await at.cluster.skip('1d');
    expect(await at.listed()).toEqual(['webhooks_not_forwarded', 'payment_overdue']);
    await forward('AUTHORISATION', 'FOREIGN');
    await at.operator.resolve('refund', {
      outcome: 'succeeded',
      response: '{"pspReference":"MOD1"}',
    });
    expect(await at.cluster.ended('g')).toMatchObject({ status: 'succeed' });
    expect(await at.listed()).toEqual([]);
  });

  it('PF5: is listed if it fails after its workflow has been deleted, and only once', async () => {
    const { at, start, forward } = await refunding();
    await start();
    await forward('REFUND', 'MOD1');
    await at.cluster.skip('30d');
    await expect(at.operator.read()).rejects.toThrow();
    await forward('REFUND_FAILED', 'MOD1');
    expect(await at.listed()).toEqual(['payment_reversed']);
    await at.operator.acknowledge('g');
    await forward('REFUND_FAILED', 'MOD1');
    expect(await at.listed()).toEqual([]);
  });

  it('PF5: is listed if its failure overtakes its success', async () => {
    const { at, start, forward } = await refunding();
    await start();
    await forward('REFUND_FAILED', 'MOD1');
    await at.cluster.ended('g');
    await forward('REFUND', 'MOD1');
    expect(await at.listed()).toEqual(['payment_unexpected']);
    expect(await at.record()).toMatchObject({ status: 'failed', outcome: 'unknown' });
  });
});

describe('a reversal after a success', () => {
  it('of a compensation takes back the outcome none, also of the parent', async () => {
    const at = await shop();
    const { preset, forward } = lateAdyen(at.cluster);
    const child = createWorkflow({
      name: 'child',
      run: (flow) => flow.call('pay', preset.payment({ payload: ADYEN_PAYMENT })),
    });
    const parent = createWorkflow({
      name: 'parent',
      async run(flow) {
        await flow.executeChild('child', child, undefined);
        throw new FailureError('sold out');
      },
    });
    const worker = at.cluster.client.worker({ queue: 'shop', workflows: [parent, child] });
    await at.cluster.run(worker.start(parent, undefined, { gid: 'g' }));
    await at.cluster.skip('1m');
    await forward('CANCEL_OR_REFUND', 'MOD2');
    expect(await at.cluster.ended('g')).toMatchObject({ outcome: 'none' });
    await forward('REFUND_FAILED', 'MOD2');
    expect(await at.record()).toMatchObject({ outcome: 'unknown' });
    expect(await at.listed()).toEqual(['payment_reversed']);
  });

  it.each([
    ['payment_intent.payment_failed', { id: 'pi_1', capture_method: 'automatic' }],
    ['charge.dispute.created', { id: 'du_1', payment_intent: 'pi_1' }],
  ])('of an accepted debit is listed at %s', async (type, object) => {
    const at = await shop();
    const { preset, forward } = lateStripe(at.cluster);
    await at.workflow(async (flow) => {
      await flow.call('charge', preset.paymentIntent({ payload: DEBIT, acceptPending: true }));
    });
    expect(await at.record()).toMatchObject({ status: 'succeed' });
    await forward(type, object);
    expect(await at.listed()).toEqual(['payment_reversed']);
  });
});

it('follows the payout of a provider without a preset, beside a step that the worker runs', async () => {
  const at = await shop();
  const bank = at.cluster.provider('http://bank', {
    routes: { 'POST /payouts': () => ({ ref: 7, state: 'queued' }) },
  });
  const webhooks = {
    name: 'bank',
    signature: { header: 'Bank-Signature', signed: '{body}', encoding: 'hex' },
    type: '/event',
    events: [{ types: ['payout.paid'], id: '/ref', result: 'success' }],
  } as const;
  const handle = await at.workflow(async (flow) => {
    const outcome = { field: { path: '/state', success: ['paid'], ongoing: ['queued'] } } as const;
    const paid = flow.call('payout', {
      url: 'http://bank/payouts',
      idempotency: 'key',
      outcome,
      follow: { id: '/ref', webhooks: 'bank' },
      compensate: false,
    });
    const slow = flow.step('slow', () => at.cluster.sleep('1m'), { readOnly: true });
    return await Promise.race([paid.then(() => 'payout'), slow.then(() => 'slow')]);
  });
  const webhook = bank.webhook({ webhooks }, { event: 'payout.paid', ref: 7 }, { secret: 's' });
  await at.cluster.run(at.cluster.client.forwardWebhook({ webhooks }, webhook, { secret: 's' }));
  expect(await at.cluster.run(handle.result())).toBe('payout');
});

it('lookups keep to the rate limit, and a new payment does not queue behind them', async () => {
  const { cluster } = await shop();
  const { preset, objects } = lateStripe(cluster);
  const debit = preset.saga.paymentIntent({ payload: DEBIT });
  const pay = (gid: string) => cluster.run(cluster.client.saga({ gid }).add(debit).submit());
  for (let at = 0; at < 60; at++) await pay(`old-${at}`);
  await cluster.skip('1s');
  await operatorOf({ cluster }, preset.url).limit({ callsPerSecond: 1 });
  await cluster.skip('10s');
  await pay('new');
  for (let second = 0; second < 20; second++) await cluster.skip('1s');
  expect(objects.size).toBe(61);
  const lookups = cluster.calls.filter(({ method }) => method === 'GET');
  expect(lookups.length).toBeGreaterThan(10);
  expect(lookups.length).toBeLessThan(30);
});
