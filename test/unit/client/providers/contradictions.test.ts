// What a provider does against a step's recorded result is never lost, and nothing else is listed.

import { describe, expect, it } from 'vitest';
import { createWorkflow, FailureError, stripe } from '../../../../src/client/index.ts';
import { Journal } from '../../../../src/engine/state/collections.ts';
import { lateAdyen, latePayPal, lateStripe } from '../../../support/late-providers.ts';
import { named } from '../typed-workflows/payouts.ts';
import { ADYEN, ADYEN_PAYMENT, CARD, DEBIT, SOLD_OUT, shop } from './late-payments.ts';

describe("a payment that fails after a saga's pivot", () => {
  it.each(['lookup', 'webhook'])('is listed after a %s, and can be made again', async (source) => {
    const at = await shop();
    const { preset, decide, behaviour, forward, refunds } = lateStripe(at.cluster);
    behaviour.refundStatus = 'pending';
    await at.saga([
      preset.saga.paymentIntent({ payload: CARD, pivot: true }),
      preset.saga.refund({ payload: { payment_intent: 'pi_1' } }),
    ]);
    const failed = decide('re_2', 'failed');
    if (source === 'webhook') await forward('refund.failed', failed);
    await at.cluster.skip('1h');
    expect(await at.listed()).toEqual(['payment_rejected']);
    expect(await at.operator.obstacle()).toBeDefined();
    behaviour.refundStatus = 'succeeded';
    await at.operator.resolve('02', { outcome: 'not-done' });
    expect(await at.cluster.ended('g')).toMatchObject({ status: 'succeed' });
    expect(refunds().map(({ status }) => status)).toEqual(['failed', 'succeeded']);
    expect(await at.listed()).toEqual([]);
  });

  it('is listed if its first response refuses it', async () => {
    const at = await shop();
    const { preset, behaviour } = lateAdyen(at.cluster);
    behaviour.resultCode = 'Refused';
    await at.saga([
      preset.saga.refund({ id: 'P', payload: ADYEN, acceptPending: true }),
      preset.saga.payment({ payload: ADYEN_PAYMENT, pivot: true }),
    ]);
    await at.cluster.skip('1h');
    expect(await at.listed()).toEqual(['payment_rejected']);
  });
});

it.each([
  ['processing', 'prepared'],
  ['succeeded', 'succeed'],
])('a card that was declined before does not fail a capture that is %s', async (status, end) => {
  const at = await shop();
  const { forward } = lateStripe(at.cluster);
  const preset = stripe.at('http://captures');
  const intent = { id: 'pi_9', status, capture_method: 'manual' };
  at.cluster.provider(preset.url, {
    routes: {
      'POST /v1/payment_intents/{id}/capture': () => intent,
      'GET /v1/payment_intents/{id}': () => intent,
    },
  });
  await forward('payment_intent.payment_failed', { ...intent, status: 'requires_payment_method' });
  await at.workflow((flow) => flow.call('capture', preset.capture({ id: 'pi_9' })));
  await at.cluster.skip('1m');
  expect([(await at.record())?.status, await at.listed()]).toEqual([end, []]);
});

describe('the outcome is not none', () => {
  it('if another transaction has captured the authorization', async () => {
    const at = await shop();
    const { preset, refunds } = lateStripe(at.cluster);
    await at.workflow(async (flow) => {
      await flow.call('authorize', preset.authorize({ payload: CARD }));
      await flow.sleep('packing', '2d');
    });
    const capture = preset.saga.capture({ id: 'pi_1' });
    await at.cluster.run(at.cluster.client.saga({ gid: 'other' }).add(capture).submit());
    await at.cluster.skip('1m');
    await at.operator.repair('g', 'abort');
    expect(await at.cluster.ended('g')).toMatchObject({ outcome: 'unknown' });
    expect(refunds()).toEqual([]);
  });

  it.each(['before', 'after'])('if a manual refund fails %s the rollback ends', async (when) => {
    const at = await shop();
    const { preset, objects, forward } = lateStripe(at.cluster);
    await at.workflow(async (flow) => {
      await flow.call('charge', preset.paymentIntent({ payload: CARD }));
      await flow.sleep('packing', '1d');
    });
    const manual = { id: 're_9', amount: 900, payment_intent: 'pi_1', status: 'pending' };
    objects.set(manual.id, manual);
    if (when === 'before') await forward('refund.failed', { ...manual, status: 'failed' });
    expect(await at.listed()).toEqual([]);
    await at.operator.repair('g', 'abort');
    await at.cluster.ended('g');
    await forward('refund.failed', { ...manual, status: 'failed' });
    expect(await at.record()).toMatchObject({ outcome: 'unknown' });
    expect(await at.listed()).toEqual(['payment_reversed']);
  });

  it("if the failure of a purchase unit's refund overtakes its response", async () => {
    const at = await shop();
    const { preset, forward } = latePayPal(at.cluster, ['COMPLETED', 'COMPLETED']);
    await forward('PAYMENT.REFUND.FAILED', { id: 'REF1' });
    await at.saga([preset.saga.captureOrder({ id: 'O1' }), SOLD_OUT]);
    expect(await at.cluster.ended('g')).toMatchObject({ outcome: 'unknown' });
    expect(await at.listed()).toEqual(['payment_reversed']);
  });

  it("if a grandchild's refund fails", async () => {
    const at = await shop();
    const { preset, forward } = lateAdyen(at.cluster);
    const payer = named('payer', (flow) =>
      flow.call('pay', preset.payment({ payload: ADYEN_PAYMENT })),
    );
    const middle = named('middle', (flow) => flow.executeChild('payer', payer, null));
    const root = named('root', async (flow) => {
      await flow.executeChild('middle', middle, null);
      throw new FailureError('sold out');
    });
    const worker = at.cluster.client.worker({ queue: 'shop', workflows: [root, middle, payer] });
    await at.cluster.run(worker.start(root, null, { gid: 'g' }));
    await at.cluster.skip('1m');
    await forward('CANCEL_OR_REFUND', 'MOD2');
    expect(await at.cluster.ended('g')).toMatchObject({ outcome: 'none' });
    await forward('REFUND_FAILED', 'MOD2');
    expect(await at.record()).toMatchObject({ outcome: 'unknown' });
  });

  it("if a child's refund fails after the retention", async () => {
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
    const start = () => worker.start(parent, undefined, { gid: 'g' });
    await at.cluster.run(start());
    await at.cluster.skip('1m');
    await forward('CANCEL_OR_REFUND', 'MOD2');
    await at.cluster.ended('g');
    await at.cluster.skip('3d');
    await forward('REFUND_FAILED', 'MOD2');
    await expect(at.cluster.run(start().then((one) => one.result()))).rejects.toMatchObject({
      outcome: 'unknown',
    });
  });
});

