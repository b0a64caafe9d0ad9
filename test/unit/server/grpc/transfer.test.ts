// gRPC messages that never end: a client on plain HTTP/2 opens calls and does not finish them.

import { once } from 'node:events';
import {
  type ClientHttp2Session,
  type ClientHttp2Stream,
  connect,
  constants,
  type IncomingHttpHeaders,
  type OutgoingHttpHeaders,
} from 'node:http2';
import { gzipSync } from 'node:zlib';
import { Client, credentials, status as Status } from '@grpc/grpc-js';
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { LiveSettings } from '../../../../src/server/config/index.ts';
import { ArrivingRequests } from '../../../../src/server/grpc/arriving-requests.ts';
import type { GrpcServer } from '../../../../src/server/grpc/grpc-server.ts';
import { UnreadResponse } from '../../../../src/server/grpc/unread-responses.ts';
import { Admission } from '../../../../src/server/listener/admission.ts';
import { Health } from '../../../../src/server/metrics/health.ts';
import { Metrics } from '../../../../src/server/metrics/index.ts';
import { createGrpcServer } from '../../../../src/server/node/grpc-api.ts';
import { holdTimers } from '../../../support/held-timers.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import {
  configWith,
  FakeCoordinator,
  RecordingLog,
  statusSource,
  testAuthorizer,
  testEgress,
  transaction,
} from '../fakes.ts';

const MIB = 1024 * 1024;
const SHORT_TIMEOUT = { 'api.headersTimeoutMs': '800', 'api.receiveTimeoutMs': '800' };
/** For the calls that follow, which must not run out of time. */
const holdShortTimeout = () => holdTimers((delayMs) => delayMs === 800);
const servers: GrpcServer[] = [];
const sessions: ClientHttp2Session[] = [];

afterEach(async () => {
  for (const session of sessions.splice(0)) session.destroy();
  await Promise.all(servers.splice(0).map((server) => server.close()));
});

async function fixture(flags: Record<string, string>) {
  const metrics = new Metrics('v0');
  const coordinator = new FakeCoordinator();
  const health = new Health(statusSource({}), 1_000);
  const server = createGrpcServer(configWith(flags), {
    egress: testEgress(),
    authorizer: testAuthorizer(),
    settings: new LiveSettings(configWith(flags)),
    coordinator: () => coordinator,
    health,
    metrics,
    logger: new RecordingLog(),
  });
  servers.push(server);
  const { port } = await server.listen({ host: '127.0.0.1', port: 0 });
  const session = connect(`http://127.0.0.1:${port}`);
  sessions.push(session.on('error', () => undefined));
  const bytesInFlight = async (): Promise<number> =>
    Number(/assent_grpc_inflight_bytes (\d+)/.exec(await metrics.text())?.[1]);
  return { coordinator, health, port, session, bytesInFlight };
}

function open(
  session: ClientHttp2Session,
  method: string,
  more: OutgoingHttpHeaders = {},
): ClientHttp2Stream {
  const stream = session.request({
    ':method': 'POST',
    ':path': `/dtmgimp.Dtm/${method}`,
    ...more,
    'content-type': 'application/grpc',
    te: 'trailers',
  });
  stream.on('error', () => undefined);
  return stream;
}

/** A submit whose frame promises `length` bytes. */
function begin(session: ClientHttp2Session, length: number): ClientHttp2Stream {
  const stream = open(session, 'Submit');
  const frame = Buffer.alloc(5);
  frame.writeUInt32BE(length, 1);
  stream.write(frame);
  return stream;
}

/** The code of a call that is rejected. */
async function codeOf(stream: ClientHttp2Stream): Promise<unknown> {
  const headers = await new Promise<IncomingHttpHeaders>((done) => stream.once('response', done));
  return headers['assent-code'];
}

const closed = (session: ClientHttp2Session): Promise<void> =>
  new Promise((resolve) => session.on('error', () => undefined).once('close', resolve));

function newGid(port: number): Promise<Error | undefined> {
  return callWithoutFields(port, '/dtmgimp.Dtm/NewGid');
}

function callWithoutFields(port: number, path: string): Promise<Error | undefined> {
  const client = new Client(`127.0.0.1:${port}`, credentials.createInsecure());
  return new Promise((resolve) => {
    client.makeUnaryRequest(
      path,
      () => Buffer.alloc(0),
      (bytes: Buffer) => bytes,
      {},
      (error) => {
        client.close();
        resolve(error ?? undefined);
      },
    );
  });
}

