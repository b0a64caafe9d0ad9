// How long the idle connections of a large pool are kept.

import { once } from 'node:events';
import type { Socket } from 'node:net';
import { expect, it, onTestFinished, vi } from 'vitest';
import { realClock } from '../../../support/scheduler-clock.ts';
import { branchCall, callOnce } from '../../../support/scheduler-http.ts';
import { rawService, response, secureCallers } from '../../../support/secure-callers.ts';

/** A pool whose only connection counts as `size` connections, and whose clock the test advances. */
async function poolOf(size: number, scheme: 'http' | 'https', headers = '') {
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
  const { http } = await secureCallers({ watchMs: 0, keepAliveMsPerTlsConnection: 10 * size });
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
  return { isReusedAfter, advance, used };
}

it.each([
  [400, 'https', 5_000, false],
  [3_000, 'https', 20_000, true],
  [3_000, 'https', 31_000, false],
  [10_000, 'https', 40_000, true],
  [10_000, 'https', 51_000, false],
  [3_000, 'http', 5_000, false],
] as const)('%i %s connections are reused after %i ms: %s', async (size, scheme, ms, isReused) => {
  const { isReusedAfter } = await poolOf(size, scheme);
  expect(await isReusedAfter(ms)).toBe(isReused);
});

it('a timeout that the service announces limits a large pool too', async () => {
  const { isReusedAfter } = await poolOf(3_000, 'https', 'Keep-Alive: timeout=20\r\n');
  expect([await isReusedAfter(10_000), await isReusedAfter(19_000)]).toEqual([true, false]);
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
