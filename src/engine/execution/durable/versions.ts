// What a checkpoint loses below cluster version 13.

import { type Checkpoint, LONG_WORKFLOWS_VERSION } from '../../transaction/index.ts';

/** There it has no stack traces, and code is blamed on its program. */
export function checkpointAsOf(checkpoint: Checkpoint, clusterVersion = 0): Checkpoint {
  if (clusterVersion >= LONG_WORKFLOWS_VERSION) return checkpoint;
  const events = checkpoint.events.map((event) => {
    if ('trace' in event) return { ...event, trace: undefined };
    return 'service' in event ? { ...event, service: undefined } : event;
  });
  return { ...checkpoint, events };
}
