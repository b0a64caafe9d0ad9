// A program with a typed workflow: reserve, wait for an approval, charge, and sleep.

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { z } from 'zod';
import {
  type AssentClient,
  createClient,
  createWorkflow,
  FailureError,
} from '../../../../src/client/index.ts';
import { ANY_2XX } from '../../../support/outcomes.ts';
import type { Stage } from './stage.ts';

export async function startProgram(stage: Stage, name = 'order', idempotency?: 'key') {
  const [stock, payments] = await Promise.all([stage.service(), stage.service()]);
  const bug: { message?: string } = {};
  const order = createWorkflow({
    name,
    input: z.object({ item: z.string() }),
    signals: { approval: z.object({ approved: z.boolean() }) },
    progress: z.object({ stage: z.string(), item: z.string() }),
    retryInterval: '30m',
    async run(flow, { item }) {
      await flow.call('reserve', {
        url: `${stock.url}/reserve`,
        payload: { item },
        compensate: { url: `${stock.url}/release` },
      });
      if (bug.message !== undefined) throw new Error(bug.message);
      await flow.step('quote', () => Promise.resolve({ cents: 4_900, item }), {
        readOnly: true,
      });
      flow.setProgress({ stage: 'quoted', item });
      const approval = await flow.waitFor('approval', { timeout: '3d' });
      if (!approval?.approved) throw new FailureError('not approved');
      await flow.call('charge', {
        url: `${payments.url}/charge`,
        ...(idempotency && { idempotency, outcome: ANY_2XX }),
        compensate: { url: `${payments.url}/refund`, ...(idempotency && { outcome: ANY_2XX }) },
        retry: { initialInterval: '30m', maxInterval: '30m' },
      });
      await flow.sleep('cool-off', '2h');
    },
  });
  const { url, worker, close } = await startWorker(stage, [order]);
  return {
    url,
    stock,
    payments,
    /** With a message, the function throws it. */
    bug,
    start: (gid: string, item = 'lamp', labels: Record<string, string> = {}) =>
      worker.start(order, { item }, { gid, labels }),
    close,
  };
}

export async function startWorker(
  stage: Stage,
  workflows: Parameters<AssentClient['worker']>[0]['workflows'],
) {
  const server = createServer((request, response) => {
    void worker
      .serveCallback(request.url)
      .then(({ status, headers, body }) => response.writeHead(status, headers).end(body));
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const client = createClient({ endpoints: stage.cluster.nodes.map((node) => node.url) });
  const worker = client.worker({
    callback: `${url}/assent`,
    workflows,
    verifyCallback: false,
    onError: () => undefined,
  });
  const close = async (): Promise<void> => {
    await worker.close();
    client.close();
    server.close().closeAllConnections();
  };
  return { url, worker, close };
}
