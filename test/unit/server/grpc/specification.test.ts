// The gRPC port against RFC 9113 and gRPC's specification.

import { once } from 'node:events';
import { type ClientHttp2Session, connect, constants, type OutgoingHttpHeaders } from 'node:http2';
import { connect as connectTcp } from 'node:net';
import { gzipSync } from 'node:zlib';
import { describe, expect, it, onTestFinished } from 'vitest';
import type { OperationOutcome } from '../../../../src/engine/operations/index.ts';
import { literalHeaders, startGrpcPort } from '../../../support/grpc-port.ts';
import { holdTimers } from '../../../support/held-timers.ts';
import { FLAG, FRAME, frame, framesIn, numbers, PREFACE } from '../../../support/http2-frames.ts';
import { applied } from '../fakes.ts';

const ABORT = '/dtmgimp.Dtm/Abort';
const CHECK = '/grpc.health.v1.Health/Check';
/** The gid `g` and the type `saga`. Health reads the gid as the name of a service. */
const MESSAGE = Buffer.from('\x0a\x01g\x12\x04saga', 'latin1');
const HEAD = { ':method': 'POST', ':path': ABORT, 'content-type': 'application/grpc' };

function prefixed(message: Buffer, flag = 0): Buffer {
  const prefix = Buffer.of(flag, 0, 0, 0, 0);
  prefix.writeUInt32BE(message.length, 1);
  return Buffer.concat([prefix, message]);
}

function sessionTo(port: number): ClientHttp2Session {
  const session = connect(`http://127.0.0.1:${port}`).on('error', () => undefined);
  onTestFinished(() => session.destroy());
  return session;
}

function call(
  session: ClientHttp2Session,
  more: OutgoingHttpHeaders = {},
  body = prefixed(MESSAGE),
) {
  const stream = session.request({ ...HEAD, ...more }, { endStream: false });
  const seen: Record<string, unknown> = {};
  for (const event of ['response', 'trailers']) {
    stream.on(event, (headers: object) => Object.assign(seen, headers));
  }
  stream.on('error', () => undefined).resume();
  stream.end(body);
  const ended = new Promise<typeof seen>((resolve) => {
    stream.on('close', () => resolve({ ...seen, reset: stream.rstCode }));
  });
  return { stream, ended };
}

describe.each([ABORT, CHECK])('a malformed call of %s', (path) => {
  const internal = { 'grpc-status': '13' };
  const whole = prefixed(MESSAGE);

  it.each<[string, OutgoingHttpHeaders, Buffer, object]>([
    ['JSON', { 'content-type': 'application/json' }, whole, { ':status': 415 }],
    ['a timeout that is no time', { 'grpc-timeout': 'soon' }, whole, internal],
    ['metadata that is not ASCII', { 'x-forwarded-for': 'é' }, whole, { 'grpc-status': '3' }],
    ['the compressed flag alone', {}, prefixed(MESSAGE, 1), { 'grpc-status': '12' }],
    ['the flag 7', {}, prefixed(MESSAGE, 7), internal],
    ['the flag 128', { 'grpc-encoding': 'gzip' }, prefixed(MESSAGE, 128), internal],
    ['a second message', {}, Buffer.concat([whole, whole]), { 'grpc-status': '12' }],
  ])('is not executed, and ends only itself: %s', async (_what, headers, body, expected) => {
    const { port, coordinator } = await startGrpcPort();
    const session = sessionTo(port);
    expect(await call(session, { ':path': path, ...headers }, body).ended).toMatchObject(expected);
    expect(await call(session).ended).toMatchObject({ 'grpc-status': '0' });
    expect(coordinator.requests).toHaveLength(1);
  });

  it.each([1, whole.length + 1, '0xe'])('is not executed with the length %s', async (length) => {
    const { port, coordinator } = await startGrpcPort();
    const session = sessionTo(port);
    const { ended } = call(session, { ':path': path, 'content-length': length }, whole);
    // Some versions of nghttp2 end the whole connection, with INTERNAL_ERROR or without a GOAWAY.
    const { NGHTTP2_PROTOCOL_ERROR: protocol, NGHTTP2_INTERNAL_ERROR: other } = constants;
    expect((await ended)['reset']).toBeOneOf([protocol, other, constants.NGHTTP2_CANCEL]);
    expect(await call(sessionTo(port)).ended).toMatchObject({ 'grpc-status': '0' });
    expect(coordinator.requests).toHaveLength(1);
  });
});