describe('gRPC messages that are still arriving', () => {
  it('count against inflightBytesMax, and are rejected beyond it', async () => {
    const { session, port, bytesInFlight } = await fixture({
      'api.bodyBytesMax': '1MiB',
      'api.transactionBytesMax': '1MiB',
      'api.inflightBytesMax': '2MiB',
    });
    const streams = Array.from({ length: 4 }, () => begin(session, MIB));
    const codes: unknown[] = [];
    for (const stream of streams) {
      void codeOf(stream).then((code) => codes.push(code));
      stream.write(Buffer.alloc(MIB - 1));
    }
    // Two of nearly a mebibyte fit.
    await expect.poll(() => codes.length).toBeGreaterThanOrEqual(2);
    expect(new Set(codes)).toEqual(new Set(['OVERLOADED']));
    expect(await bytesInFlight()).toBeLessThanOrEqual(2 * MIB);
    for (const stream of streams) stream.close(constants.NGHTTP2_CANCEL);
    await expect.poll(bytesInFlight).toBe(0);
    expect(await newGid(port)).toBeUndefined();
  });

  it.each([
    [1_000, false],
    [MIB / 2, true],
  ])('of %i bytes are rejected by a full node at their first frame: %s', (length, isRejected) => {
    const admission = new Admission({ inflightRequestsMax: 1, inflightBytesMax: MIB });
    admission.tryReserveBytes(MIB, 'admission');
    const limits = { bodyBytesMax: MIB, receiveTimeoutMs: 5_000 };
    const host = { callBegan: vi.fn(), contentArrived: vi.fn() };
    const deps = { clock: new ManualClock(), limits, admission };
    const requests = new ArrivingRequests(deps, host as never);
    const content = Buffer.alloc(100);
    content.writeUInt32BE(length, 1);
    requests.received({ type: 1, flags: 4, streamId: 1, length: 0 }, Buffer.alloc(0));
    const admissionRule = { priority: 'admission', mayOverflow: true };
    const call = { method: { admissionRule }, hasEnded: false, reject: vi.fn() };
    requests.claim(call as never);
    requests.received({ type: 0, flags: 0, streamId: 1, length: 100 }, content);
    expect(call.reject).toHaveBeenCalledTimes(Number(isRejected));
  });

  it('are rejected early in a health check, which needs no credentials', async () => {
    const { session } = await fixture({});
    const stream = open(session, '', { ':path': '/grpc.health.v1.Health/Check' });
    const part = Buffer.alloc(10_000);
    part.writeUInt32BE(MIB, 1);
    stream.write(part);
    expect(await codeOf(stream)).toBe('BODY_TOO_LARGE');
  });

  it('end when they take longer than receiveTimeoutMs, whether begun or not', async () => {
    const { session, port, bytesInFlight } = await fixture(SHORT_TIMEOUT);
    const streams = [begin(session, 1_000), open(session, 'Submit')];
    const codes = await Promise.all(streams.map(codeOf));
    expect(codes).toEqual(['RECEIVE_TIMEOUT', 'RECEIVE_TIMEOUT']);
    await expect.poll(bytesInFlight).toBe(0);
    holdShortTimeout();
    expect(await newGid(port)).toBeUndefined();
  });

  it('are not carried out once they were ended, even if they are whole', async () => {
    const { coordinator, session, port } = await fixture(SHORT_TIMEOUT);
    const stream = open(session, 'Abort');
    // A whole message, but the client never says that it is the last.
    stream.write(Buffer.from('\0\0\0\0\x09\x0a\x01g\x12\x04saga', 'latin1'));
    expect(await codeOf(stream)).toBe('RECEIVE_TIMEOUT');
    holdShortTimeout();
    expect(await newGid(port)).toBeUndefined();
    expect(coordinator.requests).toEqual([]);
  });
});

