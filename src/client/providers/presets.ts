// The presets for payment providers (docs/payments.md).

import { checkStringMap } from '../core/arguments.ts';
import { UsageError } from '../core/errors.ts';
import { PROVIDERS, type ProviderName } from './data.ts';
import type { ProviderRules } from './rules.ts';
import { type Endpoint, mergedHeaders, sagaStepOf, workflowStepOf } from './steps.ts';
import type { Operation, Preset } from './types.ts';

/** The fields of a response that the presets rely on. A step's own `result` can name more. */
interface Resource {
  readonly id: string;
  readonly status: string;
}

interface AdyenModification {
  readonly pspReference: string;
  readonly status: string;
}

interface PayPalOrder extends Resource {
  readonly purchase_units: readonly [PayPalUnit, ...PayPalUnit[]];
}

interface PayPalUnit {
  readonly payments: { readonly captures: readonly [Resource] };
}

export interface StripeOperations {
  /** Creates, confirms and captures a PaymentIntent. A rollback refunds it. */
  readonly paymentIntent: Operation<Resource, 'payload', 'undoable'>;
  /** Creates and confirms a PaymentIntent with manual capture. A rollback cancels it. */
  readonly authorize: Operation<Resource, 'payload', 'undoable'>;
  /** Captures the PaymentIntent `id`. A rollback refunds it. */
  readonly capture: Operation<Resource, 'id', 'undoable'>;
  readonly refund: Operation<Resource, 'payload', 'pivot'>;
  /** Transfers money to a connected account. A rollback reverses it. */
  readonly transfer: Operation<Pick<Resource, 'id'>, 'payload', 'undoable'>;
}

export interface AdyenOperations {
  /** A rollback reverses it, whether it has been captured or not. */
  readonly payment: Operation<
    Readonly<Record<'pspReference' | 'resultCode', string>>,
    'payload',
    'undoable'
  >;
  /** `id` is the payment's pspReference. */
  readonly capture: Operation<AdyenModification, 'id' | 'payload', 'pivot'>;
  /** `id` is the payment's pspReference. */
  readonly refund: Operation<AdyenModification, 'id' | 'payload', 'pivot'>;
}

export interface PayPalOperations {
  /** Captures the approved order `id`. A rollback refunds each of its purchase units. */
  readonly captureOrder: Operation<PayPalOrder, 'id', 'undoable'>;
  /** Refunds the capture `id`: fully, unless the payload has an `amount`. */
  readonly refund: Operation<Resource, 'id', 'pivot'>;
}

export interface SquareOperations {
  /** Creates and completes a payment. A rollback refunds it. */
  readonly payment: Operation<{ readonly payment: Resource }, 'payload', 'undoable'>;
  readonly refund: Operation<{ readonly refund: Resource }, 'payload', 'pivot'>;
}

const BASE_URL = /^https?:\/\/[^/?#@{}\s]+(?:\/[^?#{}\s]*)?$/;

function presetOf(
  providerName: ProviderName,
  provider: ProviderRules = PROVIDERS[providerName],
  headers: Endpoint['headers'] = {},
): unknown {
  const operations = (stepOf: (endpoint: Endpoint, options: object) => unknown): object =>
    Object.fromEntries(
      Object.entries(provider.operations).map(([name, rules]) => [
        name,
        (options: object) =>
          stepOf({ name: `${providerName}.${name}`, provider, rules, headers }, options),
      ]),
    );
  return Object.freeze({
    ...operations(workflowStepOf),
    saga: operations(sagaStepOf),
    url: provider.url,
    webhooks: provider.webhooks,
    idempotency: { lifetime: provider.keyLifetimeMs },
    at(url: unknown, more?: Readonly<Record<string, string>>): unknown {
      if (typeof url !== 'string' || !BASE_URL.test(url) || !URL.canParse(url))
        throw new UsageError(
          `the URL of ${providerName} must be like ${provider.url}, without credentials or a query`,
        );
      checkStringMap(more, 'headers');
      const all = mergedHeaders(headers, more);
      return presetOf(providerName, { ...provider, url: url.replace(/\/$/, '') }, all);
    },
  });
}

/**
 * The steps for Stripe. Each step has its idempotency key, the responses that mean "declined", and
 * its compensation. Give the API key to the client's `targets` and to the nodes.
 *
 * @example
 * ```ts
 * const payload = { amount: 1200, currency: 'eur', payment_method: 'pm_card_visa' };
 * const { id } = await flow.call('charge', stripe.paymentIntent({ payload }));
 * ```
 */
export const stripe = presetOf('stripe') as Preset<StripeOperations>;
/** It calls Adyen's test platform, because every live account has a URL of its own. Give that to `at`. */
export const adyen = presetOf('adyen') as Preset<AdyenOperations>;
export const paypal = presetOf('paypal') as Preset<PayPalOperations>;
export const square = presetOf('square') as Preset<SquareOperations>;
