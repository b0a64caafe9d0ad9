// How calls share the connections to a gRPC service, and what becomes of them when these end.

import { once } from 'node:events';
import { constants } from 'node:http2';
import {
  type AddressInfo,
  connect as connectTcp,
  createServer as createTcpServer,
  type LookupFunction,
  type Socket,
} from 'node:net';
import { afterEach, describe, expect, it } from 'vitest';
import { GrpcChannel } from '../../../../src/server/participants/grpc/channel.ts';
import type { GrpcResult } from '../../../../src/server/participants/grpc/exchange.ts';
import { FrameBudget } from '../../../../src/server/participants/grpc/frame-budget.ts';
import { ThreadConnections } from '../../../../src/server/participants/http/thread-connections.ts';
import {
  DEFAULT_PARTICIPANTS_CONFIG,
  GrpcCaller,
} from '../../../../src/server/participants/index.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { OPEN_EGRESS } from '../../../support/open-egress.ts';
import {
  caller,
  callTo,
  closeAll,
  closing,
  EMPTY,
  ok,
  service,
} from '../../../support/raw-grpc.ts';
import { callOnce, until } from '../../../support/scheduler-http.ts';
import { turnClock } from '../../../support/turn-clock.ts';

afterEach(closeAll);

it('a header that belongs to the connection is left out, and one that Node refuses ends only its own call', async () => {
  const { port } = await service((stream) => ok(stream));
  const c = caller();
  const call = (headers: Record<string, string>) => callOnce(c, callTo(port, { headers }));
  for (let i = 0; i < 2; i += 1) {
    expect((await call({ 'HTTP2-Settings': 'x' })).kind).toBe('success');
  }
  const refused = callTo(port, { gid: 'g', timeoutMs: 1_000 });
  expect(
    (await callOnce(c, { ...refused, url: refused.url.replace('TransIn', 'x'.repeat(70_000)) }))
      .kind,
  ).toBe('unknown');
  expect((await call({})).kind).toBe('success');
  expect(c.targets()).toEqual([]);
});

interface Frame {
  readonly type: number;
  readonly flags: number;
  readonly streamId: number;
  readonly payload?: Uint8Array;
}

function frame({ type, flags, streamId, payload = Buffer.alloc(0) }: Frame): Buffer {
  const head = Buffer.alloc(9);
  head.writeUIntBE(payload.length, 0, 3);
  head.set([type, flags], 3);
  head.writeUInt32BE(streamId, 5);
  return Buffer.concat([head, payload]);
}

/** `:status: 200`, an empty message, and `grpc-status: 0`, as RFC 9113 and RFC 7541 have them. */
const ANSWER = Buffer.concat([
  frame({ type: 1, flags: 4, streamId: 1, payload: Buffer.from([0x88]) }),
  frame({ type: 0, flags: 0, streamId: 1, payload: EMPTY }),
  frame({ type: 1, flags: 5, streamId: 1, payload: Buffer.from('\0\x0bgrpc-status\x010') }),
]);

/** A connection that stands answers it; only one that is gone refuses it. */
const PING = frame({ type: 6, flags: 0, streamId: 0, payload: Buffer.alloc(8) });
const GOODBYE = frame({
  type: 7,
  flags: 0,
  streamId: 0,
  payload: Buffer.from([0, 0, 0, 1, 0, 0, 0, 0]),
});

async function takeAndSayNothing(host: string, port: number): Promise<void> {
  const server = createTcpServer((socket) => {
    closing.push(() => socket.destroy());
  }).listen(port, host);
  await once(server, 'listening');
  closing.push(() => server.close());
}

