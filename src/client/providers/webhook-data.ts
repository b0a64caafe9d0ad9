// The presets' webhooks, as data. docs/reference/payments.md names the specifications that they follow.

import type { EventRule, WebhookRules } from './webhook-rules.ts';

const STRIPE_ID = '/data/object/id';
const STRIPE_REFUND_EVENTS = [
  'refund.created',
  'refund.updated',
  'refund.failed',
  'charge.refund.updated',
];

export const STRIPE_WEBHOOKS: WebhookRules = {
  name: 'stripe',
  signature: { header: 'Stripe-Signature', prefix: 'v1=', signed: '{t}.{body}', encoding: 'hex' },
  type: '/type',
  events: [
    { types: ['payment_intent.succeeded'], id: STRIPE_ID, result: 'success' },
    { types: ['payment_intent.canceled'], id: STRIPE_ID, result: 'failure' },
    // This event reports one failed attempt. With manual capture, it may be about a declined card that
    // another card has since replaced, so it counts only with automatic capture.
    {
      types: ['payment_intent.payment_failed'],
      when: { '/data/object/capture_method': ['automatic', 'automatic_async'] },
      id: STRIPE_ID,
      result: 'failure',
    },
    {
      types: STRIPE_REFUND_EVENTS,
      when: { '/data/object/status': ['succeeded'] },
      id: STRIPE_ID,
      result: 'success',
    },
    {
      types: STRIPE_REFUND_EVENTS,
      when: { '/data/object/status': ['failed', 'canceled'] },
      id: STRIPE_ID,
      result: 'failure',
    },
    {
      types: STRIPE_REFUND_EVENTS,
      when: { '/data/object/status': ['failed', 'canceled'] },
      id: '/data/object/payment_intent',
      result: 'refund_failure',
    },
    // A debit that bounces after its success is a dispute too.
    {
      types: ['charge.dispute.created', 'charge.dispute.closed'],
      id: '/data/object/payment_intent',
      result: 'reversal',
    },
  ],
};

const ADYEN_REQUESTS = ['AUTHORISATION', 'CAPTURE', 'REFUND', 'CANCEL_OR_REFUND'];
/** Adyen's events of late failures have the `success` true. */
const ADYEN_TRUE = { '/success': ['true'] };

export const ADYEN_WEBHOOKS: WebhookRules = {
  name: 'adyen',
  items: '/notificationItems/*/NotificationRequestItem',
  signature: {
    path: '/additionalData/hmacSignature',
    signed:
      '{/pspReference}:{/originalReference}:{/merchantAccountCode}:{/merchantReference}:{/amount/value}:{/amount/currency}:{/eventCode}:{/success}',
    encoding: 'base64',
    keyEncoding: 'hex',
  },
  type: '/eventCode',
  events: [
    { types: ADYEN_REQUESTS, when: ADYEN_TRUE, id: '/pspReference', result: 'success' },
    {
      types: ADYEN_REQUESTS,
      when: { '/success': ['false'] },
      id: '/pspReference',
      result: 'failure',
    },
    {
      types: ['CAPTURE_FAILED', 'REFUND_FAILED', 'REFUNDED_REVERSED', 'OFFER_CLOSED'],
      when: ADYEN_TRUE,
      id: '/pspReference',
      result: 'failure',
    },
    // An automatic capture has no step of its own.
    {
      types: [
        'CHARGEBACK',
        'SECOND_CHARGEBACK',
        'CAPTURE_FAILED',
        'EXPIRE',
        'CANCELLATION',
        'TECHNICAL_CANCEL',
        'MANUAL_REVIEW_REJECT',
      ],
      when: ADYEN_TRUE,
      id: '/originalReference',
      result: 'reversal',
    },
    {
      types: ['EXPIRE', 'SECOND_CHARGEBACK'],
      when: ADYEN_TRUE,
      id: '/pspReference',
      result: 'reversal',
    },
  ],
};

export const PAYPAL_WEBHOOKS: WebhookRules = {
  name: 'paypal',
  signature: {
    header: 'PayPal-Transmission-Sig',
    signed: '{header:PayPal-Transmission-Id}|{header:PayPal-Transmission-Time}|{secret}|{crc32}',
    encoding: 'base64',
    certificate: {
      header: 'PayPal-Cert-Url',
      origins: [
        'https://api.paypal.com',
        'https://api-m.paypal.com',
        'https://api.sandbox.paypal.com',
        'https://api-m.sandbox.paypal.com',
      ],
      path: '/v1/notifications/certs/',
    },
  },
  type: '/event_type',
  events: [
    // The resource of the second is the refund.
    {
      types: ['PAYMENT.CAPTURE.COMPLETED', 'PAYMENT.CAPTURE.REFUNDED'],
      when: { '/resource/status': ['COMPLETED'] },
      id: '/resource/id',
      result: 'success',
    },
    {
      types: ['PAYMENT.CAPTURE.DECLINED', 'PAYMENT.CAPTURE.DENIED', 'PAYMENT.REFUND.FAILED'],
      id: '/resource/id',
      result: 'failure',
    },
    { types: ['PAYMENT.REFUND.FAILED'], id: '/resource/links/*/href', result: 'refund_failure' },
    // Its resource is a refund that PayPal has made, and only a link names the capture.
    { types: ['PAYMENT.CAPTURE.REVERSED'], id: '/resource/links/*/href', result: 'reversal' },
  ],
};

function squareEvents(
  object: 'payment' | 'refund',
  failures: readonly string[],
): readonly EventRule[] {
  const at = `/data/object/${object}` as const;
  const common = { types: [`${object}.created`, `${object}.updated`], id: `${at}/id` } as const;
  return [
    { ...common, when: { [`${at}/status`]: ['COMPLETED'] }, result: 'success' },
    { ...common, when: { [`${at}/status`]: failures }, result: 'failure' },
  ];
}

export const SQUARE_WEBHOOKS: WebhookRules = {
  name: 'square',
  signature: { header: 'X-Square-HmacSha256-Signature', signed: '{url}{body}', encoding: 'base64' },
  type: '/type',
  events: [
    ...squareEvents('payment', ['FAILED', 'CANCELED']),
    ...squareEvents('refund', ['FAILED', 'REJECTED']),
    {
      types: ['dispute.created'],
      id: '/data/object/dispute/disputed_payment/payment_id',
      result: 'reversal',
    },
  ],
};