function prepareLongWorkflow(coordinator: FakeCoordinator, session: ClientHttp2Session) {
  const { definition, state } = transaction({ gid: 'w', type: 'workflow', status: 'prepared' });
  const payloads = [Buffer.alloc(2 * MIB, 'x')];
  const workflow = { type: 'workflow', kind: 'dtmWorkflow' } as const;
  const found = { definition: { ...definition, ...workflow, payloads }, state };
  coordinator.stored = { kind: 'value', value: found };
  // The gid `w` and the type `workflow`; nothing of the answer is read, so its window stays closed.
  const message = Buffer.from('\0\0\0\0\x0d\x0a\x01w\x12\x08workflow', 'latin1');
  return open(session, 'PrepareWorkflow').end(message);
}

describe('long gRPC answers that nobody reads', () => {
  it('RW1: leave the outcome of a call unknown whose response finds no room', async () => {
    const { coordinator, session } = await fixture({
      'api.bodyBytesMax': '1MiB',
      'api.transactionBytesMax': '1MiB',
      'api.inflightBytesMax': '2MiB',
    });
    expect(await codeOf(prepareLongWorkflow(coordinator, session))).toBe('OUTCOME_UNKNOWN');
    expect(coordinator.requests).toHaveLength(1);
  });

  it('count against inflightBytesMax, and end after sendTimeoutMs', async () => {
    const { coordinator, session, port, bytesInFlight } = await fixture({
      'api.sendTimeoutMs': '300',
    });
    prepareLongWorkflow(coordinator, session);
    // A look in every turn of the event loop, because the bytes count only until the timeout.
    while ((await bytesInFlight()) <= MIB) await new Promise(setImmediate);
    await expect.poll(bytesInFlight).toBe(0);
    expect(await newGid(port)).toBeUndefined();
  });
});

/** Its client is told of the health of the node, and again when that changes. */
function watch(session: ClientHttp2Session): ClientHttp2Stream {
  const stream = session.request({
    ':method': 'POST',
    ':path': '/grpc.health.v1.Health/Watch',
    'content-type': 'application/grpc',
    te: 'trailers',
  });
  stream.on('error', () => undefined);
  stream.end(Buffer.alloc(5));
  return stream;
}

describe('a short gRPC answer', () => {
  it.each([
    ['the first', 0],
    ['a later one', 7],
  ])(
    'that nobody reads ends its connection after sendTimeoutMs: %s',
    async (_which, windowBytes) => {
      const { health, port } = await fixture({ 'api.sendTimeoutMs': '300' });
      const settings = { initialWindowSize: windowBytes };
      const session = connect(`http://127.0.0.1:${port}`, { settings });
      sessions.push(session);
      const stream = watch(session);
      const end = closed(session);
      await once(stream, 'response');
      // Those who watch hear of it after half a second.
      health.drain();
      await end;
      expect(await newGid(port)).toBeUndefined();
    },
  );

  it('that nobody reads counts as unfinished, so their number is bounded', async () => {
    const { port } = await fixture({});
    const settings = { initialWindowSize: 0 };
    let closedCount = 0;
    for (let count = 0; count < 9; count += 1) {
      const session = connect(`http://127.0.0.1:${port}`, { settings });
      sessions.push(session.on('error', () => undefined).on('close', () => (closedCount += 1)));
      const streams = Array.from({ length: 480 }, () =>
        session
          .request({
            ':method': 'POST',
            ':path': '/grpc.health.v1.Health/Check',
            'content-type': 'application/grpc',
            te: 'trailers',
          })
          .on('error', () => undefined)
          .end(Buffer.alloc(5)),
      );
      await Promise.all(
        streams.map((one) => new Promise((done) => one.on('response', done).on('close', done))),
      );
      if (count < 8) expect(closedCount).toBe(0);
    }
    await expect.poll(() => closedCount).toBe(1);
    expect(await newGid(port)).toBeUndefined();
  });

  it('that its client has read does not end the call, which may have more', async () => {
    const { health, session } = await fixture({ 'api.sendTimeoutMs': '300' });
    const stream = watch(session);
    const answers: Buffer[] = [];
    stream.on('data', (bytes: Buffer) => answers.push(bytes));
    await once(stream, 'data');
    health.drain();
    await expect.poll(() => answers.length).toBe(2);
  });
});

function unreadResponse(priority: 'admission' | undefined) {
  const places = new Set<object>();
  const host = {
    clock: new ManualClock(),
    sendTimeoutMs: 5_000,
    admission: new Admission({ inflightRequestsMax: 1, inflightBytesMax: MIB }),
    messageBegan: () => {
      const place = {};
      places.add(place);
      return () => void places.delete(place);
    },
    destroy: vi.fn(),
  };
  const response = new UnreadResponse(host, priority);
  response.began(1);
  return { ...host, places, response };
}