it('a step in code whose compensation is a call gets no key to pay with', async () => {
  const at = await shop();
  const charges = new Set<string>();
  await at.workflow((flow) =>
    flow.step('charge', (_, { idempotencyKey }) => void charges.add(idempotencyKey), {
      compensate: { url: 'http://shop/refund', payload: {} },
    }),
  );
  expect(charges.size).toBe(0);
  expect(await at.operator.obstacle()).toMatchObject({ errorKind: 'exception' });
});

describe('the list of problems', () => {
  it('keeps a rejected refund after an acknowledgement', async () => {
    const at = await shop();
    const { preset, behaviour, forward } = lateStripe(at.cluster);
    behaviour.refundStatus = 'failed';
    await at.saga([preset.saga.paymentIntent({ payload: CARD }), SOLD_OUT]);
    await at.cluster.skip('1m');
    await forward('charge.dispute.created', { payment_intent: 'pi_1' });
    expect(await at.listed()).toEqual(['refund_rejected', 'payment_reversed']);
    await at.operator.acknowledge('g');
    expect(await at.listed()).toEqual(['refund_rejected']);
  });

  it('has every reversal of a workflow', async () => {
    const at = await shop();
    const { preset, forward } = lateStripe(at.cluster);
    const numbers = Array.from({ length: 20 }, (_, index) => index + 1);
    await at.workflow(async (flow) => {
      for (const n of numbers) await flow.call(`c${n}`, preset.paymentIntent({ payload: CARD }));
    });
    for (const n of numbers) await forward('charge.dispute.created', { payment_intent: `pi_${n}` });
    expect(await at.listed()).toHaveLength(20);
  });

  it('has each stage of a dispute once', async () => {
    const at = await shop();
    const { preset, forward } = lateStripe(at.cluster);
    await at.saga([preset.saga.paymentIntent({ payload: CARD })]);
    const listed: string[][] = [];
    for (const stage of ['created', 'closed', 'created', 'closed']) {
      await forward(`charge.dispute.${stage}`, { payment_intent: 'pi_1' });
      listed.push(await at.listed());
      if (listed.at(-1)?.length) await at.operator.acknowledge('g');
    }
    expect(listed).toEqual([['payment_reversed'], ['payment_reversed'], [], []]);
  });

  it('has a late dispute of a payment whose webhook came before its response', async () => {
    const at = await shop();
    const { preset, forward } = lateStripe(at.cluster);
    await forward('payment_intent.succeeded', { id: 'pi_1' });
    await at.saga([preset.saga.paymentIntent({ payload: CARD })]);
    await at.cluster.skip('15d');
    // Only a new record expires the webhooks that no step had named.
    await forward('payment_intent.succeeded', { id: 'pi_foreign' });
    await forward('charge.dispute.created', { payment_intent: 'pi_1' });
    expect(await at.listed()).toEqual(['payment_reversed']);
  });

  it.each(['CANCELLATION', 'TECHNICAL_CANCEL'])("has Adyen's %s of a payment", async (type) => {
    const at = await shop();
    const { preset, forward } = lateAdyen(at.cluster);
    await at.saga([preset.saga.payment({ payload: ADYEN_PAYMENT })]);
    await forward(type, 'X1', true, { originalReference: 'PAY1' });
    expect(await at.listed()).toEqual(['payment_reversed']);
  });

  it('has a payment that succeeds after a force stop', async () => {
    const at = await shop();
    const { preset, forward } = lateStripe(at.cluster);
    await at.saga([preset.saga.paymentIntent({ payload: DEBIT })]);
    await at.operator.repair('g', 'force-stop');
    await forward('payment_intent.succeeded', { id: 'pi_1' });
    expect(await at.listed()).toEqual(['payment_unexpected']);
  });

  it.each([
    [
      ['AUTHORISATION', 'PAY1'],
      ['CANCEL_OR_REFUND', 'MOD2'],
    ],
    [
      ['CANCEL_OR_REFUND', 'MOD2'],
      ['AUTHORISATION', 'PAY1'],
    ],
  ] as const)('asks for no refund of a payment that has failed: %j, %j', async (...events) => {
    const at = await shop();
    const { preset, forward, behaviour } = lateAdyen(at.cluster);
    behaviour.resultCode = 'Received';
    await at.saga([preset.saga.payment({ payload: ADYEN_PAYMENT, acceptPending: true }), SOLD_OUT]);
    for (const [type, id] of events) {
      await forward(type, id, false);
      await at.cluster.skip('1m');
    }
    expect(await at.record()).toMatchObject({ status: 'failed' });
    expect(await at.listed()).not.toContain('refund_rejected');
  });

  it('has missing webhooks only while a step waits for them', async () => {
    const at = await shop();
    const { preset } = lateAdyen(at.cluster);
    await at.workflow((flow) => flow.call('refund', preset.refund({ id: 'P', payload: ADYEN })));
    await at.cluster.skip('1h');
    expect(await at.listed()).toEqual(['webhooks_not_forwarded']);
    await at.operator.resolve('refund', {
      outcome: 'succeeded',
      response: '{"pspReference":"MOD1"}',
    });
    await at.cluster.ended('g');
    expect(await at.listed()).toEqual([]);
  });
});

