// Removes the fields that the cluster's version does not know from a checkpoint: the request in
// which a typed workflow's worker reports its results and next steps.

import {
  type Checkpoint,
  LONG_WORKFLOWS_VERSION,
  SKIPPED_WORK_VERSION,
} from '../../transaction/index.ts';

/**
 * Older versions ignore the receipt of a compensation. Those below 13 store no stack traces. Nor do
 * they store which service a code step (a step that runs a function in the worker) calls, so they
 * attribute its errors to the worker.
 */
export function checkpointAsOf(checkpoint: Checkpoint, clusterVersion = 0): Checkpoint {
  if (clusterVersion >= SKIPPED_WORK_VERSION) return checkpoint;
  const events = checkpoint.events.map((event) => {
    if (event.type === 'compensated') return { ...event, receipt: undefined };
    if (clusterVersion >= LONG_WORKFLOWS_VERSION) return event;
    if ('trace' in event) return { ...event, trace: undefined };
    return event.type === 'step' ? { ...event, service: undefined, isReadOnly: undefined } : event;
  });
  return { ...checkpoint, events };
}
