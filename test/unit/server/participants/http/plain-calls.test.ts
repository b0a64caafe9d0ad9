// Calls of raw loopback services: what is sent, and what a call is told when its connection breaks.

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer as createSecureServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { text as textOf } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { describe, expect, it, onTestFinished } from 'vitest';
import { FairScheduler } from '../../../../../src/server/participants/fair-scheduler.ts';
import { ThreadConnections } from '../../../../../src/server/participants/http/thread-connections.ts';
import { PacedReading } from '../../../../../src/server/participants/paced-reading.ts';
import { realClock } from '../../../../support/scheduler-clock.ts';
import { holdUp, until } from '../../../../support/scheduler-http.ts';
import { SOCKET_THREAD } from '../../../../support/socket-thread.ts';
import {
  answering,
  Call,
  called,
  closeAfterEach,
  OK,
  pool,
  servers,
  service,
} from './pool-fixture.ts';

closeAfterEach();

describe('a request', () => {
  it('has its length, in one part or in many, small or large', async () => {
    const s = await answering(OK);
    const p = pool(s.origin);
    const head = `POST /act?gid=1 HTTP/1.1\r\nhost: ${s.origin.slice(7)}\r\nconnection: keep-alive\r\nX-Test: a\r\n`;
    await called(p);
    await called(p, new Call({ body: Buffer.from('{"a":1}') }));
    await called(p, new Call({ body: [Buffer.from('{"a":'), Buffer.from('1}')] }));
    await called(p, new Call({ method: 'GET' }));
    expect(s.received).toEqual([
      `${head}content-length: 0\r\n\r\n` +
        `${head}content-length: 7\r\n\r\n{"a":1}`.repeat(2) +
        `${head.replace('POST', 'GET')}\r\n`,
    ]);
    const large = Buffer.alloc(300_000, 'x');
    const sink = await service((socket) => {
      if ((sink.received[0]?.length ?? 0) > 600_000) socket.write(OK);
    });
    await called(pool(sink.origin), new Call({ body: [large, large] }));
    expect(sink.received[0]?.endsWith(`content-length: 600000\r\n\r\n${'x'.repeat(600_000)}`)).toBe(
      true,
    );
  });

  it.each([
    ['a path with a space', { path: '/a b' }],
    ['a path with a new line', { path: '/a\r\nX:' }],
    ['a path with a letter of two bytes', { path: '/\u010a' }],
    ['a name with a colon', { headers: ['a:b', 'c'] }],
    ['a name without letters', { headers: ['', 'c'] }],
    ['a value with a new line', { headers: ['a', 'b\nc: d'] }],
    ['a value with a NUL', { headers: ['a', 'b\0'] }],
    ['a value with a letter of two bytes', { headers: ['a', 'b\u010a'] }],
    ['an encoding of its own', { headers: ['Transfer-Encoding', 'chunked'] }],
  ] as const)('with %s is refused, and nothing is sent', async (_name, over) => {
    const s = await answering(OK);
    const call = await called(pool(s.origin), new Call(over as Partial<Call>));
    expect(call.events).toEqual(['error']);
    expect(call.error).toMatchObject({ code: 'UND_ERR_INVALID_ARG' });
    expect(s.sockets).toHaveLength(0);
  });
});

