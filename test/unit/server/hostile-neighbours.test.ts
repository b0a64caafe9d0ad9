// What a node asks in its own name can be answered with anything. That must cost it little time and memory.

import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { Bucket } from '../../../src/features/archive/s3.ts';
import { guardedConnections, guardedRequest } from '../../../src/server/egress/guarded-http.ts';
import { configWith, testEgress } from './fakes.ts';

const OK = 'HTTP/1.1 200 OK\r\n';
const crumbs = (count: number) =>
  `${OK}transfer-encoding: chunked\r\n\r\n${'1\r\nx\r\n'.repeat(count)}0\r\n\r\n`;
const listOf = (items: string) => `${OK}\r\n<ListBucketResult>${items}</ListBucketResult>`;

/** Each connection gets the next answer. */
async function answering(...answers: string[]): Promise<URL> {
  const server = createServer((socket) => {
    socket.on('error', () => undefined).once('data', () => socket.end(answers.shift() ?? ''));
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  return new URL(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
}

async function listed(...answers: string[]) {
  const { origin } = await answering(...answers);
  const { s3 } = configWith({
    's3.endpoint': origin,
    's3.accessKeyId': 'id',
    's3.secretAccessKey': 'key',
  });
  return new Bucket('s3://bucket/', s3, testEgress(), new AbortController().signal).list();
}

it('a guarded connection hands a flood of headers to the parser in small pieces', async () => {
  const url = await answering(OK + 'a:b\r\n'.repeat(2_000));
  const { connect } = guardedConnections(testEgress(), url, 30_000);
  const socket = await new Promise<Socket>((resolve, reject) => {
    connect(url, (...result) => (result[0] === null ? resolve(result[1]) : reject(result[0])));
  });
  onTestFinished(() => void socket.destroy());
  socket.write('?');
  await once(socket, 'readable');
  expect((socket.read() as Buffer).length).toBeLessThanOrEqual(1_024);
});

it('an answer of an identity provider that comes byte by byte is given up', async () => {
  const url = await answering(crumbs(5_000));
  await expect(guardedRequest(testEgress(), url)).rejects.toThrow('more than 4096 chunks');
});

it('an answer of S3 that comes byte by byte is given up, and asked for again', async () => {
  expect(await listed(crumbs(17_000), listOf(''))).toEqual([]);
});

it('a page of a list with far more files than S3 sends is refused', async () => {
  await expect(listed(listOf('<Contents>'.repeat(10_001)))).rejects.toThrow('more than 10000');
});

it('the size of a listed file is a whole number, whatever the store says', async () => {
  const items = ['12', 'many', '-1', '1e999'].map(
    (size) => `<Contents><Key>a</Key><Size>${size}</Size></Contents>`,
  );
  expect((await listed(listOf(items.join('')))).map(({ bytes }) => bytes)).toEqual([12, 0, 0, 0]);
});
