// Removes the fields that cluster versions below 13 do not store from a checkpoint: the request in
// which a typed workflow's worker reports its results and next steps.

import { type Checkpoint, LONG_WORKFLOWS_VERSION } from '../../transaction/index.ts';

/**
 * Older versions store no stack traces. Nor do they store which service a code step (a step that
 * runs a function in the worker) calls, so they attribute its errors to the worker.
 */
export function checkpointAsOf(checkpoint: Checkpoint, clusterVersion = 0): Checkpoint {
  if (clusterVersion >= LONG_WORKFLOWS_VERSION) return checkpoint;
  const events = checkpoint.events.map((event) => {
    if ('trace' in event) return { ...event, trace: undefined };
    return event.type === 'step' ? { ...event, service: undefined, isReadOnly: undefined } : event;
  });
  return { ...checkpoint, events };
}