it('a call ends at once if its service closes the connection after a protocol error', async () => {
  const server = createTcpServer((socket) => {
    socket.on('error', () => undefined).write(frame({ type: 4, flags: 0, streamId: 0 }));
    socket.on('data', (bytes) => {
      if (bytes.includes('please')) socket.end(frame({ type: 0, flags: 0, streamId: 0 }));
    });
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  closing.push(() => server.close());
  const { port } = server.address() as AddressInfo;
  const call = callTo(port, { payload: Buffer.from('please'), timeoutMs: 600_000 });
  expect((await callOnce(caller(), call)).kind).toBe('unknown');
});

describe('the connections of a gRPC target', () => {
  it('get no more calls than the service allows, and the others ask again before they are sent', async () => {
    const { port, streams } = await service(() => undefined, { maxConcurrentStreams: 2 });
    const c = caller();
    const calls = [0, 1, 2].map((number) =>
      callOnce(c, callTo(port), (isConnected = true) => number < 2 || !isConnected),
    );
    await until(() => streams.length === 2);
    for (const stream of streams) ok(stream);
    expect(await Promise.all(calls)).toMatchObject([
      { kind: 'success' },
      { kind: 'success' },
      { kind: 'notSent', reason: 'lease' },
    ]);
    expect(streams).toHaveLength(2);
  });

  it('are replaced when they refuse every call', async () => {
    const { port, sessions } = await service((stream) => {
      if (sessions.length === 1) stream.close(constants.NGHTTP2_REFUSED_STREAM);
      else ok(stream);
    });
    const c = caller();
    expect((await callOnce(c, callTo(port))).kind).toBe('unknown');
    expect((await callOnce(c, callTo(port))).kind).toBe('success');
  });

  it('that take no calls for a while still stand', async () => {
    const { port, sessions } = await service((stream) => ok(stream));
    const c = caller({ connectTimeoutMs: 50 });
    expect((await callOnce(c, callTo(port))).kind).toBe('success');
    const settled = new Promise((resolve) => {
      sessions[0]?.settings({ maxConcurrentStreams: 0 }, resolve);
    });
    await settled;
    expect(await callOnce(c, callTo(port))).toEqual({ kind: 'notSent', reason: 'queueFull' });
    expect(c.targets()).toEqual([]);
  });

  it('that have no room for more do not make the service look broken', async () => {
    const { port, server } = await service(() => undefined, { maxConcurrentStreams: 1 });
    server.maxConnections = 1;
    const c = caller({ connectTimeoutMs: 30 });
    const running = callOnce(c, callTo(port));
    expect(await callOnce(c, callTo(port))).toEqual({ kind: 'notSent', reason: 'queueFull' });
    expect(c.targets()).toMatchObject([{ inflight: 1 }]);
    await c.close();
    await running;
  });

  it('give a call that waited for its turn as much time as all others', async () => {
    const timeouts: number[] = [];
    const { port, streams, server } = await service(
      () => undefined,
      { maxConcurrentStreams: 1 },
      '127.0.0.1',
      0,
      (headers) => timeouts.push(Number.parseInt(String(headers['grpc-timeout']), 10)),
    );
    server.maxConnections = 1;
    const c = caller();
    const first = callOnce(c, callTo(port, { timeoutMs: 5_000 }));
    await until(() => streams.length === 1);
    const second = callOnce(c, callTo(port, { timeoutMs: 5_000 }));
    const sinceMs = turnClock.monotonicMs();
    await until(() => turnClock.monotonicMs() - sinceMs > 50);
    for (const stream of streams) ok(stream);
    await until(() => streams.length === 2);
    for (const stream of streams.slice(1)) ok(stream);
    await Promise.all([first, second]);
    expect(timeouts).toEqual([5_000, 5_000]);
  });

  it('of a service that is silent for a while do not count as broken', async () => {
    const { port } = await service(() => undefined);
    const c = caller();
    const outcome = await callOnce(c, callTo(port, { timeoutMs: 30 }));
    expect(outcome).toMatchObject({ kind: 'unknown', error: { delivery: 'sent' } });
  });

  it('go to at most sixteen addresses, however many a name has', async () => {
    const { port, sessions } = await service((stream) => ok(stream), {}, '0.0.0.0');
    const addresses = Array.from({ length: 30 }, (_, number) => `127.0.0.${number + 1}`);
    const c = caller({}, addresses);
    for (let i = 0; i < 60; i += 1) {
      expect((await callOnce(c, callTo(port, {}, 'orders.test'))).kind).toBe('success');
    }
    expect(sessions.length).toBe(16);
  });

  it('are made again for calls that wait for room, though another address is silent', async () => {
    const working = await service(
      (stream, number) => {
        if (number > 0) ok(stream);
      },
      { maxConcurrentStreams: 1 },
    );
    await takeAndSayNothing('127.0.0.2', working.port);
    const c = caller({}, ['127.0.0.1', '127.0.0.2']);
    const call = () => callOnce(c, callTo(working.port, { timeoutMs: 1_500 }, 'orders.test'));
    const first = call();
    await until(() => working.streams.length === 1);
    await new Promise((resolve) => {
      working.sessions[0]?.settings({ maxConcurrentStreams: 0 }, resolve);
    });
    const second = call();
    working.sessions[0]?.destroy();
    expect((await first).kind).toBe('unknown');
    expect((await second).kind).toBe('success');
  });

  it('are made again at once when the only one breaks that worked', async () => {
    const working = await service((stream, number) => {
      if (number === 0) ok(stream);
      else if (number === 1) stream.session?.destroy();
      else ok(stream);
    });
    await takeAndSayNothing('127.0.0.2', working.port);
    const c = caller({}, ['127.0.0.2', '127.0.0.1']);
    const call = () => callOnce(c, callTo(working.port, { timeoutMs: 1_500 }, 'orders.test'));
    expect((await call()).kind).toBe('success');
    expect((await call()).kind).toBe('unknown');
    expect((await call()).kind).toBe('success');
  });

  it('are made again for the next call when nothing has come of the last attempt', async () => {
    const real = await service((stream) => ok(stream));
    const sockets: Socket[] = [];
    // It only speaks from the second connection on.
    const server = createTcpServer((socket) => {
      sockets.push(socket);
      if (sockets.length > 1) socket.pipe(connectTcp(real.port, '127.0.0.1')).pipe(socket);
    }).listen(0, '127.0.0.1');
    await once(server, 'listening');
    closing.push(() => {
      for (const socket of sockets) socket.destroy();
      server.close();
    });
    const { port } = server.address() as AddressInfo;
    const c = caller({ connectTimeoutMs: 60 }, ['127.0.0.1']);
    expect((await callOnce(c, callTo(port, {}, 'orders.test'))).kind).toBe('unknown');
    const silentSinceMs = turnClock.monotonicMs();
    await until(() => turnClock.monotonicMs() - silentSinceMs > 60);
    expect((await callOnce(c, callTo(port, {}, 'orders.test'))).kind).toBe('success');
  });

  it('are made when a name is found too late for the call that asked for it', async () => {
    const { port, sessions } = await service((stream) => ok(stream));
    const lookup: LookupFunction = (_name, _options, done) =>
      turnClock.after(100, () => done(null, [{ address: '127.0.0.1', family: 4 }]));
    const c = new GrpcCaller(
      { clock: turnClock, egress: OPEN_EGRESS, lookup },
      { ...DEFAULT_PARTICIPANTS_CONFIG, connectTimeoutMs: 30 },
    );
    closing.push(() => c.close());
    const call = callTo(port, {}, 'orders.test');
    expect((await callOnce(c, call)).kind).toBe('unknown');
    await until(() => sessions.length === 1);
    expect((await callOnce(c, call)).kind).toBe('success');
  });

  it('do not come and go with each answer of a name server', async () => {
    const one = await service((stream) => ok(stream));
    const other = await service((stream) => ok(stream), {}, '127.0.0.2', one.port);
    const clock = new ManualClock();
    const answers = [['127.0.0.1', '127.0.0.2'], ['127.0.0.2'], ['127.0.0.1'], ['127.0.0.2']];
    const channel = new GrpcChannel(`orders.test:${one.port}`, {
      clock,
      lookup: (_name, _options, done) => {
        const addresses = answers.shift() ?? [];
        answers.push(addresses);
        setImmediate(() =>
          done(
            null,
            addresses.map((address) => ({ address, family: 4 })),
          ),
        );
      },
      egress: OPEN_EGRESS,
      addressRefreshMs: 5_000,
      tls: () => undefined,
      secure: new ThreadConnections({ clock, connectTimeoutMs: 3_000, sendDelayMsMax: 150 }),
      budget: new FrameBudget(clock),
      responseBytesMax: 1_000,
      connectTimeoutMs: 3_000,
      abortCalls: () => undefined,
    });
    closing.push(() => channel.close());
    const call = () =>
      new Promise<GrpcResult>((resolve, reject) => {
        channel.take({
          write: (connection) => {
            connection.send({ ':method': 'POST', ':path': '/a/b' }, EMPTY, resolve);
          },
          notConnected: (why) => reject(new Error(why)),
        });
      });
    while (one.streams.length === 0 || other.streams.length === 0) await call();
    for (let seconds = 0; seconds < 60; seconds += 6) {
      await clock.advance(6_000);
      await call();
    }
    expect([one.sessions.length, other.sessions.length]).toEqual([1, 1]);
  });

  it('are replaced when the service sends GOAWAY, and what runs on them goes on', async () => {
    const { port, sessions, streams } = await service((stream, number) => {
      if (number > 0) ok(stream);
    });
    const c = caller();
    const first = callOnce(c, callTo(port));
    await until(() => streams.length === 1);
    // As grpc-js does. Without the close, Node would stop reading, and miss that any client has left.
    sessions[0]?.goaway(constants.NGHTTP2_NO_ERROR);
    sessions[0]?.close();
    while (sessions.length < 2) expect((await callOnce(c, callTo(port))).kind).toBe('success');
    const [running] = streams;
    if (running !== undefined) ok(running);
    expect((await first).kind).toBe('success');
    await until(() => sessions[0]?.destroyed === true);
  });

  it('are replaced when a call gets no answer and nothing else was heard', async () => {
    const { port, sessions } = await service((stream, number) => {
      if (number > 0) ok(stream);
    });
    const c = caller();
    expect((await callOnce(c, callTo(port, { timeoutMs: 30 }))).kind).toBe('unknown');
    expect((await callOnce(c, callTo(port))).kind).toBe('success');
    expect(sessions).toHaveLength(2);
  });

  it('are kept when a call gets no answer but others do', async () => {
    const { port, sessions } = await service((stream, number) => {
      if (number > 0) ok(stream);
    });
    const c = caller();
    const slow = callOnce(c, callTo(port, { timeoutMs: 200 }));
    expect((await callOnce(c, callTo(port))).kind).toBe('success');
    expect((await slow).kind).toBe('unknown');
    expect((await callOnce(c, callTo(port))).kind).toBe('success');
    expect(sessions).toHaveLength(1);
  });

  it('that break say so to their calls, and the next ones take another address', async () => {
    const one = await service((stream) => stream.session?.destroy());
    const other = await service((stream) => ok(stream), {}, '127.0.0.2', one.port);
    const c = caller({}, ['127.0.0.1', '127.0.0.2']);
    const outcomes: string[] = [];
    for (let i = 0; i < 6; i += 1) {
      const outcome = await callOnce(c, callTo(one.port, {}, 'orders.test'));
      outcomes.push(outcome.kind === 'unknown' ? outcome.detail : outcome.kind);
    }
    const broken = outcomes.filter((outcome) => outcome !== 'success');
    expect(broken.length).toBeLessThanOrEqual(1);
    for (const why of broken) expect(why).toMatch(/got no answer/);
    expect(other.streams.length).toBeGreaterThanOrEqual(5);
  });

  it('are closed when a service no longer reads', async () => {
    const window = Buffer.from([0, 4, 0x7f, 0xff, 0xff, 0xff]);
    const open: Socket[] = [];
    const errors: unknown[] = [];
    const server = createTcpServer((socket) => {
      open.push(socket);
      socket.on('error', (error) => errors.push(error));
      socket.pause();
      socket.write(frame({ type: 4, flags: 0, streamId: 0, payload: window }));
      socket.write(
        frame({ type: 8, flags: 0, streamId: 0, payload: window.subarray(2).fill(0x3f) }),
      );
    }).listen(0, '127.0.0.1');
    await once(server, 'listening');
    closing.push(() => server.close());
    const { port } = server.address() as AddressInfo;
    const c = caller();
    const call = callTo(port, { payload: new Uint8Array(8_000_000), timeoutMs: 100 });
    expect((await callOnce(c, call)).kind).toBe('unknown');
    await until(() => {
      open[0]?.write(PING);
      return errors.length > 0;
    });
  });

  it.each([
    ['', ANSWER],
    [', also after it has said goodbye', Buffer.concat([ANSWER, GOODBYE])],
  ])('are closed when a service does not close its side%s', async (_when, answer) => {
    const sockets: Socket[] = [];
    const errors: unknown[] = [];
    const server = createTcpServer({ allowHalfOpen: true }, (socket) => {
      sockets.push(socket);
      socket.on('error', (error) => errors.push(error));
      socket.write(frame({ type: 4, flags: 0, streamId: 0 }));
      socket.on('data', (bytes) => {
        // Headers are packed; the message is not.
        if (bytes.includes('please')) socket.write(answer);
      });
    }).listen(0, '127.0.0.1');
    await once(server, 'listening');
    closing.push(() => {
      for (const socket of sockets) socket.destroy();
      server.close();
    });
    const { port } = server.address() as AddressInfo;
    const call = callTo(port, { payload: Buffer.from('please') });
    expect((await callOnce(caller({ grpcIdleMs: 10 }), call)).kind).toBe('success');
    await until(() => {
      sockets[0]?.write(PING);
      return errors.length > 0;
    });
  });
});
