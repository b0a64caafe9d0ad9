import { expect, it } from 'vitest';
import { PROVIDERS } from '../../../../src/client/providers/data.ts';

const operations = Object.entries(PROVIDERS).flatMap(([provider, { operations }]) =>
  Object.entries(operations).map(([name, rules]) => [`${provider}.${name}`, rules] as const),
);

it.each(['go', 'python/src/assent'])('sdk/%s has the same data', async (folder) => {
  await expect(`${JSON.stringify(PROVIDERS, null, 1)}\n`).toMatchFileSnapshot(
    `../../../../sdk/${folder}/providers/presets.json`,
  );
});

it.each(operations)(
  '%s refuses a repeat only by an error code, or by 402 (PS1)',
  (_name, { refusedBy }) => {
    const firstAttemptOnly: readonly unknown[] = [400, 404, 422];
    const forAnyAttempt = refusedBy.filter((one) => !firstAttemptOnly.includes(one) && one !== 402);
    expect(forAnyAttempt.filter((one) => typeof one === 'number' || !('path' in one))).toEqual([]);
  },
);

it('keeps what workflows in flight have recorded (PS2)', () => {
  const recorded = operations.map(
    ([name, { path, defaults, fixed, fingerprinted = { defaults, fixed } }]) =>
      `${name} ${path} ${JSON.stringify({ ...fingerprinted.defaults, ...fingerprinted.fixed })}`,
  );
  expect(recorded).toMatchInlineSnapshot(`
    [
      "stripe.paymentIntent /v1/payment_intents {"automatic_payment_methods":{"enabled":true,"allow_redirects":"never"},"confirm":true,"error_on_requires_action":true,"capture_method":"automatic"}",
      "stripe.authorize /v1/payment_intents {"automatic_payment_methods":{"enabled":true,"allow_redirects":"never"},"confirm":true,"error_on_requires_action":true,"capture_method":"manual"}",
      "stripe.capture /v1/payment_intents/{id}/capture {}",
      "stripe.refund /v1/refunds {}",
      "stripe.transfer /v1/transfers {}",
      "adyen.payment /v72/payments {}",
      "adyen.capture /v72/payments/{id}/captures {}",
      "adyen.refund /v72/payments/{id}/refunds {}",
      "paypal.captureOrder /v2/checkout/orders/{id}/capture {}",
      "paypal.refund /v2/payments/captures/{id}/refund {}",
      "square.payment /v2/payments {"idempotency_key":"{idempotency_key}","autocomplete":true}",
      "square.refund /v2/refunds {"idempotency_key":"{idempotency_key}"}",
    ]
  `);
});
