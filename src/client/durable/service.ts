// The `service` option of `flow.step`. Pure.

import { UsageError } from '../errors.ts';

const ORIGIN_AND_PATH = /^https?:\/\/[^/?#@\s]+(?:\/[^?#\s]*)?$/;

/**
 * The URL is stored and shown, so it must not hold a secret. The error does not quote it either.
 */
export function checkService(service: unknown): string | undefined {
  if (service === undefined) return undefined;
  if (typeof service === 'string' && ORIGIN_AND_PATH.test(service) && URL.canParse(service))
    return service;
  throw new UsageError(
    'service must be an HTTP URL without credentials, query or fragment, such as https://api.stripe.com',
  );
}
