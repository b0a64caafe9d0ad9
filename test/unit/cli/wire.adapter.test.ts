import { createServer } from 'node:http';
import { expect, it } from 'vitest';
import { Cluster } from '../../../src/cli/cluster.ts';
import { served } from '../../support/guarded-callers.ts';

it('reuses a connection only if asked to, and repeats a read that met a closed one', async () => {
  let requestCount = 0;
  const { url, connections } = await served(
    createServer((_request, response) => {
      requestCount += 1;
      if (requestCount === 4) response.destroy();
      else response.end('{}');
    }),
  );
  const cluster = new Cluster([url], {
    credentials: { token: undefined, tls: { ca: undefined, cert: undefined, key: undefined } },
    timeoutMs: 30_000,
    signal: new AbortController().signal,
  });
  const counts = [];
  for (const keepsAlive of [true, true, false, true]) {
    await cluster.call('GET /v1/migration', {}, { keepAlive: keepsAlive });
    counts.push(connections.length);
  }
  expect([counts, requestCount]).toEqual([[1, 1, 2, 3], 5]);
});
