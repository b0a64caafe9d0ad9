// The presets, as data. docs/reference/payments.md names the specifications that they follow. The Go SDK embeds
// a copy, which `npx vitest run -u test/unit/client/providers/data.test.ts` rewrites.
//
// Invariants
//   PS1. A refusal that applies to every attempt lists its error codes, none of which can answer the
//        repeat of a success. Any other code refuses only a first attempt, and only if it is neither
//        transient nor means "paid".
//   PS2. A step's fingerprint has its path and payload, and never changes. An operation whose
//        `defaults` or `fixed` are corrected keeps the first ones in `fingerprinted`.

import type { OperationRules, ProviderRules } from './rules.ts';

import {
  ADYEN_WEBHOOKS,
  PAYPAL_WEBHOOKS,
  SQUARE_WEBHOOKS,
  STRIPE_WEBHOOKS,
} from './webhook-data.ts';

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
/** A bank debit takes up to ten business days. */
const DEBIT_OVERDUE_MS = 14 * DAY_MS;
/** A refund can wait for its debit, or for the account's balance. */
const REFUND_OVERDUE_MS = 10 * DAY_MS;

// ---------------------------------------------------------------------------------------- Stripe

/** A 400 can also be a rate limit, which comes before the key is looked at. */
const STRIPE_INVALID = {
  status: 400,
  path: '/error/code',
  values: [
    'amount_too_large',
    'amount_too_small',
    'balance_insufficient',
    'capture_charge_authorization_expired',
    'charge_already_refunded',
    'charge_disputed',
    'charge_expired_for_capture',
    'charge_not_refundable',
    'parameter_invalid_empty',
    'parameter_invalid_integer',
    'parameter_missing',
    'parameter_unknown',
    'payment_intent_incompatible_payment_method',
    'payment_method_unactivated',
    'payment_method_unexpected_state',
    'refund_disputed_payment',
    'resource_missing',
    'token_already_used',
    'transfers_not_allowed',
  ],
} as const;
const STRIPE_MISSING = { status: 404, path: '/error/code', values: ['resource_missing'] } as const;
const STRIPE_REFUSALS = [402, 400, STRIPE_INVALID, STRIPE_MISSING] as const;
const STRIPE_INTENT_STATUS = '/error/payment_intent/status';
const STRIPE_REFUNDED = {
  outcome: {
    path: '/status',
    success: ['succeeded'],
    failure: ['failed', 'canceled'],
    pending: ['pending', 'requires_action'],
  },
  follow: { id: '/id', url: '/v1/refunds/{payment}', overdueMs: REFUND_OVERDUE_MS },
} as const;
const STRIPE_UNPAID = ['requires_payment_method', 'canceled'];
const STRIPE_PAID = {
  outcome: {
    path: '/status',
    success: ['succeeded'],
    failure: STRIPE_UNPAID,
    pending: ['processing'],
  },
  // Stripe cancels most bank debits for a while after they have begun.
  follow: {
    id: '/id',
    url: '/v1/payment_intents/{payment}',
    cancelUrl: '/v1/payment_intents/{payment}/cancel',
    overdueMs: DEBIT_OVERDUE_MS,
  },
} as const;
/** The error shows the PaymentIntent that it is about. */
const STRIPE_STILL_UNPAID = {
  status: 400,
  path: STRIPE_INTENT_STATUS,
  values: STRIPE_UNPAID,
} as const;
/**
 * For a capture this code can mean "paid". A request that creates its PaymentIntent gets it for a
 * customer without a payment method.
 */
const STRIPE_NOT_CONFIRMABLE = {
  status: 400,
  path: '/error/code',
  values: ['payment_intent_unexpected_state'],
} as const;
const STRIPE_METHODS = { automatic_payment_methods: { enabled: true, allow_redirects: 'never' } };

/**
 * Nobody is there to authenticate, and a payment that waits for that could succeed later. Two
 * parameters make Stripe decline it instead. It rejects `error_on_requires_action` without
 * `payment_method_types`, `off_session` with `setup_future_usage`, and `automatic_payment_methods`
 * with either list of types.
 */
