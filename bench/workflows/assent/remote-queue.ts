// A client without a worker starts and signals, so every run begins with a poll's response.

import { createClient } from 'assent-client';
import type { Connect } from '../orders.ts';
import { order } from './order.ts';
import { startedOrder } from './started-order.ts';

export const connect: Connect = (endpoints) => {
  const queue = 'shop';
  createClient({ endpoints }).worker({ queue, workflows: [order] });
  const client = createClient({ endpoints });
  return Promise.resolve(async (input) =>
    startedOrder(await client.startWorkflow(order, input, { gid: input.id, queue })),
  );
};
