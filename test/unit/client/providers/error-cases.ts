// The errors of each preset's operations, by what they prove. The codes and statuses are those of the
// providers' OpenAPI files and SDKs that docs/reference/payments.md names.

export type Response = readonly [status: number, body: object];

export interface ErrorCases {
  readonly options: object;
  readonly success: object;
  /** That response only accepts the request, and Adyen's webhook reports the success. */
  readonly isPending?: true;
  /** Nothing was paid, also if an earlier response was lost. */
  readonly declines: readonly Response[];
  /** Nothing was paid by a first attempt, but the repeat of a success may get these too. */
  readonly firstOnly: readonly Response[];
  /** The money may have moved, or may still move. */
  readonly inDoubt: readonly Response[];
}

const stripe = (status: number, code?: string, intent?: string): Response => [
  status,
  { error: { code, type: 'invalid_request_error', payment_intent: intent && { status: intent } } },
];
const STRIPE_IN_DOUBT: readonly Response[] = [
  [400, { error: { type: 'idempotency_error' } }],
  [500, { error: { type: 'api_error' } }],
  stripe(409, 'idempotency_key_in_use'),
  stripe(429, 'lock_timeout'),
  stripe(429, 'rate_limit'),
  stripe(400, 'rate_limit'),
  stripe(401),
];
const INTENT_DECLINES: readonly Response[] = [
  ...['card_declined', 'expired_card', 'authentication_required'].map((code) => stripe(402, code)),
  ...['amount_too_small', 'parameter_missing', 'resource_missing'].map((code) => stripe(400, code)),
  stripe(400, 'payment_intent_unexpected_state'),
  stripe(400, 'payment_intent_unexpected_state', 'requires_payment_method'),
  stripe(400, 'payment_method_not_available', 'requires_payment_method'),
  [200, { status: 'requires_payment_method' }],
];
const intent = (status: string): ErrorCases => ({
  options: { payload: { amount: 900, currency: 'eur', customer: 'cus_1' } },
  success: { id: 'pi_1', status },
  declines: INTENT_DECLINES,
  firstOnly: [stripe(400), stripe(400, 'payment_method_not_available')],
  inDoubt: [
    ...STRIPE_IN_DOUBT,
    [200, { status: 'processing' }],
    [200, { status: 'requires_action' }],
  ],
});

const adyen = (status: number, errorCode: string): Response => [status, { status, errorCode }];
const ADYEN = {
  declines: [
    adyen(500, '905'),
    adyen(500, '905_1'),
    adyen(500, '905_3'),
    adyen(500, '907'),
    adyen(422, '905_2'),
    adyen(422, '14_030'),
    adyen(422, '137'),
  ],
  firstOnly: [adyen(400, '702'), adyen(403, '901')],
  inDoubt: [
    ...[adyen(401, '000'), adyen(500, '000'), adyen(500, '903'), adyen(503, '703')],
    ...[adyen(409, '704'), adyen(422, '704'), adyen(429, '705'), adyen(502, '905')],
  ],
};
const ADYEN_FIELDS = { amount: { value: 900, currency: 'EUR' }, merchantAccount: 'Shop' };
const ADYEN_MODIFICATION: ErrorCases = {
  ...ADYEN,
  options: { id: 'PSP1', payload: ADYEN_FIELDS },
  success: { status: 'received' },
  isPending: true,
};
const resultCodes = (...codes: string[]): Response[] =>
  codes.map((resultCode) => [200, { resultCode }]);

const paypal = (status: number, ...issues: string[]): Response[] =>
  issues.map((issue) => [status, { details: [{ issue }] }]);
const PAYPAL_IN_DOUBT: readonly Response[] = [
  ...paypal(401, 'INVALID_ACCOUNT_STATUS'),
  ...paypal(409, 'PREVIOUS_REQUEST_IN_PROGRESS'),
  ...paypal(422, 'DUPLICATE_INVOICE_ID'),
  [500, { name: 'INTERNAL_SERVER_ERROR' }],
];
const PAYPAL_FIRST_ONLY = [
  ...paypal(400, 'INVALID_PARAMETER_SYNTAX'),
  ...paypal(403, 'PERMISSION_DENIED'),
  ...paypal(404, 'INVALID_RESOURCE_ID'),
];
const order = (status: string): object => ({
  status: 'COMPLETED',
  purchase_units: [{ payments: { captures: [{ id: 'C1', status }] } }],
});

const square = (status: number, ...codes: string[]): Response[] =>
  codes.map((code) => [status, { errors: [{ code }] }]);
const SQUARE_IN_DOUBT = [
  ...square(400, 'IDEMPOTENCY_KEY_REUSED', 'TEMPORARY_ERROR'),
  ...square(401, 'ACCESS_TOKEN_EXPIRED'),
  ...square(429, 'RATE_LIMITED'),
  ...square(500, 'INTERNAL_SERVER_ERROR'),
  ...square(504, 'GATEWAY_TIMEOUT'),
];
const money = { amount: 900, currency: 'EUR' };