it.each<[string, OutgoingHttpHeaders]>([
  ['a right length', { 'content-length': prefixed(MESSAGE).length }],
  ['a subtype', { 'content-type': 'application/grpc+proto' }],
  ['100 fields', Object.fromEntries(Array.from({ length: 100 }, (_, at) => [`x-${at}`, 'a']))],
])('a call with %s is served', async (_what, headers) => {
  const { port } = await startGrpcPort();
  expect(await call(sessionTo(port), headers).ended).toMatchObject({ 'grpc-status': '0' });
});

it.each<[string, OutgoingHttpHeaders]>([
  ['a preflight', { ':method': 'OPTIONS', 'content-type': undefined }],
  ['a form', { 'content-type': 'application/x-www-form-urlencoded' }],
  ['plain text', { 'content-type': 'text/plain; application/grpc' }],
])('what a page of another origin can send is not executed: %s', async (_what, headers) => {
  const { port, coordinator } = await startGrpcPort();
  const response = await call(sessionTo(port), { origin: 'https://a.example', ...headers }).ended;
  expect(response).toMatchObject({ ':status': 415 });
  expect(response).not.toHaveProperty('access-control-allow-origin');
  expect(coordinator.requests).toEqual([]);
});

it.each([ABORT, CHECK])('%s advertises no compression, also when it refuses one', async (path) => {
  const session = sessionTo((await startGrpcPort()).port);
  const request = prefixed(path === ABORT ? MESSAGE : Buffer.alloc(0));
  const plain = await call(session, { ':path': path }, request).ended;
  const gzip = { ':path': path, 'grpc-encoding': 'gzip' };
  const zipped = await call(session, gzip, prefixed(gzipSync(MESSAGE), 1)).ended;
  expect([plain, zipped]).toMatchObject([
    { 'grpc-status': '0', 'grpc-accept-encoding': 'identity' },
    { 'grpc-status': '12', 'grpc-accept-encoding': 'identity' },
  ]);
});

async function rawClientOf(port: number) {
  const socket = connectTcp(port, '127.0.0.1').on('error', () => undefined);
  onTestFinished(() => void socket.destroy());
  let received = Buffer.alloc(0);
  socket.on('data', (bytes) => (received = Buffer.concat([received, bytes])));
  const framesOf = (type: number) => framesIn(received).filter((one) => one.type === type);
  socket.write(Buffer.concat([PREFACE, frame(FRAME.settings, 0, 0)]));
  await once(socket, 'data');
  return { socket, framesOf };
}

it.each(['drainConnections', 'drain'] as const)(
  '%s serves a call that crosses its GOAWAY',
  async (how) => {
    const { port, server, coordinator } = await startGrpcPort();
    const { socket, framesOf } = await rawClientOf(port);
    const stopping =
      how === 'drainConnections' ? server.drainConnections(600_000, 0) : server.drain(600_000);
    await expect.poll(() => framesOf(FRAME.goaway)).toHaveLength(1);
    const headers = literalHeaders({ ':scheme': 'http', ':authority': 'localhost', ...HEAD });
    socket.write(frame(FRAME.headers, FLAG.endHeaders, 1, headers));
    socket.write(frame(FRAME.data, FLAG.endStream, 1, prefixed(MESSAGE)));
    await expect.poll(() => framesOf(FRAME.headers)).toHaveLength(2);
    socket.end();
    await stopping;
    expect(framesOf(FRAME.goaway)[0]?.payload.readUInt32BE(0)).toBe(2 ** 31 - 1);
    expect([framesOf(FRAME.data).length, coordinator.requests.length]).toEqual([1, 1]);
  },
);

