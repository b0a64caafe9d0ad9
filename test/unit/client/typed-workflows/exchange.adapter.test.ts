// The framings that the cluster accepts from a service, read from a real socket.

import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { gzipSync } from 'node:zlib';
import { expect, it, onTestFinished } from 'vitest';
import { sendOverNetwork } from '../../../../src/client/coordinator/http-request.ts';
import { exchange } from '../../../../src/client/typed-workflows/worker/exchange.ts';

const OK = 'HTTP/1.1 200 OK\r\nConnection: close\r\n';
const LIMITED =
  'HTTP/1.1 429 Slow\r\nConnection: close\r\nRetry-After: 8\r\nContent-Length: 0\r\n\r\n';
const GZIP = gzipSync('paid').toString('latin1');
const HUGE = 17 * 2 ** 20;

it.each<[string, string, object]>([
  [
    'bare line feeds',
    'HTTP/1.1 200 OK\nConnection: close\nContent-Length: 4\n\npaid',
    { text: 'paid' },
  ],
  ['a folded header', `${OK}X-Note: a\r\n b\r\nContent-Length: 4\r\n\r\npaid`, { text: 'paid' }],
  ['a long head', `${OK}X-Note: ${'x'.repeat(100_000)}\r\n\r\npaid`, { text: 'paid' }],
  [
    'a length and chunks',
    `${OK}Content-Length: 4\r\nTransfer-Encoding: chunked\r\n\r\n4\r\npaid\r\n0\r\n\r\n`,
    { text: 'paid' },
  ],
  ['a content coding', `${OK}Content-Encoding: gzip\r\n\r\n${GZIP}`, { text: 'paid' }],
  [
    'a transfer coding',
    `${OK}Transfer-Encoding: gzip, chunked\r\n\r\n${GZIP.length.toString(16)}\r\n${GZIP}\r\n0\r\n\r\n`,
    { text: 'paid' },
  ],
  ['Retry-After', LIMITED, { status: 429, retryAfter: '8' }],
  [
    'a body beyond the bound',
    `HTTP/1.1 409 No\r\n\r\n${'x'.repeat(HUGE)}`,
    { status: 409, text: undefined },
  ],
  [
    'a body that unpacks beyond it',
    `${OK}Content-Encoding: gzip\r\n\r\n${gzipSync(Buffer.alloc(HUGE)).toString('latin1')}`,
    { text: undefined },
  ],
])('a step reads %s', async (_, response, expected) => {
  const server = createServer((socket) => {
    socket.on('error', () => undefined).once('data', () => socket.end(response, 'latin1'));
  });
  onTestFinished(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  const call = { url, gid: 'g', transactionType: 'workflow', branchId: 'a', op: 'action' };
  expect(await exchange(sendOverNetwork, call)).toMatchObject(expected);
});
