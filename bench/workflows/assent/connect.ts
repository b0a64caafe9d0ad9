// A worker with a queue. Its own starts and signals take the lease directly.

import { createClient } from 'assent-client';
import type { Connect } from '../orders.ts';
import { order } from './order.ts';
import { startedOrder } from './started-order.ts';

export const connect: Connect = (endpoints) => {
  const worker = createClient({ endpoints }).worker({ queue: 'shop', workflows: [order] });
  return Promise.resolve(async (input) =>
    startedOrder(await worker.start(order, input, { gid: input.id })),
  );
};
