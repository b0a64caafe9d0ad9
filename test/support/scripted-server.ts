// A server that answers with the bytes that a test gives it.

import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { onTestFinished } from 'vitest';

export const OK = 'HTTP/1.1 200 OK\r\n';
export const crumbs = (count: number) =>
  `${OK}transfer-encoding: chunked\r\n\r\n${'1\r\nx\r\n'.repeat(count)}0\r\n\r\n`;

/** Each connection gets the next answer. */
export async function answering(...answers: string[]): Promise<URL> {
  const server = createServer((socket) => {
    socket.on('error', () => undefined).once('data', () => socket.end(answers.shift() ?? ''));
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  return new URL(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
}
