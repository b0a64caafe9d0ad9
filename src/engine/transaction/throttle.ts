// Where a row that a program runs stands with the limits of its target (execution/permits).

import type { BranchProgress } from './types.ts';

/** Whether it must not start, whatever its retry time. */
export function lacksPermit({ details }: BranchProgress): boolean {
  return details?.throttle !== undefined && details.throttle.run === undefined;
}

/** Whether it is due, and only its target holds it back. */
export function awaitsPermit({ details, attemptCount }: BranchProgress): boolean {
  return details?.throttle?.sinceMs !== undefined && details.throttle.attemptCount === attemptCount;
}