function stripeIntent(captureMethod: string): Omit<OperationRules, 'outcome'> {
  const fixed = { confirm: true, capture_method: captureMethod };
  const withoutAction = {
    confirm: true,
    error_on_requires_action: true,
    capture_method: captureMethod,
  };
  return {
    path: '/v1/payment_intents',
    required: ['amount', 'currency'],
    defaults: { ...STRIPE_METHODS, off_session: true },
    fixed,
    variants: [
      {
        when: ['payment_method_types'],
        defaults: { automatic_payment_methods: {} },
        fixed: withoutAction,
        // The preset's version no longer has that parameter.
        headers: { 'Stripe-Version': '2025-08-27.basil' },
      },
      { when: ['allowed_payment_method_types', 'setup_future_usage'], defaults: {}, fixed },
      { when: ['allowed_payment_method_types'], defaults: { off_session: true }, fixed },
      { when: ['setup_future_usage'], defaults: STRIPE_METHODS, fixed },
    ],
    fingerprinted: { defaults: STRIPE_METHODS, fixed: withoutAction },
    refusedBy: [...STRIPE_REFUSALS, STRIPE_NOT_CONFIRMABLE, STRIPE_STILL_UNPAID],
  };
}

const STRIPE_REFUND = {
  path: '/v1/refunds',
  // Otherwise the platform would pay the refund of a destination charge alone.
  implied: {
    '/transfer_data': { reverse_transfer: true },
    '/application_fee_amount': { refund_application_fee: true },
  },
  inputs: { payment_intent: '/id' },
  ...STRIPE_REFUNDED,
  alreadyUndone: [{ status: 400, path: '/error/code', values: ['charge_already_refunded'] }],
} as const;
const STRIPE_COMPENSATION = {
  ...STRIPE_REFUND,
  // The error for an unpaid PaymentIntent has no code, and does not say whether money can still come.
  undoneIf: {
    url: '/v1/payment_intents/{payment_intent}',
    field: { path: '/status', success: STRIPE_UNPAID, ongoing: ['processing'] },
  },
} as const;

const stripe: ProviderRules = {
  url: 'https://api.stripe.com',
  keyHeader: 'Idempotency-Key',
  keyLifetimeMs: 24 * HOUR_MS,
  encoding: 'form',
  webhooks: STRIPE_WEBHOOKS,
  headers: { 'Stripe-Version': '2026-12-16.endive' },
  unlistedErrors: {
    path: '/error/code',
    except: [
      'charge_already_captured',
      'idempotency_error',
      'idempotency_key_in_use',
      'intent_invalid_state',
      'lock_timeout',
      'payment_intent_unexpected_state',
      'rate_limit',
    ],
  },
  operations: {
    paymentIntent: {
      ...stripeIntent('automatic'),
      ...STRIPE_PAID,
      compensation: STRIPE_COMPENSATION,
    },
    authorize: {
      ...stripeIntent('manual'),
      outcome: { path: '/status', success: ['requires_capture'], failure: STRIPE_UNPAID },
      compensation: {
        path: '/v1/payment_intents/{intent}/cancel',
        inputs: { intent: '/id' },
        outcome: { path: '/status', success: ['canceled'] },
        alreadyUndone: [{ status: 400, path: STRIPE_INTENT_STATUS, values: ['canceled'] }],
        // If somebody has captured the payment, refund it. If a step has captured it, the cluster
        // leaves the refund to that step's compensation.
        fallback: {
          when: [{ status: 400, path: STRIPE_INTENT_STATUS, values: ['succeeded'] }],
          ...STRIPE_REFUND,
        },
      },
    },
    capture: {
      path: '/v1/payment_intents/{id}/capture',
      // No plain 400: somebody else may have captured it, and that money would not be refunded.
      refusedBy: [402, STRIPE_INVALID, STRIPE_MISSING, STRIPE_STILL_UNPAID],
      ...STRIPE_PAID,
      compensation: STRIPE_COMPENSATION,
    },
    refund: {
      path: '/v1/refunds',
      refusedBy: STRIPE_REFUSALS,
      ...STRIPE_REFUNDED,
    },
    transfer: {
      path: '/v1/transfers',
      required: ['currency', 'destination'],
      refusedBy: STRIPE_REFUSALS,
      outcome: { path: '/object', success: ['transfer'] },
      compensation: {
        path: '/v1/transfers/{transfer}/reversals',
        inputs: { transfer: '/id' },
        outcome: { path: '/object', success: ['transfer_reversal'] },
      },
    },
  },
};

