// Connections to raw loopback services: when they are opened, used again and closed.

import { once } from 'node:events';
import type { Socket } from 'node:net';
import { describe, expect, it } from 'vitest';
import { FairScheduler } from '../../../../../src/server/participants/fair-scheduler.ts';
import { ConnectionBudget } from '../../../../../src/server/participants/http/connection-budget.ts';
import { realClock } from '../../../../support/scheduler-clock.ts';
import { until } from '../../../../support/scheduler-http.ts';
import {
  answering,
  Call,
  called,
  closeAfterEach,
  OK,
  pool,
  type Service,
  service,
} from './pool-fixture.ts';

closeAfterEach();

describe('a connection', () => {
  it('is used again, and no call shares one', async () => {
    const s = await answering(OK);
    const p = pool(s.origin);
    await Promise.all([called(p), called(p), called(p)]);
    expect(s.sockets).toHaveLength(3);
    for (let i = 0; i < 5; i += 1)
      expect((await called(p)).events).toEqual(['start', '200', 'end']);
    await Promise.all([called(p), called(p), called(p)]);
    expect(s.sockets).toHaveLength(3);
  });

  it('outlasts a request that undici rejects', async () => {
    const s = await answering(OK);
    const p = pool(s.origin);
    await Promise.all([called(p), called(p)]);
    const invalid = await called(p, new Call({ headers: ['X-Test', '\x01'] }));
    expect([invalid.events, invalid.error?.code]).toEqual([['error'], 'UND_ERR_INVALID_ARG']);
    await Promise.all([called(p), called(p)]);
    expect(s.sockets).toHaveLength(2);
  });

  it('is used again by a call that begins when another ends', async () => {
    const s = await answering(OK);
    const p = pool(s.origin);
    const second = new Call();
    await called(p, new Call({ whenEnded: () => p.dispatch(second) }));
    await until(() => second.isOver);
    expect(second.events).toEqual(['start', '200', 'end']);
    expect(s.sockets).toHaveLength(1);
  });

  it.each([
    ['after it said so', 'HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 2\r\n\r\nok'],
    ['soon', 'HTTP/1.1 200 OK\r\nKeep-Alive: timeout=2\r\nContent-Length: 2\r\n\r\nok'],
    ['and sent too much', `${OK}${OK}`],
  ])('is left alone when the service closes it %s', async (_name, text) => {
    const s = await answering(text);
    const p = pool(s.origin);
    await called(p);
    await called(p);
    expect(s.sockets).toHaveLength(2);
    await until(() => s.sockets.every((socket) => socket.destroyed));
  });

  it('that the service closes without a word is not used for the next call', async () => {
    const s = await service((socket) => void socket.end(OK));
    const p = pool(s.origin);
    const next = new Call();
    await called(p, new Call({ whenEnded: () => p.dispatch(next) }));
    await until(() => next.isOver);
    expect(next.events).toEqual(['start', '200', 'end']);
  });

  it('on which an answer comes that nobody asked for is not used for the next call', async () => {
    const s = await answering(OK);
    const p = pool(s.origin);
    await called(p);
    s.sockets[0]?.write('HTTP/1.1 409 Conflict\r\nContent-Length: 0\r\n\r\n');
    await until(() => s.sockets[0]?.destroyed === true);
    expect((await called(p)).events).toEqual(['start', '200', 'end']);
  });

  it('on which an answer waits for its turn that nobody asked for is not used either', async () => {
    const s = await service((socket) => {
      if (s.received.join('').match(/POST/g)?.length === 1) socket.write(OK);
    });
    // The turns of a busy node: the test says when the next one begins.
    let nowMs = 0;
    const deferred: (() => void)[] = [];
    const scheduler = new FairScheduler({
      ...realClock,
      monotonicMs: () => nowMs,
      defer: (run) => void deferred.push(run),
    });
    const nextTurn = () => {
      nowMs += 1;
      for (const run of deferred.splice(0)) run();
    };
    // The connection does not expire during the test.
    const p = pool(s.origin, { keepAliveMs: 600_000 }, { scheduler });
    await called(p);
    nextTurn();
    scheduler.mayContinue({ target: 'another', proceed: () => undefined, isWaiting: false });
    nowMs += 5;
    s.sockets[0]?.write(OK);
    await until(() => s.sockets[0]?.destroyed === true);
    const next = new Call();
    p.dispatch(next);
    await until(() => s.received.join('').match(/POST/g)?.length === 2);
    nextTurn();
    s.sockets[1]?.write('HTTP/1.1 409 No\r\nContent-Length: 0\r\n\r\n');
    await until(() => next.isOver);
    expect(next.events).toEqual(['start', '409', 'end']);
  });

  it('on which a service answered before it had read the whole request is not used again', async () => {
    const s = await service((socket) => {
      socket.pause();
      socket.write(OK);
    });
    const calls = pool(s.origin);
    await called(calls, new Call({ body: new Uint8Array(32 * 1024 * 1024) }));
    expect((await called(calls)).events).toEqual(['start', '200', 'end']);
    expect(s.sockets).toHaveLength(2);
  });

  it('is closed when it was idle for too long', async () => {
    const s = await answering(OK);
    const p = pool(s.origin, { keepAliveMs: 30 });
    await Promise.all([called(p), called(p)]);
    await until(() => s.sockets.every((socket) => socket.destroyed));
    expect((await called(p)).events).toEqual(['start', '200', 'end']);
  });

  it('that was opened for a call given up in the meantime serves the next one', async () => {
    const s = await answering(OK);
    const p = pool(s.origin);
    const reason = new Error('given up');
    const given = await called(
      p,
      new Call({ whenStarted: (controller) => controller.abort(reason) }),
    );
    expect(given.events).toEqual(['start', 'error']);
    expect(given.error).toBe(reason);
    expect((await called(p)).events).toEqual(['start', '200', 'end']);
    expect(s.sockets).toHaveLength(1);
    expect(s.received[0]?.match(/POST/g)).toHaveLength(1);
  });
});

