// Damaged HTTP/2, sent to the gRPC port, and to the client that calls services.

import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { setImmediate as nextTurn } from 'node:timers/promises';
import fc from 'fast-check';
import { afterEach, expect, it, onTestFinished } from 'vitest';
import { literalHeaders, startGrpcPort } from '../../support/grpc-port.ts';
import {
  FLAG,
  FRAME,
  frame,
  framesIn,
  numbers,
  PREFACE,
  setting,
} from '../../support/http2-frames.ts';
import { caller, callTo, closeAll } from '../../support/raw-grpc.ts';
import { callOnce } from '../../support/scheduler-http.ts';
import { cut, cuts, latin1, runs, sometimesDamaged } from './bytes.ts';

const TOKENS = ['\0', '\x01', '\x08', '\x40', '\x80', '\xff', '\x7f\xff\xff\xff', '\x3f\xe1\x1f'];
const SETTINGS = frame(FRAME.settings, 0, 0);
const GRPC = { 'content-type': 'application/grpc' };
const ID_MAX = 2 ** 31 - 1;

afterEach(closeAll);

const joined = (parts: readonly Buffer[]): Buffer => Buffer.concat(parts);
const oneOf = <T>(...values: readonly T[]): fc.Arbitrary<T> => fc.constantFrom(...values);

/** Mostly nothing. Otherwise a frame that may stand between any two. */
function between(id: number): fc.Arbitrary<Buffer> {
  const size = oneOf(0, 1, 100, 70_000, ID_MAX);
  const any = fc.oneof(
    fc.tuple(oneOf(1, 3, 4, 6, 99), size).map(([name, value]) => setting(name, value)),
    fc
      .tuple(oneOf(0, id), size)
      .map(([of, bytes]) => frame(FRAME.windowUpdate, 0, of, numbers(bytes))),
    oneOf(0, 7, 8).map((code) => frame(FRAME.reset, 0, id, numbers(code))),
    oneOf(0, FLAG.ack).map((flags) => frame(FRAME.ping, flags, 0, Buffer.alloc(8))),
    fc
      .tuple(oneOf(0, id, ID_MAX), oneOf(0, 2))
      .map((fields) => frame(FRAME.goaway, 0, 0, numbers(...fields))),
  );
  return fc.oneof(
    { arbitrary: fc.constant(Buffer.alloc(0)), weight: 7 },
    { arbitrary: any, weight: 1 },
  );
}

function headers(id: number, fields: fc.Arbitrary<Record<string, string>>, isEnd: boolean) {
  const block = sometimesDamaged(fields.map(literalHeaders), TOKENS);
  return fc.tuple(block, cuts).map(([bytes, places]) => {
    const parts = cut(bytes, places.slice(4));
    const frames = parts.map((part, at) => {
      const flags = at === parts.length - 1 ? FLAG.endHeaders : 0;
      if (at > 0) return frame(FRAME.continuation, flags, id, part);
      return frame(FRAME.headers, flags | (isEnd ? FLAG.endStream : 0), id, part);
    });
    return joined(frames);
  });
}

function data(id: number, mayEnd: boolean): fc.Arbitrary<Buffer> {
  const message = oneOf('', '\x0a\x01g\x12\x04saga', '\x0a\x08liveness', '\x3a\x00').map((text) =>
    joined([Buffer.of(0), numbers(text.length), latin1(text)]),
  );
  const messages = oneOf(1, 1, 1, 3).chain((length) =>
    fc.array(sometimesDamaged(message, TOKENS), { minLength: length, maxLength: length }),
  );
  const end = mayEnd ? oneOf(FLAG.endStream, FLAG.endStream, 0) : fc.constant(0);
  return fc.tuple(messages, fc.nat(3), end).map(([all, padding, flags]) => {
    const padded = [Buffer.of(padding), ...all, Buffer.alloc(padding)];
    return frame(FRAME.data, flags | FLAG.padded, id, ...padded);
  });
}