describe('the grace of a gRPC answer', () => {
  it('delays when an answer of the engine counts as unfinished', async () => {
    const { clock, places, response } = unreadResponse('admission');
    await clock.advance(900);
    expect(places.size).toBe(0);
    await clock.advance(200);
    expect(places.size).toBe(1);
    response.ended();
    expect(places.size).toBe(0);
  });

  it('ends when it is read, and the next one counts again', async () => {
    const { clock, destroy, places, response } = unreadResponse(undefined);
    expect(places.size).toBe(1);
    response.ended();
    await clock.advance(10_000);
    expect([places.size, destroy.mock.calls]).toEqual([0, []]);
    response.began(1);
    expect(places.size).toBe(1);
  });

  it('is part of sendTimeoutMs, which a slow client may use in full', async () => {
    const { clock, destroy } = unreadResponse('admission');
    await clock.advance(4_900);
    expect(destroy).not.toHaveBeenCalled();
    await clock.advance(200);
    expect(destroy).toHaveBeenCalledOnce();
  });
});

describe('what the gRPC library would do with it', () => {
  it.each(['gzip', 'deflate'])(
    'is not done with messages that are compressed (%s)',
    async (encoding) => {
      const { session, coordinator } = await fixture({});
      const stream = open(session, 'Submit', { 'grpc-encoding': encoding });
      const answered = once(stream, 'response');
      const packed = gzipSync(Buffer.alloc(MIB));
      const prefix = Buffer.alloc(5, 1);
      prefix.writeUInt32BE(packed.length, 1);
      stream.end(Buffer.concat([prefix, packed]));
      const [headers] = (await answered) as [IncomingHttpHeaders];
      expect(headers['grpc-status']).toBe(String(Status.UNIMPLEMENTED));
      expect(decodeURIComponent(String(headers['grpc-message']))).toContain(
        'send messages uncompressed',
      );
      expect(coordinator.requests).toEqual([]);
    },
  );

  it('is bounded: beyond 4,096 calls without a message, one client with many of them is disconnected', async () => {
    // On a busy machine, the innocent call must not run out of time meanwhile.
    const { port, session } = await fixture({
      'api.receiveTimeoutMs': '600000',
      'api.waitingRequestsMax': '1',
    });
    const few = begin(session, 10);
    await once(session, 'localSettings');
    const ended: number[] = [];
    const others = [500, 450, 450, 450, 450, 450, 450, 450, 450].map((calls, number) => {
      const other = connect(`http://127.0.0.1:${port}`);
      sessions.push(other);
      other.on('error', () => undefined);
      const end = new Promise((resolve) => other.once('close', resolve)).then(() =>
        ended.push(number),
      );
      for (let count = 0; count < calls; count += 1) begin(other, 10);
      return end;
    });
    // Which of them depends on how long the flood takes. unfinished-calls.test.ts has a clock for that.
    await Promise.race(others);
    expect(await newGid(port)).toBeUndefined();
    expect([ended.length, few.closed]).toEqual([1, false]);
  });

  it.each([
    ['too long', { 'x-long': 'x'.repeat(17_000) }],
    ['too long together', { 'x-parts-bin': Array.from({ length: 20 }, () => 'A'.repeat(1_200)) }],
    ['too many', { 'x-parts-bin': ','.repeat(600) }],
  ])('is not done with headers that are %s', async (_what, headers) => {
    const { session, port } = await fixture({});
    await once(session, 'localSettings');
    const [response] = (await once(open(session, 'NewGid', headers), 'response')) as [object];
    expect(response).toMatchObject({ 'grpc-status': '8', 'assent-code': 'HEADERS_TOO_LARGE' });
    expect(await newGid(port)).toBeUndefined();
  });

  it('is not done with invalid metadata, which it would print', async () => {
    const { session } = await fixture({});
    const printed = vi.spyOn(console, 'error');
    onTestFinished(() => printed.mockRestore());
    const stream = open(session, 'NewGid', { authorization: 'Bearer é' });
    expect([await codeOf(stream), printed.mock.calls]).toEqual(['MALFORMED_HTTP', []]);
  });
});