it('P8: idle connections make room for those to other services, and busy ones stay', async () => {
  const budget = new ConnectionBudget(10);
  const callAll = (s: Service, count: number) => {
    const p = pool(s.origin, { keepAliveMs: 600_000 }, { budget });
    const calls = Array.from({ length: count }, () => new Call());
    for (const call of calls) p.dispatch(call);
    return { p, calls };
  };
  const openAt = ({ sockets }: Service) => sockets.filter(({ closed }) => !closed).length;
  const [busy, first, second] = [
    await service(() => undefined),
    await answering(OK),
    await answering(OK),
  ];
  const hanging = callAll(busy, 2);
  const { p } = callAll(first, 8);
  await until(() => p.idleCount === 8);
  await new Promise(setImmediate);
  const { calls } = callAll(second, 6);
  await until(() => calls.every(({ isOver }) => isOver) && openAt(first) === 2);
  expect([p.idleCount, openAt(busy), openAt(second)]).toEqual([2, 2, 6]);
  expect(hanging.calls.filter(({ isOver }) => isOver)).toEqual([]);
});

describe('a service that closes idle connections early', () => {
  /** Its clock moves only when the test says so. */
  async function afterOneCall(answer: (socket: Socket, text: string) => void) {
    const time = { nowMs: 0 };
    const s = await service(answer);
    const clock = Object.create(realClock, {
      monotonicMs: { value: () => time.nowMs },
    }) as typeof realClock;
    const p = pool(s.origin, {}, { clock });
    const socketsAfter = async (idleMs: number): Promise<number> => {
      await new Promise<void>((resolve) => realClock.defer(resolve));
      time.nowMs += idleMs;
      expect((await called(p)).error).toBeUndefined();
      await new Promise<void>((resolve) => realClock.defer(resolve));
      return s.sockets.length;
    };
    await socketsAfter(0);
    return { s, p, time, socketsAfter };
  }

  it.each([
    ['silently', ''],
    ['with a 408', 'HTTP/1.1 408 Request Timeout\r\n\r\n'],
  ])('%s has them kept for half that time, for an hour', async (_how, words) => {
    const { s, time, socketsAfter } = await afterOneCall((socket) => void socket.write(OK));
    time.nowMs += 2_000;
    await once(s.sockets[0]!.end(words), 'close');
    await socketsAfter(0);
    expect([await socketsAfter(900), await socketsAfter(1_100)]).toEqual([2, 3]);
    expect([await socketsAfter(3_600_000), await socketsAfter(3_000)]).toEqual([4, 4]);
  });

  it('does not get the call again that has crossed the close, and teaches the same', async () => {
    const { s, p, time, socketsAfter } = await afterOneCall((socket, text) =>
      text.includes('/crossing') ? socket.end() : socket.write(OK),
    );
    time.nowMs += 2_000;
    expect((await called(p, new Call({ path: '/crossing' }))).error).toBeDefined();
    await socketsAfter(0);
    expect(await socketsAfter(1_100)).toBe(3);
    expect(s.received.join().match(/crossing/g)).toHaveLength(1);
  });

  it('still has them reused under load after a restart', async () => {
    const { s, socketsAfter } = await afterOneCall((socket) => void socket.write(OK));
    await once(s.sockets[0]!.end(), 'close');
    await socketsAfter(0);
    expect(await socketsAfter(200)).toBe(2);
  });
});