// ----------------------------------------------------------------------------------------- Adyen

/** The merchant has no acquirer for such a payment, as for its brand or its currency. */
const ADYEN_UNSUPPORTED = [
  '905',
  '905_1',
  '905_2',
  '905_3',
  '905_4',
  '905_5',
  '905_6',
  '907',
] as const;
/** The codes are those of invalid cards, amounts and missing fields. */
const ADYEN_REFUSALS = [
  400,
  {
    status: 422,
    path: '/errorCode',
    values: [
      '100',
      '101',
      '102',
      '103',
      '129',
      '130',
      '137',
      '138',
      '14_030',
      ...ADYEN_UNSUPPORTED,
    ],
  },
  { status: 500, path: '/errorCode', values: ADYEN_UNSUPPORTED },
] as const;
/** Adyen has no lookup, and reports the result only by a webhook, usually within minutes. */
const ADYEN_RECEIVED = {
  outcome: { path: '/status', success: [], pending: ['received'] },
  follow: { id: '/pspReference', overdueMs: DAY_MS },
} as const;
const ADYEN_MODIFICATION = {
  required: ['amount', 'merchantAccount'],
  refusedBy: ADYEN_REFUSALS,
  ...ADYEN_RECEIVED,
} as const;

const adyen: ProviderRules = {
  url: 'https://checkout-test.adyen.com',
  keyHeader: 'Idempotency-Key',
  keyLifetimeMs: 7 * 24 * HOUR_MS,
  encoding: 'json',
  webhooks: ADYEN_WEBHOOKS,
  // 703 says that the key cannot be checked, 704 that it is in use, and 705 is a rate limit.
  unlistedErrors: { path: '/errorCode', except: ['703', '704', '705'] },
  operations: {
    payment: {
      path: '/v72/payments',
      required: ['amount', 'merchantAccount', 'paymentMethod', 'reference', 'returnUrl'],
      refusedBy: ADYEN_REFUSALS,
      outcome: {
        path: '/resultCode',
        success: ['Authorised'],
        // The last three go on only if the shopper is given the response's `action`.
        failure: [
          'Refused',
          'Error',
          'Cancelled',
          'RedirectShopper',
          'IdentifyShopper',
          'ChallengeShopper',
        ],
        pending: ['Pending', 'Received'],
      },
      follow: { id: '/pspReference', overdueMs: DEBIT_OVERDUE_MS },
      compensation: {
        path: '/v72/payments/{payment}/reversals',
        copied: ['merchantAccount', 'reference'],
        inputs: { payment: '/pspReference' },
        ...ADYEN_RECEIVED,
      },
    },
    capture: { path: '/v72/payments/{id}/captures', ...ADYEN_MODIFICATION },
    refund: { path: '/v72/payments/{id}/refunds', ...ADYEN_MODIFICATION },
  },
};

// ---------------------------------------------------------------------------------------- PayPal

const PAYPAL_ISSUE = '/details/0/issue';
const PAYPAL_CAPTURE = '/purchase_units/*/payments/captures/0';
const PAYPAL_REFUNDED = {
  outcome: {
    path: '/status',
    success: ['COMPLETED'],
    failure: ['FAILED', 'CANCELLED'],
    pending: ['PENDING'],
  },
  follow: { id: '/id', url: '/v2/payments/refunds/{payment}', overdueMs: REFUND_OVERDUE_MS },
} as const;