describe('a call is told once', () => {
  it('that nobody listens', async () => {
    const s = await answering(OK);
    const [server] = servers.splice(0);
    server?.close();
    await once(server!, 'close');
    const call = await called(pool(s.origin));
    expect(call.events).toEqual(['error']);
    expect(call.error).toMatchObject({ code: 'ECONNREFUSED' });
  });

  it('that no address was found in time', async () => {
    const call = await called(
      pool('http://localhost:1', { connectTimeoutMs: 20 }, { lookup: () => undefined }),
    );
    expect(call.events).toEqual(['error']);
    expect(call.error).toMatchObject({ code: 'UND_ERR_CONNECT_TIMEOUT' });
  });

  it('that no connection came about in time', async () => {
    const s = await answering(OK);
    const after = (_delayMs: number, run: () => void) => {
      queueMicrotask(run);
      return () => undefined;
    };
    // The time is over before any socket is looked at.
    const clock = { ...realClock, after, defer: queueMicrotask };
    const call = await called(pool(s.origin, {}, { clock }));
    expect(call.events).toEqual(['error']);
    expect(call.error).toMatchObject({ code: 'UND_ERR_CONNECT_TIMEOUT' });
  });

  it('but not when the connection came about while this process was held up', async () => {
    const s = await answering(OK);
    const p = pool(s.origin, { connectTimeoutMs: 50 });
    const call = new Call();
    p.dispatch(call);
    // The pool begins to connect in the next turn. Then nothing runs until the time is over.
    setImmediate(() => holdUp(100));
    await until(() => call.isOver);
    expect(call.events).toEqual(['start', '200', 'end']);
  });

  it.each([
    ['before it answers', ''],
    ['within the headers', 'HTTP/1.1 200 OK\r\nContent-'],
    ['within the body', 'HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\nok'],
    ['within a chunk', 'HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nok'],
    ['before the last chunk', 'HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nok\r\n'],
  ])(
    'that the service closes the connection %s; the request is not repeated',
    async (_name, text) => {
      const s = await service((socket) => void socket.end(text));
      const call = await called(pool(s.origin));
      expect(call.events.filter((event) => event !== '200')).toEqual(['start', 'error']);
      expect(call.error).toMatchObject({ code: 'UND_ERR_SOCKET', message: 'other side closed' });
      expect(s.received.join('').match(/POST/g)).toHaveLength(1);
    },
  );

  it('that the service resets the connection', async () => {
    const s = await service((socket) => void socket.resetAndDestroy());
    const call = await called(pool(s.origin));
    expect(call.events).toEqual(['start', 'error']);
    expect(call.error?.message).toContain('ECONNRESET');
  });

  it('that the answer is none', async () => {
    const s = await answering('SSH-2.0-OpenSSH_9.2\r\n');
    const call = await called(pool(s.origin));
    expect(call.events).toEqual(['start', 'error']);
    await until(() => s.sockets[0]?.destroyed === true);
  });

  it('that it was broken off, and its connection is closed', async () => {
    const s = await service(() => undefined);
    const p = pool(s.origin);
    const call = new Call();
    p.dispatch(call);
    await until(() => s.received[0] !== undefined && s.received[0] !== '');
    const reason = new Error('given up');
    call.controller?.abort(reason);
    expect(call.events).toEqual(['start', 'error']);
    expect(call.error).toBe(reason);
    await until(() => s.sockets[0]?.destroyed === true);
    expect(call.events).toHaveLength(2);
  });

  it('that the pool closes, wherever the call is', async () => {
    const s = await service(() => undefined);
    const p = pool(s.origin);
    const calls = [new Call(), new Call()];
    p.dispatch(calls[0]!);
    await until(() => s.received[0] !== undefined && s.received[0] !== '');
    p.dispatch(calls[1]!);
    await p.close();
    const late = await called(p);
    for (const call of [...calls, late]) {
      expect(call.events.filter((event) => event !== 'start')).toEqual(['error']);
      expect(call.error).toMatchObject({ code: 'UND_ERR_DESTROYED' });
    }
  });
});

it('reads a long answer piece by piece, and lets others go on in between', async () => {
  const length = 8 * 1024 * 1024;
  const s = await answering(
    `HTTP/1.1 200 OK\r\nContent-Length: ${length}\r\n\r\n${'x'.repeat(length)}`,
  );
  const deferred: (() => void)[] = [];
  let nowMs = 0;
  // Each look at the clock takes a millisecond, and turns end when the test says so.
  const slow = { ...realClock, monotonicMs: () => nowMs++ };
  const reading = new PacedReading({ ...slow, defer: (run) => void deferred.push(run) });
  const p = pool(s.origin, {}, { reading });
  const call = new Call();
  p.dispatch(call);
  let turnCount = 0;
  await until(() => {
    const before = call.text.length;
    turnCount += 1;
    for (const run of deferred.splice(0)) run();
    expect(call.text.length - before).toBeLessThanOrEqual(256 * 1024);
    return call.isOver;
  });
  expect(call.text).toHaveLength(length);
  expect(turnCount).toBeGreaterThan(length / (256 * 1024));
});

/** Turns that have no time left; `pass` ends the present one. */
function shortSlices() {
  const deferred: (() => void)[] = [];
  let nowMs = 0;
  const clock = { ...realClock, monotonicMs: () => (nowMs += 5) };
  const scheduler = new FairScheduler({ ...clock, defer: (run) => void deferred.push(run) });
  scheduler.mayContinue({ target: 'another', proceed: () => undefined, isWaiting: false });
  const pass = (): void => {
    for (const run of deferred.splice(0)) run();
  };
  return { scheduler, pass };
}

it('a refusal that waits for its turn counts, although the connection breaks meanwhile', async () => {
  const s = await service((socket) => {
    socket.pause();
    socket.write('HTTP/1.1 409 Conflict\r\nContent-Length: 7\r\n\r\nFAILURE');
  });
  const { scheduler, pass } = shortSlices();
  const p = pool(s.origin, {}, { scheduler });
  const call = new Call({ body: Buffer.alloc(20_000_000) });
  p.dispatch(call);
  await until(() => call.controller?.hasUnread === true);
  for (const socket of s.sockets) socket.resetAndDestroy();
  // Writing fails, and then the turn comes.
  for (let turn = 0; turn < 20; turn += 1) await new Promise((resolve) => setImmediate(resolve));
  await until(() => {
    pass();
    return call.isOver;
  });
  expect(call.events).toEqual(['start', '409', 'end']);
  expect(call.text).toBe('FAILURE');
});

