// How long the idle connections of a large pool are kept.

import { once } from 'node:events';
import type { Socket } from 'node:net';
import { expect, it, onTestFinished, vi } from 'vitest';
import { ReusePolicy } from '../../../../src/server/participants/http/reuse-policy.ts';
import { DEFAULT_PARTICIPANTS_CONFIG } from '../../../../src/server/participants/index.ts';
import { realClock } from '../../../support/scheduler-clock.ts';
import { branchCall, callOnce } from '../../../support/scheduler-http.ts';
import { rawService, response, secureCallers } from '../../../support/secure-callers.ts';

/** A pool whose only connection counts as `size` connections, and whose clock the test advances. */
async function poolOf(size: number, scheme: 'http' | 'https', headers = '', config = {}) {
  const monotonicMs = realClock.monotonicMs.bind(realClock);
  let offsetMs = 0;
  const clock = vi.spyOn(realClock, 'monotonicMs');
  clock.mockImplementation(() => monotonicMs() + offsetMs);
  onTestFinished(() => clock.mockRestore());
  const used: Socket[] = [];
  const { origin, connections } = await rawService(scheme, (socket) => {
    used.push(socket);
    socket.write(response(200, '', headers));
  });
  const keepAliveMsPerTlsConnection =
    size * DEFAULT_PARTICIPANTS_CONFIG.keepAliveMsPerTlsConnection;
  const { http } = await secureCallers({ watchMs: 0, keepAliveMsPerTlsConnection, ...config });
  const advance = (ms: number) => {
    offsetMs += ms;
  };
  async function isReusedAfter(idleMs: number) {
    const before = connections.length;
    advance(idleMs);
    expect((await callOnce(http, branchCall(origin))).kind).toBe('success');
    await new Promise<void>((resolve) => realClock.defer(resolve));
    return connections.length === before;
  }
  await isReusedAfter(0);
  return { isReusedAfter, advance, used, http, origin, connections };
}

it.each([
  [400, 'https', 5_000, false],
  [3_000, 'https', 20_000, true],
  [3_000, 'https', 31_000, false],
  [10_000, 'https', 48_000, true],
  [10_000, 'https', 51_000, false],
  [3_000, 'http', 5_000, false],
] as const)('%i %s connections are reused after %i ms: %s', async (size, scheme, ms, isReused) => {
  const { isReusedAfter } = await poolOf(size, scheme);
  expect(await isReusedAfter(ms)).toBe(isReused);
});

it.each([0, 3_999, 4_001])(
  'keepAliveMs %i is a strict limit for a large pool',
  async (keepAliveMs) => {
    const { isReusedAfter } = await poolOf(3_000, 'https', '', { keepAliveMs });
    expect(await isReusedAfter(keepAliveMs + 1)).toBe(false);
  },
);

it('the time grows with the number of open connections', async () => {
  const { isReusedAfter, http, origin, connections } = await poolOf(300, 'https');
  await Promise.all(Array.from({ length: 4 }, () => callOnce(http, branchCall(origin))));
  await new Promise<void>((resolve) => realClock.defer(resolve));
  expect(connections).toHaveLength(4);
  expect(await isReusedAfter(6_000)).toBe(true);
});

it('a timeout that the service announces limits a large pool too', async () => {
  const { used } = await poolOf(10_000, 'https', 'Keep-Alive: timeout=3\r\n');
  await expect.poll(() => used[0]!.closed, { timeout: 20_000 }).toBe(true);
});

it.each([
  [4_500, 2_500, 4_100],
  [20_000, 6_000, 15_000],
])(
  'after a close at %i ms, reuses at %i ms, but not at %i ms',
  async (closeMs, earlyMs, lateMs) => {
    const { isReusedAfter, advance, used } = await poolOf(3_000, 'https');
    advance(closeMs);
    await once(used[0]!.end(), 'close');
    await isReusedAfter(0);
    expect([await isReusedAfter(earlyMs), await isReusedAfter(lateMs)]).toEqual([true, false]);
  },
);

it('closes the other idle connections early too, when the service has closed one', async () => {
  const { http, origin, used } = await poolOf(10_000, 'https');
  await Promise.all([callOnce(http, branchCall(origin)), callOnce(http, branchCall(origin))]);
  await new Promise<void>((resolve) => realClock.defer(resolve));
  const [first, second] = new Set(used);
  first!.end();
  await expect.poll(() => second!.closed).toBe(true);
});

it('a request that this node has delayed does not shorten the idle time', async () => {
  const limitIdleTime = vi.spyOn(ReusePolicy.prototype, 'limitIdleTime');
  onTestFinished(() => limitIdleTime.mockRestore());
  const { origin, connections } = await rawService('https', (socket) =>
    socket.write(response(200)),
  );
  const { http } = await secureCallers({ sendDelayMsMax: -1 });
  expect((await callOnce(http, branchCall(origin))).kind).not.toBe('success');
  expect(connections).not.toEqual([]);
  expect(limitIdleTime).not.toHaveBeenCalled();
});

it('leaves no idle timer behind when the idle time is shortened', async () => {
  const after = realClock.after.bind(realClock);
  const pending = new Set<object>();
  const spy = vi.spyOn(realClock, 'after').mockImplementation((ms, run) => {
    const [timer, cancel] = [{}, after(ms, run)];
    if (ms > 45_000 && ms < 55_000) pending.add(timer);
    return () => {
      pending.delete(timer);
      cancel();
    };
  });
  onTestFinished(() => spy.mockRestore());
  const { http, origin, used } = await poolOf(10_000, 'https');
  await Promise.all([callOnce(http, branchCall(origin)), callOnce(http, branchCall(origin))]);
  await new Promise<void>((resolve) => realClock.defer(resolve));
  expect(pending.size).toBe(1);
  const [first, second] = new Set(used);
  first!.end();
  await expect.poll(() => second!.closed).toBe(true);
  expect(pending.size).toBe(0);
});
