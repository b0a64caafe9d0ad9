// Serves the workflow over HTTP/2 with bidirectional streams, so that it is not replayed between steps.

import { once } from 'node:events';
import { createServer } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { createEndpointHandler } from '@restatedev/restate-sdk';
import * as clients from '@restatedev/restate-sdk-clients';
import type { Connect } from '../../orders.ts';
import { order } from './order.ts';

export const connect: Connect = async ([admin, ...ingresses]) => {
  const handler = createEndpointHandler({ services: [order] });
  const server = createServer({ maxSessionMemory: 1024 }, handler);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const registered = await fetch(`${admin}/deployments`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ uri: `http://127.0.0.1:${(server.address() as AddressInfo).port}` }),
  });
  if (!registered.ok) throw new Error(await registered.text());
  const nodes = ingresses.map((url) => clients.connect({ url }));
  let turn = 0;
  return async (input) => {
    turn += 1;
    const workflow = nodes[turn % nodes.length]!.workflowClient(order, input.id);
    await workflow.workflowSubmit(input);
    return {
      signal: (approval) => workflow.approve(approval),
      result: () =>
        workflow.workflowAttach().catch((error: unknown) => {
          if (/not approved|declined/.test(String(error))) return undefined;
          throw error;
        }),
    };
  };
};
