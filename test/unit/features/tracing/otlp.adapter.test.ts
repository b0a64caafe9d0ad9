// What the exporter makes of a collector's answers.

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { exporterWith } from './collectors.ts';

it('reads Retry-After and a partial success, on one connection until that breaks', async () => {
  let [requestCount, connectionCount] = [0, 0];
  const server = createServer((request, response) => {
    requestCount += 1;
    request.resume();
    if (requestCount === 1) response.writeHead(429, { 'retry-after': '30' }).end();
    else if (requestCount === 3) response.destroy();
    else response.end('{"partialSuccess":{"rejectedSpans":"1","errorMessage":"too old"}}');
  }).on('connection', () => (connectionCount += 1));
  onTestFinished(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const send = exporterWith({
    'tracing.endpoint': `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    'tracing.protocol': 'http/json',
  });
  expect(await send()).toEqual({ kind: 'unavailable', reason: 'status 429', retryAfterMs: 30_000 });
  expect(await send()).toEqual({ kind: 'accepted', rejectedCount: 1, errorMessage: 'too old' });
  expect([(await send()).kind, connectionCount]).toEqual(['unavailable', 1]);
  expect([(await send()).kind, connectionCount]).toEqual(['accepted', 2]);
});
