// A few bytes of a client must not make the gRPC port hold many: the memory is measured.

import { once } from 'node:events';
import { connect } from 'node:net';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, it, onTestFinished } from 'vitest';
import { literalHeaders, startGrpcPort } from '../../../support/grpc-port.ts';
import { FLAG, FRAME, frame, framesIn, numbers, PREFACE } from '../../../support/http2-frames.ts';

const MIB = 1024 * 1024;

setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc') as () => void;

function heapBytes(): number {
  collect();
  return process.memoryUsage().heapUsed;
}

async function rawClientOf(port: number) {
  const socket = connect(port, '127.0.0.1').on('error', () => undefined);
  onTestFinished(() => void socket.destroy());
  let received = Buffer.alloc(0);
  socket.on('data', (bytes) => (received = Buffer.concat([received, bytes])));
  socket.write(Buffer.concat([PREFACE, frame(FRAME.settings, 0, 0)]));
  await once(socket, 'data');
  const countOf = (type: number) => framesIn(received).filter((one) => one.type === type).length;
  const until = async (type: number, count: number): Promise<void> => {
    while (countOf(type) < count) await once(socket, 'data');
  };
  return { socket, countOf, until };
}

function headers(id: number, path: string, ...more: Buffer[]): Buffer {
  const start = { ':method': 'POST', ':scheme': 'http', ':authority': 'localhost', ':path': path };
  const block = literalHeaders({ ...start, 'content-type': 'application/grpc' });
  return frame(FRAME.headers, FLAG.endHeaders, id, block, ...more);
}

/** Fields of 126 empty values each. grpc-js makes a Buffer of every value. */
const binaryFields = (count: number): Buffer[] =>
  Array.from({ length: count }, () => literalHeaders({ 'a-bin': ','.repeat(125) }));

it('a call that stays open does not keep the values of its binary metadata', async () => {
  const { port } = await startGrpcPort();
  const before = heapBytes();
  for (let count = 0; count < 20; count += 1) {
    const { socket, until } = await rawClientOf(port);
    socket.write(headers(1, '/dtmgimp.Dtm/Submit', ...binaryFields(60)));
    await until(FRAME.headers, 1);
  }
  expect(heapBytes() - before).toBeLessThan(8 * MIB);
});

it('a connection is closed if its calls keep bringing thousands of values', async () => {
  const { socket, countOf } = await rawClientOf((await startGrpcPort()).port);
  for (let id = 1; id < 20; id += 2) {
    socket.write(headers(id, '/dtmgimp.Dtm/Submit', ...binaryFields(100)));
  }
  await expect.poll(() => socket.destroyed).toBe(true);
  expect(countOf(FRAME.headers)).toBeLessThan(10);
});

const singleBytes = (id: number, count: number): Buffer[] => [
  frame(FRAME.data, 0, id, Buffer.of(0), numbers(count + 1)),
  ...Array.from({ length: count }, () => frame(FRAME.data, 0, id, Buffer.of(0))),
];

it('a message in single bytes reserves the memory that its pieces take', async () => {
  const { port, metrics } = await startGrpcPort();
  const { socket, until } = await rawClientOf(port);
  const ping = frame(FRAME.ping, 0, 0, Buffer.alloc(8));
  const bytes = Buffer.concat([headers(1, '/dtmgimp.Dtm/Submit'), ...singleBytes(1, 20_000), ping]);
  const before = heapBytes();
  socket.write(bytes);
  await until(FRAME.ping, 1);
  const heldBytes = heapBytes() - before;
  const reserved = /assent_grpc_inflight_bytes (\d+)/.exec(await metrics.text())?.[1];
  expect(Number(reserved)).toBeGreaterThan(heldBytes);
});

it('a health check in thousands of pieces is rejected', async () => {
  const { socket, countOf } = await rawClientOf((await startGrpcPort()).port);
  socket.write(
    Buffer.concat([headers(1, '/grpc.health.v1.Health/Check'), ...singleBytes(1, 2_000)]),
  );
  await expect.poll(() => countOf(FRAME.headers)).toBe(1);
});