function call(id: number): fc.Arbitrary<Buffer> {
  const path = oneOf(
    ...['NewGid', 'Submit', 'Abort', 'PrepareWorkflow', 'No'].map((name) => `/dtmgimp.Dtm/${name}`),
    ...['Check', 'Watch'].map((name) => `/grpc.health.v1.Health/${name}`),
    '/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo',
  );
  const more = oneOf<Record<string, string>>(
    ...[{}, {}, {}, { 'grpc-timeout': '0n' }, { 'grpc-timeout': '1m' }, { 'grpc-timeout': 'x' }],
    ...[{ 'grpc-encoding': 'gzip' }, { 'content-length': '5' }, { 'a-bin': '!,=' }],
    ...[{ authorization: 'Bearer \xe9' }, { constructor: 'a' }, { ':method': 'HEAD' }],
  );
  const start = { ':method': 'POST', ':scheme': 'http', ':authority': 'localhost' };
  const fields = fc
    .tuple(path, more)
    .map(([at, rest]) => ({ ...start, ':path': at, ...GRPC, ...rest }));
  return fc.tuple(headers(id, fields, false), between(id), data(id, true), between(id)).map(joined);
}

const calls = fc.tuple(call(1), call(3), call(5)).map((all) => joined([SETTINGS, ...all]));

it('the gRPC port closes each connection, and keeps nothing of it', async () => {
  const { port, metrics, logger, coordinator } = await startGrpcPort();
  const turns = fc.nat(30);
  const input = sometimesDamaged(calls, TOKENS);
  const property = fc.asyncProperty(input, cuts, turns, async (frames, places, turnCount) => {
    const socket = connect({ port, host: '127.0.0.1', noDelay: true }).resume();
    const closed = new Promise((resolve) =>
      socket.on('error', () => undefined).on('close', resolve),
    );
    for (const bytes of [PREFACE, ...cut(frames, places)]) {
      await new Promise((resolve) => socket.write(bytes, () => setImmediate(resolve)));
    }
    // The client leaves at any stage of its calls.
    for (let turn = 0; turn < turnCount; turn += 1) await nextTurn();
    socket.end();
    await closed;
  });
  await fc.assert(property, runs(600));
  const gauges = async () => (await metrics.text()).match(/^assent_grpc_(inflight|conn).* \d+$/gm);
  await expect.poll(gauges).toEqual(Array(3).fill(expect.stringMatching(/ 0$/)));
  expect(logger.records.filter(({ level }) => level === 'error')).toEqual([]);
  expect(coordinator.requests.length).toBeGreaterThan(0);
});

it('a call to a service ends whatever comes back, and succeeds only with a status of 0', async () => {
  let response: Buffer = Buffer.alloc(0);
  const server = createServer({ noDelay: true }, (socket) => {
    let received = Buffer.alloc(0);
    socket.on('error', () => undefined).write(SETTINGS);
    socket.on('data', (bytes) => {
      received = joined([received, bytes]);
      const frames = framesIn(received.subarray(PREFACE.length));
      if (socket.writable && frames.some(({ type }) => type === FRAME.headers))
        socket.end(response);
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const { port } = server.address() as AddressInfo;
  const head = oneOf('200', '200', '103', '503').map((status) => ({ ':status': status, ...GRPC }));
  const trailers = oneOf('0', '0', '10', '14').map((status) => ({ 'grpc-status': status }));
  const responses = fc
    .tuple(
      headers(1, head, false),
      between(1),
      data(1, false),
      between(1),
      headers(1, trailers, true),
    )
    .map(joined);
  const kinds = new Set<string>();
  const property = fc.asyncProperty(sometimesDamaged(responses, TOKENS), async (bytes) => {
    response = bytes;
    const client = caller({ connectTimeoutMs: 600_000 });
    const { kind } = await callOnce(client, callTo(port, { timeoutMs: 600_000 }));
    await closeAll();
    kinds.add(kind);
    const blocks = framesIn(bytes).filter(({ type }) => type !== FRAME.data);
    const text = joined(blocks.map(({ payload }) => payload)).toString('latin1');
    if (kind === 'success') expect(text).toMatch(/grpc-status.0/s);
  });
  await fc.assert(property, runs(500));
  expect([...kinds]).toEqual(expect.arrayContaining(['success', 'failure', 'unknown']));
});