const paypal: ProviderRules = {
  url: 'https://api-m.paypal.com',
  keyHeader: 'PayPal-Request-Id',
  keyLifetimeMs: 6 * HOUR_MS,
  encoding: 'json',
  webhooks: PAYPAL_WEBHOOKS,
  // The minimal response need not have the capture.
  headers: { Prefer: 'return=representation' },
  unlistedErrors: {
    path: PAYPAL_ISSUE,
    except: [
      'AUTHORIZATION_ALREADY_CAPTURED',
      'DUPLICATE_INVOICE_ID',
      'DUPLICATE_REQUEST_ID',
      'DUPLICATE_TRANSACTION',
      'INTERNAL_SERVER_ERROR',
      'INTERNAL_SERVICE_ERROR',
      'ORDER_ALREADY_AUTHORIZED',
      'ORDER_ALREADY_CAPTURED',
      'ORDER_ALREADY_COMPLETED',
      'ORDER_COMPLETED_OR_VOIDED',
      'ORDER_COMPLETION_IN_PROGRESS',
      'ORDER_IS_PENDING_APPROVAL',
      'PAYMENT_ALREADY_DONE',
      'PREVIOUS_REQUEST_IN_PROGRESS',
      'RATE_LIMIT_REACHED',
    ],
  },
  operations: {
    captureOrder: {
      path: '/v2/checkout/orders/{id}/capture',
      // No plain 422: with ORDER_ALREADY_CAPTURED or ORDER_COMPLETION_IN_PROGRESS, the payer has paid.
      refusedBy: [
        400,
        404,
        {
          status: 422,
          path: PAYPAL_ISSUE,
          values: [
            'AGREEMENT_ALREADY_CANCELLED',
            'BILLING_AGREEMENT_NOT_FOUND',
            'CARD_BRAND_NOT_SUPPORTED',
            'CARD_CLOSED',
            'CARD_EXPIRED',
            'COMPLIANCE_VIOLATION',
            'DECLINED_DUE_TO_RELATED_TXN',
            'DOMESTIC_TRANSACTION_REQUIRED',
            'IBAN_COUNTRY_NOT_SUPPORTED',
            'INSTRUMENT_DECLINED',
            'INVALID_IBAN',
            'INVALID_SECURITY_CODE_LENGTH',
            'MAX_NUMBER_OF_PAYMENT_ATTEMPTS_EXCEEDED',
            'ORDER_NOT_APPROVED',
            'PAYEE_BLOCKED_TRANSACTION',
            'PAYER_ACCOUNT_LOCKED_OR_CLOSED',
            'PAYER_ACCOUNT_RESTRICTED',
            'PAYER_ACTION_REQUIRED',
            'PAYER_CANNOT_PAY',
            'PAYMENT_DENIED',
            'PAYMENT_SOURCE_DECLINED_BY_PROCESSOR',
            'PAYMENT_SOURCE_NOT_SUPPORTED',
            'REDIRECT_PAYER_FOR_ALTERNATE_FUNDING',
            'REFERENCED_CARD_EXPIRED',
            'SHIPPING_ADDRESS_INVALID',
            'TRANSACTION_BLOCKED_BY_PAYEE',
            'TRANSACTION_LIMIT_EXCEEDED',
            'TRANSACTION_RECEIVING_LIMIT_EXCEEDED',
            'TRANSACTION_REFUSED',
          ],
        },
      ],
      // The order is COMPLETED also if its capture is declined.
      outcome: {
        path: `${PAYPAL_CAPTURE}/status`,
        success: ['COMPLETED'],
        failure: ['DECLINED', 'FAILED'],
        pending: ['PENDING'],
      },
      follow: {
        id: `${PAYPAL_CAPTURE}/id`,
        url: '/v2/checkout/orders/{id}',
        overdueMs: DEBIT_OVERDUE_MS,
      },
      compensation: {
        path: '/v2/payments/captures/{capture}/refund',
        inputs: { capture: `${PAYPAL_CAPTURE}/id` },
        ...PAYPAL_REFUNDED,
        alreadyUndone: [{ status: 422, path: PAYPAL_ISSUE, values: ['CAPTURE_FULLY_REFUNDED'] }],
        undoneIf: {
          url: '/v2/payments/captures/{capture}',
          field: { path: '/status', success: ['DECLINED', 'FAILED'], ongoing: ['PENDING'] },
        },
      },
    },
    refund: {
      path: '/v2/payments/captures/{id}/refund',
      refusedBy: [
        400,
        404,
        422,
        {
          status: 422,
          path: PAYPAL_ISSUE,
          values: [
            'CANNOT_BE_ZERO_OR_NEGATIVE',
            'DECIMAL_PRECISION',
            'PARTIAL_REFUND_NOT_ALLOWED',
            'PENDING_CAPTURE',
            'REFUND_AMOUNT_TOO_LOW',
            'REFUND_CAPTURE_CURRENCY_MISMATCH',
          ],
        },
      ],
      ...PAYPAL_REFUNDED,
    },
  },
};

// ---------------------------------------------------------------------------------------- Square