it('a pool that closes tells also the calls that waited to hear that their connection is broken', async () => {
  const s = await service(() => undefined);
  const { scheduler } = shortSlices();
  const p = pool(s.origin, {}, { scheduler });
  const calls = Array.from({ length: 20 }, () => new Call());
  for (const call of calls) p.dispatch(call);
  await until(() => s.received.filter((text) => text !== '').length === calls.length);
  const closed = Promise.all(s.sockets.map((socket) => once(socket, 'close')));
  for (const socket of s.sockets) socket.resetAndDestroy();
  await closed;
  for (let turn = 0; turn < 20; turn += 1) await new Promise((resolve) => setImmediate(resolve));
  void p.close();
  expect(calls.filter(({ isOver }) => !isOver)).toEqual([]);
});

it('tells the calls of a service that dies one by one, and lets others go on in between', async () => {
  const s = await service(() => undefined);
  const deferred: (() => void)[] = [];
  let nowMs = 0;
  // Each look at the clock takes a millisecond, and turns end when the test says so.
  const slow = { ...realClock, monotonicMs: () => nowMs++ };
  const scheduler = new FairScheduler({ ...slow, defer: (run) => void deferred.push(run) });
  const p = pool(s.origin, {}, { scheduler });
  const calls = Array.from({ length: 50 }, () => new Call());
  for (const call of calls) p.dispatch(call);
  const toldCount = () => calls.filter(({ isOver }) => isOver).length;
  await until(() => s.received.filter((text) => text !== '').length === calls.length);
  for (const socket of s.sockets) socket.destroy();
  let mostAtOnce = 0;
  let before = 0;
  await until(() => {
    for (const run of deferred.splice(0)) run();
    const told = toldCount();
    mostAtOnce = Math.max(mostAtOnce, told - before);
    before = told;
    return told === calls.length;
  });
  expect(mostAtOnce).toBeLessThan(10);
});

it('sends the same to services with TLS', async () => {
  const pem = (name: string): Buffer =>
    readFileSync(
      fileURLToPath(new URL(`../../../../support/fixtures/tls/${name}`, import.meta.url)),
    );
  const bodies: string[] = [];
  const identity = { cert: pem('server.pem'), key: pem('server-key.pem') };
  const server = createSecureServer(identity, (request, response) => {
    void textOf(request).then((body) => {
      bodies.push(`${request.headers['content-length']} ${body}`);
      response.end('ok');
    });
  });
  servers.push(server.listen(0, '127.0.0.1'));
  await once(server, 'listening');
  // By name: an address is none in TLS.
  const origin = `https://localhost:${(server.address() as AddressInfo).port}`;
  const longTimeouts = { connectTimeoutMs: 30_000, sendDelayMsMax: 30_000 };
  const threads = new ThreadConnections({
    clock: realClock,
    ...longTimeouts,
    trustedCas: pem('authority.pem').toString(),
    threadFile: SOCKET_THREAD,
  });
  onTestFinished(() => threads.close());
  const secure = pool(origin, {}, { threads });
  const parts = [Buffer.from('{"a":'), Buffer.from('1}')];
  for (const body of [parts, Buffer.concat(parts)]) {
    const call = await called(secure, new Call({ body }));
    expect(call).toMatchObject({ events: ['start', '200', 'end'], text: 'ok' });
  }
  expect(bodies).toEqual(['7 {"a":1}', '7 {"a":1}']);
});

it('takes no response without a length for whole if its connection was reset', async () => {
  const s = await answering('HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n{"dtm_result":"FAIL');
  const call = new Call();
  pool(s.origin).dispatch(call);
  await until(() => call.text !== '');
  s.sockets[0]?.resetAndDestroy();
  await until(() => call.isOver);
  expect(call.events).toEqual(['start', '200', 'error']);
});

it('reads a 204 that announces a body, and does not reuse its connection', async () => {
  const s = await answering('HTTP/1.1 204 No Content\r\nContent-Length: 2\r\n\r\n');
  const p = pool(s.origin);
  await called(p);
  expect([(await called(p)).events, s.sockets.length]).toEqual([['start', '204', 'end'], 2]);
});

it('keeps its connection for another Host, and for a DELETE with a body', async () => {
  const s = await answering(OK);
  const p = pool(s.origin);
  await called(p, new Call({ headers: ['Host', 'bank.test'] }));
  await called(p, new Call({ method: 'DELETE', body: Buffer.from('{}') }));
  await called(p);
  expect(s.received).toEqual([expect.stringContaining('host: bank.test\r\n')]);
});
