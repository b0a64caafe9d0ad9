// A body that is too large goes on arriving after it was refused.

import { once } from 'node:events';
import { connect } from 'node:net';
import { afterEach, describe, expect, it } from 'vitest';
import { saga, testApi } from '../fakes.ts';

const MIB = 1024 * 1024;
const HEAD = 'POST /api/dtmsvr/submit HTTP/1.1\r\nHost: localhost\r\n';
const ENDLESS = `${HEAD}Content-Length: 1000000000000\r\n\r\n`;
const ends: (() => unknown)[] = [];

afterEach(async () => {
  for (const end of ends.splice(0)) await end();
});

/** A client that reads only when it is told to, and never closes by itself. */
async function connected(flags: Readonly<Record<string, string>> = {}) {
  const limits = { 'api.transactionBytesMax': '1MiB', 'api.bodyBytesMax': '1MiB' };
  const { api, metrics, coordinator } = testApi({ flags: { ...limits, ...flags } });
  const { port } = await api.listen({ host: '127.0.0.1', port: 0 });
  const socket = connect({ port, host: '127.0.0.1', allowHalfOpen: true }).pause();
  socket.on('error', () => undefined);
  ends.push(
    () => socket.destroy(),
    () => api.close(),
  );
  const isTaken = (bytes: string | Buffer) =>
    new Promise<boolean>((resolve) => socket.write(bytes, (error) => resolve(!error)));
  const answer = async () => String((await once(socket.resume(), 'data'))[0]);
  const closedByNode = () =>
    expect.poll(() => metrics.text()).toContain('assent_api_connections 0\n');
  return { socket, metrics, coordinator, isTaken, answer, closedByNode };
}

describe('the rest of a body that is too large', () => {
  const length = `Content-Length: ${16 * MIB}\r\n\r\n`;

  it.each([
    ['with a length', HEAD + length, ''],
    ['on a route that Fastify finds', HEAD.replace('submit', 'submit?a=1') + length, ''],
    ['in chunks', `${HEAD}Transfer-Encoding: chunked\r\n\r\n1000000\r\n`, '\r\n0\r\n\r\n'],
  ])('is taken, so that who reads only afterwards gets 413: %s', async (_how, head, tail) => {
    const { socket, coordinator, isTaken, answer, closedByNode } = await connected();
    const next = JSON.stringify(saga());
    socket.write(head);
    expect(await isTaken(Buffer.alloc(16 * MIB - 1))).toBe(true);
    socket.write(`x${tail}${HEAD}Content-Length: ${Buffer.byteLength(next)}\r\n\r\n${next}`);
    expect(await answer()).toMatch(/^HTTP\/1\.1 413 /);
    await closedByNode();
    expect(coordinator.requests).toEqual([]);
  });

  it('is taken only up to a bound in bytes', async () => {
    const { socket, isTaken } = await connected();
    socket.write(ENDLESS);
    const piece = Buffer.alloc(MIB);
    let count = 0;
    while (count < 100 && (await isTaken(piece))) count += 1;
    expect(count).toBeLessThan(100);
  });

  it('is waited for only up to a bound in time', async () => {
    const { socket, answer, closedByNode } = await connected({
      'api.sendTimeoutMs': '100',
      'api.receiveTimeoutMs': '600000',
    });
    socket.write(ENDLESS);
    expect(await answer()).toMatch(/^HTTP\/1\.1 413 /);
    await closedByNode();
  });

  it('may be left out, which does not count as a second mistake', async () => {
    const { socket, metrics, answer, closedByNode } = await connected();
    socket.write(ENDLESS);
    await answer();
    socket.end();
    await closedByNode();
    expect(await metrics.text()).not.toContain('MALFORMED_HTTP');
  });
});
