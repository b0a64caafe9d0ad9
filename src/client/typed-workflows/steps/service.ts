// The options `service` and `provider` of `flow.step`, which name what the step's code calls. Pure.

import { invalidOption } from '../../core/arguments.ts';
import { UsageError } from '../../core/errors.ts';
import type { Provider, StepOptions } from '../step-options.ts';

const ORIGIN_AND_PATH = /^https?:\/\/[^/?#@\s]+(?:\/[^?#\s]*)?$/;

/**
 * Rejects credentials, a query and a fragment: the URL is stored and displayed, so it must not hold
 * a secret. For the same reason, the error does not quote it.
 */
export function checkService(service: unknown): string | undefined {
  if (service === undefined) return undefined;
  if (typeof service === 'string' && ORIGIN_AND_PATH.test(service) && URL.canParse(service))
    return service;
  throw new UsageError(
    'service must be an HTTP URL without credentials, query or fragment, such as https://api.stripe.com',
  );
}

export function withProviderApplied(options: StepOptions<unknown>): StepOptions<unknown> {
  // `provider: undefined` is probably a missing import, and must not drop the provider's rules.
  if (!('provider' in options)) return options;
  const provider = options.provider as Partial<Provider> | null | undefined;
  if (typeof provider?.url !== 'string')
    throw invalidOption('provider', 'a preset such as stripe, or { url }', provider);
  // Nor must an option that is undefined.
  const { service = provider.url, idempotency = provider.idempotency ?? 'key' } = options;
  return { ...options, service, idempotency };
}
