// What a client sends to a cluster that sheds load.

import { expect, it } from 'vitest';
import {
  FAILOVER_DEFAULTS,
  Failover,
  OverloadError,
} from '../../../src/client/coordinator/failover.ts';
import { SeededRandom } from '../../support/raft-memory.ts';

/** Sends `count` requests at once, on a virtual clock. */
async function send(count: number, admits: (nowMs: number) => boolean) {
  let nowMs = 0;
  const timers = new Set<{ atMs: number; run: () => void }>();
  const after = (ms: number, run: () => void) => {
    const timer = { atMs: nowMs + ms, run };
    timers.add(timer);
    return () => timers.delete(timer);
  };
  const random = new SeededRandom(1);
  const options = { ...FAILOVER_DEFAULTS, endpoints: ['a', 'b', 'c'] };
  const failover = new Failover(options, {
    clock: { nowMs: () => nowMs, after },
    random: () => random.next(),
  } as never);
  const attemptsMs: number[] = [];
  const attempt = async () => {
    attemptsMs.push(nowMs);
    if (!admits(nowMs)) throw new OverloadError('overloaded', 'none');
  };
  const results = Promise.allSettled(Array.from({ length: count }, () => failover.run(attempt)));
  for (; nowMs <= options.totalTimeoutMs; nowMs += 50) {
    for (const timer of timers) if (timer.atMs <= nowMs && timers.delete(timer)) timer.run();
    await new Promise(setImmediate);
  }
  return { retriesMs: attemptsMs.slice(count), results: await results };
}

it('a lasting overload gets few retries, none at once, and the outcome is none', async () => {
  const { retriesMs, results } = await send(1_000, () => false);
  expect(retriesMs.length).toBeLessThanOrEqual(400);
  expect(Math.min(...retriesMs)).toBeGreaterThanOrEqual(500);
  expect(new Set(retriesMs.slice(0, 100)).size).toBeGreaterThan(1);
  for (const result of results)
    expect(result).toMatchObject({ reason: { name: 'UnavailableError', outcome: 'none' } });
  expect((results[0] as PromiseRejectedResult).reason).toHaveProperty(
    'message',
    expect.stringMatching(/^the cluster is overloaded, after \d+ attempts/),
  );
});

it('a burst that was shed succeeds once the cluster has room', async () => {
  const { results } = await send(3_000, (nowMs) => nowMs > 3_000);
  expect(results.filter(({ status }) => status === 'rejected')).toEqual([]);
});
