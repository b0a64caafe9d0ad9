// A worker, and the server for its callback.

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { DtmClient, WorkflowFailedError } from 'assent-client';
import type { Connect } from '../orders.ts';
import { order } from './order.ts';

export const connect: Connect = async (endpoints) => {
  const server = createServer((request, response) => {
    void worker
      .serveCallback(request.url ?? '')
      .then(({ status, headers, body }) => response.writeHead(status, headers).end(body));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const callback = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  const worker = new DtmClient({ endpoints }).worker({ callback, workflows: [order] });
  await worker.verify();
  return async (input) => {
    const handle = await worker.start(order, input, { gid: input.id });
    return {
      signal: (approval) => handle.signal('approval', approval),
      result: () =>
        handle.result().catch((error: unknown) => {
          if (error instanceof WorkflowFailedError) return undefined;
          throw error;
        }),
    };
  };
};