export const ERROR_CASES: Readonly<Record<string, ErrorCases>> = {
  'stripe.paymentIntent': intent('succeeded'),
  'stripe.authorize': intent('requires_capture'),
  'stripe.capture': {
    options: { id: 'pi_1' },
    success: { id: 'pi_1', status: 'succeeded' },
    declines: [
      stripe(402, 'card_declined'),
      stripe(400, 'charge_expired_for_capture'),
      stripe(400, 'payment_intent_unexpected_state', 'canceled'),
      stripe(404, 'resource_missing'),
    ],
    firstOnly: [stripe(400, 'capture_unauthorized_payment')],
    inDoubt: [
      ...STRIPE_IN_DOUBT,
      stripe(400),
      stripe(400, 'charge_already_captured'),
      stripe(400, 'intent_invalid_state', 'succeeded'),
      stripe(400, 'payment_intent_unexpected_state'),
      stripe(400, 'payment_intent_unexpected_state', 'succeeded'),
      stripe(400, 'payment_intent_unexpected_state', 'processing'),
    ],
  },
  'stripe.refund': {
    options: { payload: { payment_intent: 'pi_1' } },
    success: { status: 'succeeded' },
    declines: [
      ...['charge_already_refunded', 'charge_disputed'].map((code) => stripe(400, code)),
      [200, { status: 'failed' }],
    ],
    firstOnly: [stripe(400)],
    inDoubt: [...STRIPE_IN_DOUBT, [200, { status: 'requires_action' }]],
  },
  'stripe.transfer': {
    options: { payload: { amount: 900, currency: 'eur', destination: 'acct_1' } },
    success: { id: 'tr_1', object: 'transfer' },
    declines: ['balance_insufficient', 'transfers_not_allowed'].map((code) => stripe(400, code)),
    firstOnly: [stripe(400), stripe(403, 'account_invalid')],
    inDoubt: STRIPE_IN_DOUBT,
  },
  'adyen.payment': {
    options: { payload: { ...ADYEN_FIELDS, paymentMethod: {}, reference: 'r', returnUrl: 'u' } },
    success: { pspReference: 'PSP1', resultCode: 'Authorised' },
    declines: [...ADYEN.declines, ...resultCodes('Refused', 'Error', 'Cancelled')],
    firstOnly: ADYEN.firstOnly,
    inDoubt: [
      ...ADYEN.inDoubt,
      ...resultCodes('Pending', 'Received', 'PartiallyAuthorised', 'PresentToShopper'),
    ],
  },
  'adyen.capture': ADYEN_MODIFICATION,
  'adyen.refund': ADYEN_MODIFICATION,
  'paypal.captureOrder': {
    options: { id: 'O1' },
    success: order('COMPLETED'),
    declines: [
      ...paypal(422, 'INSTRUMENT_DECLINED', 'TRANSACTION_REFUSED', 'PAYER_CANNOT_PAY'),
      ...paypal(422, 'CARD_BRAND_NOT_SUPPORTED', 'ORDER_NOT_APPROVED', 'PAYER_ACTION_REQUIRED'),
      ...paypal(422, 'INVALID_IBAN', 'INVALID_SECURITY_CODE_LENGTH', 'IBAN_COUNTRY_NOT_SUPPORTED'),
      [201, order('DECLINED')],
    ],
    firstOnly: [...PAYPAL_FIRST_ONLY, ...paypal(422, 'TOKEN_ID_NOT_FOUND')],
    inDoubt: [
      ...PAYPAL_IN_DOUBT,
      ...paypal(422, 'ORDER_ALREADY_CAPTURED', 'ORDER_COMPLETION_IN_PROGRESS'),
      [201, order('PENDING')],
    ],
  },
  'paypal.refund': {
    options: { id: 'C1' },
    success: { status: 'COMPLETED' },
    declines: [...paypal(422, 'PENDING_CAPTURE', 'DECIMAL_PRECISION'), [201, { status: 'FAILED' }]],
    firstOnly: [
      ...PAYPAL_FIRST_ONLY,
      ...paypal(422, 'CAPTURE_FULLY_REFUNDED', 'REFUND_AMOUNT_EXCEEDED'),
      ...paypal(422, 'MAX_NUMBER_OF_REFUNDS_EXCEEDED', 'REFUND_FAILED_INSUFFICIENT_FUNDS'),
    ],
    inDoubt: PAYPAL_IN_DOUBT,
  },
  'square.payment': {
    options: { payload: { source_id: 'card', amount_money: money } },
    success: { payment: { id: 'P1', status: 'COMPLETED', total_money: money } },
    declines: [
      ...square(402, 'GENERIC_DECLINE', 'INSUFFICIENT_FUNDS', 'CVV_FAILURE', 'ACCOUNT_UNUSABLE'),
      ...square(402, 'BUYER_REFUSED_PAYMENT', 'VERIFY_CVV_FAILURE', 'VERIFY_AVS_FAILURE'),
      ...square(400, 'CARD_EXPIRED', 'INVALID_CARD', 'UNSUPPORTED_CARD_BRAND'),
      [200, { payment: { status: 'FAILED' } }],
    ],
    firstOnly: square(400, 'CARD_TOKEN_USED', 'CARD_TOKEN_EXPIRED', 'SOURCE_USED'),
    inDoubt: [...SQUARE_IN_DOUBT, [200, { payment: { status: 'PENDING' } }]],
  },
  'square.refund': {
    options: { payload: { payment_id: 'P1', amount_money: money } },
    success: { refund: { status: 'COMPLETED' } },
    declines: [...square(402, 'REFUND_DECLINED'), [200, { refund: { status: 'REJECTED' } }]],
    firstOnly: square(
      400,
      'REFUND_ALREADY_PENDING',
      'REFUND_AMOUNT_INVALID',
      'PAYMENT_NOT_REFUNDABLE',
    ),
    inDoubt: SQUARE_IN_DOUBT,
  },
};
