// When a run may start an open row (docs/workflow-protocol.md). The response is read after the request
// was executed, and by then another command may have made the row's retry time pass.

import {
  awaitsPermit,
  type BranchProgress,
  lacksPermit,
} from '../../../engine/transaction/index.ts';

/** The wait for a step that an operator has resolved. The run's next checkpoint ends the step. */
const RESOLVED_MS = 1_000;

/**
 * How long the worker must wait, and whether the step is queued for a permit (permits/admission.ts
 * PA1, durable/resolutions.ts RS2).
 */
export function turnView(
  progress: BranchProgress | undefined,
  retryInMs: number,
): { readonly waitMs: number; readonly queued?: true | undefined } {
  if (progress?.details?.resolution !== undefined) return { waitMs: RESOLVED_MS };
  if (progress === undefined || !lacksPermit(progress)) return { waitMs: retryInMs };
  return { waitMs: Math.max(1, retryInMs), queued: awaitsPermit(progress) || undefined };
}
