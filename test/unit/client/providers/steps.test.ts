// Mistakes in the use of a preset are compile errors, or errors before anything is sent.

import { expect, expectTypeOf, it } from 'vitest';
import { adyen, paypal, square, stripe, UsageError } from '../../../../src/client/index.ts';

const payload = { amount: 900, currency: 'eur' };

it('a step has a compensation or is a pivot, also in its type', () => {
  const [charge, pivot] = [
    stripe.paymentIntent({ payload }),
    stripe.paymentIntent({ payload, pivot: true }),
  ];
  expectTypeOf(charge).toHaveProperty('compensate');
  expectTypeOf(charge).not.toHaveProperty('pivot');
  expectTypeOf(pivot.pivot).toEqualTypeOf<true>();
  expectTypeOf(paypal.refund({ id: 'C1' })).not.toHaveProperty('compensate');
  expect([charge.compensate.url, 'pivot' in charge]).toEqual([
    'https://api.stripe.com/v1/refunds',
    false,
  ]);
  expect([pivot.pivot, 'compensate' in pivot]).toEqual([true, false]);
});

it('takes another base URL and headers, and escapes an id', () => {
  const sandbox = paypal.at('http://127.0.0.1:1/api/', { 'PayPal-Auth-Assertion': 'a' });
  expect(sandbox.captureOrder({ id: 'a/b?$&', headers: { PREFER: 'b' } })).toMatchObject({
    url: 'http://127.0.0.1:1/api/v2/checkout/orders/a%2Fb%3F%24%26/capture',
    headers: { prefer: 'b', 'paypal-auth-assertion': 'a' },
  });
  expect([paypal.url, sandbox.idempotency]).toEqual([
    'https://api-m.paypal.com',
    { lifetime: 21_600_000 },
  ]);
});

it.each<[() => unknown, string]>([
  [() => stripe.paymentIntent({ payload: { amount: 1 } }), 'needs currency'],
  [
    () => stripe.paymentIntent({ payload: { ...payload, capture_method: 'manual' } }),
    'cannot change capture_method',
  ],
  [
    () => square.refund({ payload: { payment_id: 'P', amount_money: {}, idempotency_key: 'k' } }),
    'cannot change idempotency_key',
  ],
  [() => stripe.capture({ id: '..' }), 'the id of stripe.capture'],
  [
    () => stripe.capture({ id: 'pi', compensatePayload: { payment_intent: 'x' } }),
    'cannot have payment_intent',
  ],
  [
    () => stripe.saga.capture({ id: 'pi', pivot: true, compensatePayload: {} }),
    'no compensatePayload',
  ],
  [() => adyen.at('https://user:secret@adyen.example'), 'without credentials'],
  // @ts-expect-error The id is missing.
  [() => stripe.capture({}), 'the id of stripe.capture'],
  // @ts-expect-error The payload is undefined.
  [() => paypal.refund({ id: 'C1', payload: undefined }), 'the payload of paypal.refund'],
  // @ts-expect-error The amount belongs into the payload.
  [() => paypal.refund({ id: 'C1', amount: 5 }), 'amount'],
])('%s is an error', (make, message) => {
  expect(make).toThrow(UsageError);
  expect(make).toThrow(message);
});

it("pins Stripe's API version, unless the application names one", () => {
  const typed = { ...payload, payment_method_types: ['card'] };
  const own = { 'STRIPE-VERSION': '2024-06-20' };
  const steps = [
    stripe.paymentIntent({ payload }),
    stripe.paymentIntent({ payload: typed }),
    stripe.at(stripe.url, own).paymentIntent({ payload: typed }),
    stripe.refund({ payload, headers: own }),
  ];
  expect(steps.map(({ headers }) => headers)).toEqual(
    ['2026-12-16.endive', '2025-08-27.basil', '2024-06-20', '2024-06-20'].map((version) => ({
      'stripe-version': version,
    })),
  );
});
