// What one recorded attempt proves. Missing evidence never counts as "nothing happened".

import type { Attempt } from './types.ts';

/**
 * The service rejected the request without running it. 408 and 499 only mean a timeout, and 409
 * and 425 can mean that it is running.
 */
const REJECTED =
  /^(?:http_4(?!08|09|25|99)\d\d|grpc_(?:invalid_argument|unimplemented|unauthenticated|permission_denied))$/;

/** Whether this attempt may have changed something. It says nothing of the row's other attempts. */
export function mayHaveTakenEffect({ outcome, error }: Attempt): boolean {
  if (outcome !== 'unknown') return outcome !== 'failure';
  // The text of an older record describes only the last hop, so it cannot rule out a redirect.
  if (error === undefined || error.delivery === 'indirect') return true;
  return error.delivery === 'sent' && !REJECTED.test(error.kind);
}