it.each([{ retryLimit: 3 }, { parkAfterRetries: 3 }])(
  'failed lookups use up no %j',
  async (limit) => {
    const at = await shop();
    const preset = stripe.at('http://busy');
    const intent = { id: 'pi_9', status: 'processing' };
    let count = 0;
    at.cluster.provider(preset.url, {
      routes: {
        'POST /v1/payment_intents': () => intent,
        'GET /v1/payment_intents/{id}': () =>
          ++count % 3 === 0 ? new Response('', { status: 429 }) : intent,
      },
    });
    await at.saga([preset.saga.paymentIntent({ payload: DEBIT })], limit);
    await at.cluster.skip('12h');
    intent.status = 'succeeded';
    await at.cluster.skip('3h');
    expect(await at.record()).toMatchObject({ status: 'succeed' });
  },
);

it('a failed lookup is explained as one, and not as a payment that has failed', async () => {
  const at = await shop();
  const preset = stripe.at('http://busy');
  at.cluster.provider(preset.url, {
    routes: {
      'POST /v1/payment_intents': () => ({ id: 'pi_9', status: 'processing' }),
      'GET /v1/payment_intents/{id}': () => new Response('', { status: 502 }),
    },
  });
  await at.saga([preset.saga.paymentIntent({ payload: DEBIT })]);
  await at.cluster.skip('1m');
  expect(await at.operator.explanation()).toMatch(
    /pending at the provider, and the last request about that payment returned 502;.*a lookup or a webhook/,
  );
});

it('a rollback tries to cancel each of two pending debits at once', async () => {
  const at = await shop();
  const { preset, provider } = lateStripe(at.cluster);
  const handle = await at.workflow((flow) =>
    Promise.all(
      ['a', 'b'].map((name) => flow.call(name, preset.paymentIntent({ payload: DEBIT }))),
    ),
  );
  await at.cluster.run(handle.cancel());
  await at.cluster.skip('1m');
  expect(provider.calls.filter(({ url }) => url.endsWith('/cancel'))).toHaveLength(2);
});

it('repeats a cancellation that a rate limit has rejected', async () => {
  const at = await shop();
  const preset = stripe.at('http://busy');
  const intent = { id: 'pi_9', status: 'processing' };
  let count = 0;
  at.cluster.provider(preset.url, {
    routes: {
      'POST /v1/payment_intents': () => intent,
      'GET /v1/payment_intents/{id}': () => intent,
      'POST /v1/payment_intents/{id}/cancel': () =>
        ++count === 1 ? new Response('', { status: 429 }) : { ...intent, status: 'canceled' },
    },
  });
  await at.saga([preset.saga.paymentIntent({ payload: DEBIT })]);
  await at.operator.repair('g', 'abort');
  await at.cluster.skip('10m');
  expect(await at.record()).toMatchObject({ status: 'failed', outcome: 'none' });
});

it("the expiry queue, which no erasure reaches, does not have a payment's id", async () => {
  const at = await shop();
  await at.saga([lateStripe(at.cluster).preset.saga.paymentIntent({ payload: CARD })]);
  const entry = new Journal('payments', 1).newest(at.cluster.node.replica.admin.state);
  expect(entry).toBeDefined();
  expect(JSON.stringify(entry)).not.toContain('pi_1');
});
