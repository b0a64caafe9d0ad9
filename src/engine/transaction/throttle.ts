// Whether a typed workflow's branch row (a step or compensation that its worker runs) may start. If
// the target service has a rate or concurrency limit, each attempt needs a permit from the cluster
// (execution/typed-workflows/permits).

import type { BranchProgress } from './types.ts';

/**
 * Whether the row needs a permit and has none, so that it must not start even when it is due. `run`
 * is the id of the worker's execution that holds the permit.
 */
export function lacksPermit({ details }: BranchProgress): boolean {
  return details?.throttle !== undefined && details.throttle.run === undefined;
}

/** Whether the row is due, and waits only for a permit. */
export function awaitsPermit({ details, attemptCount }: BranchProgress): boolean {
  return details?.throttle?.sinceMs !== undefined && details.throttle.attemptCount === attemptCount;
}
