// Validates the `service` option of `flow.step`: the URL of the service that the step's code calls.
// Pure.

import { UsageError } from '../../core/errors.ts';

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
