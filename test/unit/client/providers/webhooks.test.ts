// The signatures of providers' webhooks.

import { createHmac } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import {
  adyen,
  paypal,
  SignatureError,
  square,
  stripe,
  UsageError,
} from '../../../../src/client/index.ts';
import { latePayPal, lateStripe } from '../../../support/late-providers.ts';
import { DEBIT, shop } from './late-payments.ts';

/** The test vector of Adyen/adyen-node-api-library. */
const ADYEN_KEY = 'DFB1EB5485895CFA84146406857104ABB4CBCABDC8AAF103A624C8F6A3EAAB00';
const ADYEN_ITEM = {
  pspReference: 'pspReference',
  originalReference: 'originalReference',
  merchantAccountCode: 'merchantAccount',
  merchantReference: 'reference',
  amount: { value: 1000, currency: 'EUR' },
  eventCode: 'REPORT_AVAILABLE',
  success: 'true',
  additionalData: { hmacSignature: 'ZNBPtI+oDyyRrLyD1XirkKnQgIAlFc07Vj27TeHsDRE=' },
};
const adyenWebhook = (...items: object[]) => ({
  headers: {},
  body: JSON.stringify({
    notificationItems: items.map((one) => ({ NotificationRequestItem: one })),
  }),
});
/** The test vector of square/square-nodejs-sdk. */
const SQUARE = {
  headers: { 'x-square-hmacsha256-signature': 'Cxt7+aTi4rKgcA0bC4g9EHdVtLSDWdqccmL5MvihU4U=' },
  body: '{"data":{"type":"webhooks","id":">id<"}}',
};
const SQUARE_OPTIONS = { secret: 'signature-key', url: 'https://webhook.site/webhooks' };

const PAID =
  '{"type":"payment_intent.succeeded","data":{"object":{"id":"pi_1","description":"Grüße"}}}';
const v1 = (secret: string, body = PAID) =>
  `v1=${createHmac('sha256', secret).update(`17.${body}`).digest('hex')}`;
const stripeWebhook = (signature: string, body: unknown = PAID) => ({
  headers: { 'Stripe-Signature': signature },
  body: body as string,
});

async function forwarded(
  ...given: Parameters<Awaited<ReturnType<typeof shop>>['cluster']['client']['forwardWebhook']>
) {
  const { cluster } = await shop();
  await cluster.run(cluster.client.forwardWebhook(...given));
}

describe('forwardWebhook', () => {
  it.each([
    ['Adyen', adyen, adyenWebhook(ADYEN_ITEM), { secret: ADYEN_KEY }],
    ['Square', square, SQUARE, SQUARE_OPTIONS],
    [
      'Stripe, as bytes',
      stripe,
      stripeWebhook(`t=17,${v1('new')}`, Buffer.from(PAID)),
      { secret: 'new' },
    ],
    [
      'Stripe, during a rotation',
      stripe,
      stripeWebhook(`t=17,${v1('other')},${v1('old')},v0=00`),
      { secret: ['new', 'old\n'] },
    ],
  ])('accepts a webhook of %s', async (_, provider, webhook, options) => {
    await expect(forwarded(provider, webhook, options)).resolves.toBeUndefined();
  });

  it.each([
    [
      'another amount',
      adyen,
      adyenWebhook({ ...ADYEN_ITEM, amount: { value: 1, currency: 'EUR' } }),
      { secret: ADYEN_KEY },
    ],
    [
      'an unsigned second item',
      adyen,
      adyenWebhook(ADYEN_ITEM, { ...ADYEN_ITEM, additionalData: {} }),
      { secret: ADYEN_KEY },
    ],
    ['no items', adyen, adyenWebhook(), { secret: ADYEN_KEY }],
    ['another URL', square, SQUARE, { ...SQUARE_OPTIONS, url: 'https://other.example' }],
    ['another time', stripe, stripeWebhook(`t=18,${v1('s')}`), { secret: 's' }],
    [
      'another scheme',
      stripe,
      stripeWebhook(`t=17,${v1('s').replace('v1', 'v0')}`),
      { secret: 's' },
    ],
    ['a short signature', stripe, stripeWebhook('t=17,v1=00'), { secret: 's' }],
    ['no header', stripe, { headers: {}, body: PAID }, { secret: 's' }],
    ['no JSON', stripe, stripeWebhook(`t=17,${v1('s', '<')}`, '<'), { secret: 's' }],
    [
      "a stranger's certificate",
      paypal,
      {
        headers: { 'paypal-cert-url': 'https://api.paypal.com.example/v1/notifications/certs/x' },
        body: '{}',
      },
      { secret: 'id' },
    ],
    [
      "another page of PayPal's",
      paypal,
      {
        headers: { 'paypal-cert-url': 'https://api.paypal.com/v1/notifications/certs/../x' },
        body: '{}',
      },
      { secret: 'id' },
    ],
  ])('rejects a webhook with %s', async (_, provider, webhook, options) => {
    await expect(forwarded(provider, webhook, options)).rejects.toThrow(SignatureError);
  });

  it.each([
    ['signing secret', stripe, stripeWebhook(`t=17,${v1('')}`), { secret: '' }],
    ['signing secret', stripe, stripeWebhook(`t=17,${v1('')}`), { secret: undefined as never }],
    ['must be hex', adyen, adyenWebhook(ADYEN_ITEM), { secret: 'not hex' }],
    ['the option url', square, SQUARE, { secret: 's' }],
    ['parsed body', stripe, stripeWebhook(`t=17,${v1('s')}`, JSON.parse(PAID)), { secret: 's' }],
  ])('names a mistake: %s', async (text, provider, webhook, options) => {
    const error = await forwarded(provider, webhook, options).catch((thrown: unknown) => thrown);
    expect(error).toBeInstanceOf(UsageError);
    expect(String(error)).toContain(text);
  });

  it("checks PayPal's signature against the webhook's id", async () => {
    const { cluster } = await shop();
    const { preset, provider } = latePayPal(cluster, []);
    const webhook = provider.webhook(preset, { event_type: 'OTHER' }, { secret: 'WH-1' });
    await expect(
      cluster.run(cluster.client.forwardWebhook(preset, webhook, { secret: 'WH-2' })),
    ).rejects.toThrow(SignatureError);
  });

  it('changes no step with a forged webhook', async () => {
    const at = await shop();
    const { preset } = lateStripe(at.cluster);
    await at.saga([preset.saga.paymentIntent({ payload: DEBIT })]);
    const forward = (secret: string) =>
      at.cluster.run(
        at.cluster.client.forwardWebhook(preset, stripeWebhook(`t=17,${v1(secret)}`), {
          secret: 's',
        }),
      );
    await expect(forward('guess')).rejects.toThrow(SignatureError);
    await at.cluster.skip('1s');
    expect(await at.record()).toMatchObject({ status: 'submitted' });
    await forward('s');
    await at.cluster.skip('1s');
    expect(await at.record()).toMatchObject({ status: 'succeed' });
  });
});
