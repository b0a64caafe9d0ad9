// A client without a worker starts and signals, so every run begins with a callback.

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { createClient } from 'assent-client';
import type { Connect } from '../orders.ts';
import { order } from './order.ts';
import { startedOrder } from './started-order.ts';

export const connect: Connect = async (endpoints) => {
  const server = createServer((request, response) => {
    void worker
      .serveCallback(request.url ?? '')
      .then(({ status, headers, body }) => response.writeHead(status, headers).end(body));
  });
  await once(server.listen({ port: 0, host: '127.0.0.1', backlog: 4096 }), 'listening');
  const callback = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  const worker = createClient({ endpoints }).worker({ callback, workflows: [order] });
  await worker.verify();
  const client = createClient({ endpoints });
  return async (input) =>
    startedOrder(await client.startWorkflow(order, input, { gid: input.id, callback }));
};
