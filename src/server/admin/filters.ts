// Checks the filter of a list, a count or a job.

import type { TransactionFilter } from '../../engine/descriptions/index.ts';
import { ApiError, type Call } from './call.ts';
import { withTargetName } from './targets.ts';

/** Returns the filter with the full name of its target. @throws ApiError */
export function checkedFilter<F extends TransactionFilter>(filter: F, call: Call): Promise<F> {
  // Repeated searches would reveal a reason, which can quote a service's response.
  if (filter.failureText !== undefined && !call.may('payload:read'))
    throw new ApiError('FORBIDDEN', 'a search in reasons needs the permission payload:read');
  return withTargetName(filter, call);
}
