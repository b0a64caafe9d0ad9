// Stripe, Adyen and PayPal as routes of the test kit's provider. They accept requests, and decide when the test says so.
//
// They follow: stripe/stripe-node (PaymentIntents, Refunds, Webhooks) and docs.stripe.com/refunds; Adyen/adyen-openapi
// (CheckoutService-v72.json, Webhooks-v1.json); paypal/paypal-rest-api-specifications (checkout_orders_v2.json,
// payments_payment_v2.json).

import { adyen, paypal, stripe } from '../../src/client/index.ts';
import type { TestCluster } from '../../src/testing/index.ts';

const SECRET = 'ab'.repeat(32);

interface StripeObject {
  readonly id: string;
  readonly amount: number;
  readonly payment_intent?: string;
  status: string;
}

function stripeError(code: string | undefined, more = {}) {
  return Response.json(
    { error: { type: 'invalid_request_error', code, ...more } },
    { status: 400 },
  );
}

export function lateStripe(cluster: TestCluster) {
  const preset = stripe.at('http://stripe');
  const objects = new Map<string, StripeObject>();
  const behaviour = { refundStatus: 'succeeded', cancelsDebits: false };
  const add = (prefix: string, fields: object) => {
    const id = `${prefix}_${objects.size + 1}`;
    objects.set(id, { id, ...fields } as StripeObject);
    return objects.get(id);
  };
  const refunds = () => [...objects.values()].filter(({ id }) => id.startsWith('re_'));
  const move = (id: string, from: string[], status: string) => {
    const intent = objects.get(id)!;
    if (!from.includes(intent.status))
      return stripeError('payment_intent_unexpected_state', { payment_intent: intent });
    return Object.assign(intent, { status });
  };
  const provider = cluster.provider(preset.url, {
    routes: {
      'POST /v1/payment_intents': ({ body }) => {
        const automatic = String(body['payment_method']).includes('debit')
          ? 'processing'
          : 'succeeded';
        const status = body['capture_method'] === 'manual' ? 'requires_capture' : automatic;
        const { amount, transfer_data = null, application_fee_amount: fee } = body;
        return add('pi', {
          status,
          amount: Number(amount),
          transfer_data,
          application_fee_amount: fee ? Number(fee) : null,
        });
      },
      'POST /v1/payment_intents/{id}/capture': ({ params }) =>
        move(params['id']!, ['requires_capture'], 'succeeded'),
      'POST /v1/payment_intents/{id}/cancel': ({ params }) =>
        move(
          params['id']!,
          ['requires_capture', ...(behaviour.cancelsDebits ? ['processing'] : [])],
          'canceled',
        ),
      'POST /v1/refunds': ({ body }) => {
        const intent = objects.get(String(body['payment_intent']))!;
        const earlier = refunds().filter(
          (one) => one.payment_intent === intent.id && !['failed', 'canceled'].includes(one.status),
        );
        const left = intent.amount - earlier.reduce((sum, { amount }) => sum + amount, 0);
        if (left === 0) return stripeError('charge_already_refunded');
        if (!['succeeded', 'processing'].includes(intent.status)) return stripeError(undefined);
        return add('re', {
          ...body,
          amount: Number(body['amount'] ?? left),
          status: behaviour.refundStatus,
        });
      },
      'GET /v1/payment_intents/{id}': ({ params }) => objects.get(params['id']!),
      'GET /v1/refunds/{id}': ({ params }) => objects.get(params['id']!),
    },
  });
  const decide = (id: string, status: string) => Object.assign(objects.get(id)!, { status });
  const forward = (type: string, object: object) =>
    cluster.run(
      cluster.client.forwardWebhook(
        preset,
        provider.webhook(preset, { type, data: { object } }, { secret: SECRET }),
        { secret: SECRET },
      ),
    );
  return { preset, provider, objects, behaviour, refunds, decide, forward };
}

export function lateAdyen(cluster: TestCluster) {
  const preset = adyen.at('http://adyen');
  const behaviour = {
    resultCode: 'Authorised',
    beforeResponse: (async () => undefined) as (id: string) => Promise<unknown>,
  };
  let count = 0;
  const received = async () => {
    const pspReference = `MOD${++count}`;
    await behaviour.beforeResponse(pspReference);
    return Response.json({ pspReference, status: 'received' }, { status: 201 });
  };
  const provider = cluster.provider(preset.url, {
    keyLifetime: '7d',
    routes: {
      'POST /v72/payments': () => ({
        pspReference: `PAY${++count}`,
        resultCode: behaviour.resultCode,
      }),
      'POST /v72/payments/{id}/captures': received,
      'POST /v72/payments/{id}/refunds': received,
      'POST /v72/payments/{id}/reversals': received,
    },
  });
  const send = (eventCode: string, pspReference: string, success = true, more = {}) => {
    const item = {
      eventCode,
      pspReference,
      success: String(success),
      merchantAccountCode: 'Shop',
      amount: { value: 900, currency: 'EUR' },
      ...more,
    };
    const webhook = provider.webhook(
      preset,
      { live: 'false', notificationItems: [{ NotificationRequestItem: item }] },
      { secret: SECRET },
    );
    return cluster.client.forwardWebhook(preset, webhook, { secret: SECRET });
  };
  const forward = (...event: Parameters<typeof send>) => cluster.run(send(...event));
  return { preset, provider, behaviour, send, forward };
}

export function latePayPal(cluster: TestCluster, statuses: readonly string[]) {
  const preset = paypal.at('http://paypal');
  const captures = statuses.map((status, at) => ({ id: `CAP${at + 1}`, status }));
  const refunds: {
    id: string;
    status: string;
    capture: string | undefined;
    key: string | undefined;
  }[] = [];
  const behaviour = { refundStatus: 'COMPLETED' };
  const order = () => ({
    id: 'O1',
    status: 'COMPLETED',
    purchase_units: captures.map((one) => ({ payments: { captures: [one] } })),
  });
  const provider = cluster.provider(preset.url, {
    header: 'PayPal-Request-Id',
    keyLifetime: '6h',
    routes: {
      'POST /v2/checkout/orders/O1/capture': order,
      'GET /v2/checkout/orders/O1': order,
      'POST /v2/payments/captures/{id}/refund': ({ params, key }) => {
        refunds.push({
          id: `REF${refunds.length + 1}`,
          status: behaviour.refundStatus,
          capture: params['id'],
          key,
        });
        return refunds.at(-1);
      },
      'GET /v2/payments/refunds/{id}': ({ params }) =>
        refunds.find(({ id }) => id === params['id']),
    },
  });
  const forward = (event_type: string, resource: object) =>
    cluster.run(
      cluster.client.forwardWebhook(
        preset,
        provider.webhook(preset, { event_type, resource }, { secret: 'WH-1' }),
        { secret: 'WH-1' },
      ),
    );
  return { preset, provider, captures, refunds, behaviour, forward };
}
