// Adapts a workflow's handle to the driver.

import { WorkflowFailedError } from 'assent-client';
import type { Approval, Payment, StartedOrder } from '../orders.ts';

interface Handle {
  signal(name: 'approval', approval: Approval): Promise<unknown>;
  result(): Promise<Payment>;
}

export function startedOrder(handle: Handle): StartedOrder {
  return {
    signal: (approval) => handle.signal('approval', approval),
    result: () =>
      handle.result().catch((error: unknown) => {
        if (error instanceof WorkflowFailedError) return undefined;
        throw error;
      }),
  };
}