it.each([
  ['is reset', frame(FRAME.reset, 0, 1, numbers(constants.NGHTTP2_CANCEL))],
  ['loses its connection', frame(FRAME.headers, FLAG.endHeaders, 3, Buffer.of(0xff, 0x7f))],
])('RX2: the node lives if a call of an unknown method %s in the same read', async (_how, next) => {
  const { port } = await startGrpcPort();
  const { socket } = await rawClientOf(port);
  const head = { ':scheme': 'http', ':authority': 'localhost', ...HEAD, ':path': '/no/Method' };
  socket.end(Buffer.concat([frame(FRAME.headers, FLAG.endHeaders, 1, literalHeaders(head)), next]));
  await once(socket, 'close');
  expect(await call(sessionTo(port)).ended).toMatchObject({ 'grpc-status': '0' });
});

it('a connection at its age is sent away, and its call finishes', async () => {
  const { port, coordinator } = await startGrpcPort({ 'api.grpcConnectionAgeMs': '500' });
  const session = sessionTo(port);
  const sentAway = once(session, 'goaway');
  coordinator.outcome = () => sentAway.then(() => applied());
  expect(await call(session).ended).toMatchObject({ 'grpc-status': '0' });
});

it('a connection is closed if its client does not acknowledge a ping', async () => {
  const expire = holdTimers((delayMs) => delayMs === 60_000 || delayMs === 20_000);
  const { socket, framesOf } = await rawClientOf((await startGrpcPort()).port);
  expire();
  await expect.poll(() => framesOf(FRAME.ping)).toHaveLength(1);
  expire();
  await expect.poll(() => socket.destroyed).toBe(true);
});

it('a call is served after its connection has had 1,600 others cancelled', async () => {
  const { port, coordinator } = await startGrpcPort();
  const held: (() => void)[] = [];
  coordinator.outcome = () =>
    new Promise<OperationOutcome>((resolve) => held.push(() => resolve(applied())));
  let session = sessionTo(port);
  const waiting = call(session);
  for (let count = 1; count < 1_600; count += 200) {
    // As a client does when it is asked to connect again.
    if (session.closed) session = sessionTo(port);
    const calls = Array.from({ length: 200 }, () => call(session));
    await expect.poll(() => held.length).toBe(count + 200);
    for (const { stream } of calls) stream.close(constants.NGHTTP2_CANCEL);
    await Promise.all(calls.map(({ ended }) => ended));
    // Two round trips, so that a GOAWAY for these cancels has arrived.
    for (let trip = 0; trip < 2 && !session.closed; trip += 1) {
      await call(session, { ':path': CHECK }).ended;
    }
  }
  for (const release of held) release();
  expect(await waiting.ended).toMatchObject({ 'grpc-status': '0' });
});

it('a connection does not fail for content that arrives after its calls were refused', async () => {
  const { socket, framesOf } = await rawClientOf((await startGrpcPort()).port);
  const head = { ':scheme': 'http', ':authority': 'localhost', ...HEAD, ':path': '/no/Method' };
  // As a client does, it stops when it is asked to connect again.
  for (let count = 0; count < 1_600 && framesOf(FRAME.goaway).length === 0; count += 200) {
    const ids = Array.from({ length: 200 }, (_, at) => 2 * (count + at) + 1);
    for (const id of ids) {
      socket.write(frame(FRAME.headers, FLAG.endHeaders, id, literalHeaders(head)));
    }
    await expect
      .poll(() => framesOf(FRAME.reset).length === count + 200 || framesOf(FRAME.goaway).length > 0)
      .toBe(true);
    for (const id of ids) socket.write(frame(FRAME.data, FLAG.endStream, id, prefixed(MESSAGE)));
  }
  const codes = framesOf(FRAME.goaway).map(({ payload }) => payload.readUInt32BE(4));
  expect(codes.filter((code) => code !== constants.NGHTTP2_NO_ERROR)).toEqual([]);
});

it('a connection is closed after a GOAWAY with an error', async () => {
  const { socket, framesOf } = await rawClientOf((await startGrpcPort()).port);
  socket.write(frame(FRAME.data, 0, 0, MESSAGE));
  await once(socket, 'close');
  expect(framesOf(FRAME.goaway)[0]?.payload.readUInt32BE(4)).toBe(constants.NGHTTP2_PROTOCOL_ERROR);
});
