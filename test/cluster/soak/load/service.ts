// An HTTPS server that serves only signed calls, for the bank and the worker.

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { RequestListener } from 'node:http';
import { createServer, type Server } from 'node:https';
import { join } from 'node:path';
import { createRouter, type Routes } from '../../../../src/client/index.ts';

export interface ServiceOptions {
  readonly url: string;
  /** The folder of `assent init`. */
  readonly folder: string;
  readonly caller: string;
  readonly routes: Routes;
  /** Serves the requests that have no route. */
  readonly fallback: RequestListener;
}

export async function startService(options: ServiceOptions): Promise<Server> {
  const { url, folder, caller, routes, fallback } = options;
  const [serve] = createRouter(routes, {
    signature: {
      audience: url,
      callers: [caller],
      keys: { file: join(folder, 'service-keys.json') },
      workerKeys: { [caller]: { file: join(folder, 'worker-public-keys.json') } },
    },
  }).express;
  const read = (name: string): Buffer => readFileSync(join(folder, name));
  const tls = { cert: read('service.pem'), key: read('service-key.pem') };
  const server = createServer(tls, (request, response) =>
    serve(request, response, () => fallback(request, response)),
  );
  const { hostname, port } = new URL(url);
  await once(server.listen(Number(port), hostname), 'listening');
  return server;
}