const SQUARE_KEY = { idempotency_key: '{idempotency_key}' };
const SQUARE_CODE = '/errors/0/code';
/** Not CARD_TOKEN_USED, because the first attempt may have used it. */
const SQUARE_DECLINES = [
  'ACCOUNT_UNUSABLE',
  'ADDRESS_VERIFICATION_FAILURE',
  'ALLOWABLE_PIN_TRIES_EXCEEDED',
  'BAD_EXPIRATION',
  'BUYER_REFUSED_PAYMENT',
  'CARDHOLDER_INSUFFICIENT_PERMISSIONS',
  'CARD_DECLINED',
  'CARD_DECLINED_CALL_ISSUER',
  'CARD_DECLINED_VERIFICATION_REQUIRED',
  'CARD_EXPIRED',
  'CARD_NOT_SUPPORTED',
  'CVV_FAILURE',
  'EXPIRATION_FAILURE',
  'GENERIC_DECLINE',
  'GIFT_CARD_AVAILABLE_AMOUNT',
  'INSUFFICIENT_FUNDS',
  'INVALID_ACCOUNT',
  'INVALID_CARD',
  'INVALID_CARD_DATA',
  'INVALID_EXPIRATION',
  'INVALID_PIN',
  'INVALID_POSTAL_CODE',
  'PAN_FAILURE',
  'PAYMENT_LIMIT_EXCEEDED',
  'REFUND_DECLINED',
  'TRANSACTION_LIMIT',
  'UNSUPPORTED_CARD_BRAND',
  'VERIFY_AVS_FAILURE',
  'VERIFY_CVV_FAILURE',
  'VOICE_FAILURE',
];
/** The specification gives the codes without their statuses. */
const SQUARE_REFUSALS = [
  400,
  { status: 400, path: SQUARE_CODE, values: SQUARE_DECLINES },
  { status: 402, path: SQUARE_CODE, values: SQUARE_DECLINES },
] as const;
const SQUARE_REFUNDED = {
  outcome: {
    path: '/refund/status',
    success: ['COMPLETED'],
    failure: ['REJECTED', 'FAILED'],
    pending: ['PENDING'],
  },
  follow: { id: '/refund/id', url: '/v2/refunds/{payment}', overdueMs: REFUND_OVERDUE_MS },
} as const;

const square: ProviderRules = {
  url: 'https://connect.squareup.com',
  keyHeader: 'Idempotency-Key',
  keyLifetimeMs: 24 * HOUR_MS,
  encoding: 'json',
  headers: { 'Square-Version': '2025-08-20' },
  webhooks: SQUARE_WEBHOOKS,
  unlistedErrors: {
    path: SQUARE_CODE,
    except: ['IDEMPOTENCY_KEY_REUSED', 'RATE_LIMITED', 'TEMPORARY_ERROR'],
  },
  operations: {
    payment: {
      path: '/v2/payments',
      required: ['source_id', 'amount_money'],
      fixed: { ...SQUARE_KEY, autocomplete: true },
      refusedBy: SQUARE_REFUSALS,
      outcome: {
        path: '/payment/status',
        success: ['COMPLETED'],
        failure: ['FAILED', 'CANCELED'],
        pending: ['PENDING'],
      },
      follow: { id: '/payment/id', url: '/v2/payments/{payment}', overdueMs: DEBIT_OVERDUE_MS },
      compensation: {
        path: '/v2/refunds',
        fixed: SQUARE_KEY,
        // The total includes a tip.
        inputs: { payment_id: '/payment/id', amount_money: '/payment/total_money' },
        ...SQUARE_REFUNDED,
        undoneIf: {
          url: '/v2/payments/{payment_id}',
          field: { path: '/payment/status', success: ['FAILED', 'CANCELED'], ongoing: ['PENDING'] },
        },
      },
    },
    refund: {
      path: '/v2/refunds',
      required: ['payment_id', 'amount_money'],
      fixed: SQUARE_KEY,
      refusedBy: SQUARE_REFUSALS,
      ...SQUARE_REFUNDED,
    },
  },
};

export const PROVIDERS: Readonly<Record<ProviderName, ProviderRules>> = {
  stripe,
  adyen,
  paypal,
  square,
};

export type ProviderName = 'stripe' | 'adyen' | 'paypal' | 'square';
