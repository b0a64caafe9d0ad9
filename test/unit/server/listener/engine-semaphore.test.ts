import { expect, it } from 'vitest';
import { EngineSemaphore } from '../../../../src/server/listener/engine-semaphore.ts';
import { ManualClock } from '../../../support/manual-clock.ts';

const TIMEOUT_MS = 5_000;

/** All permits are taken, and 20 are released in each tick of 100 ms. Resolves to each tick's waits. */
async function offer(arrivals: readonly number[], mayShed = true) {
  const clock = new ManualClock();
  const semaphore = new EngineSemaphore(clock, 0);
  const ticks = [];
  for (const length of [...arrivals, ...repeated(0, 50)]) {
    ticks.push(Promise.all(Array.from({ length }, () => semaphore.acquire(TIMEOUT_MS, mayShed))));
    await clock.advance(100);
    for (let count = 0; count < 20; count += 1) semaphore.release();
  }
  return (await Promise.all(ticks)).map((tick) =>
    tick.flatMap((leftMs) => (leftMs === undefined ? [] : TIMEOUT_MS - leftMs)),
  );
}

function repeated(count: number, length: number) {
  return Array.from({ length }, () => count);
}

it('serves at its capacity within 1 s, from 6 s into an overload', async () => {
  const waitsMs = (await offer(repeated(60, 300))).slice(60).flat();
  expect(Math.max(...waitsMs)).toBeLessThan(1_000);
  expect(waitsMs.length).toBeGreaterThan(0.9 * 20 * 240);
});

it('in an overload, queues as many sagas as it serves in 60 ms', async () => {
  const clock = new ManualClock();
  const semaphore = new EngineSemaphore(clock, 0);
  for (let count = 0; count < 396; count += 1) void semaphore.acquire(60_000, true);
  // The last of these arrivals finds the overload. Then two requests are served for each millisecond.
  for (let count = 0; count < 4; count += 1) {
    await clock.advance(500);
    void semaphore.acquire(TIMEOUT_MS);
  }
  for (let count = 0; count < 400; count += 1) semaphore.release();
  await clock.advance(200);
  const sagas = Array.from({ length: 200 }, () => semaphore.acquire(TIMEOUT_MS, true));
  for (let count = 0; count < 200; count += 1) semaphore.release();
  expect((await Promise.all(sagas)).filter((leftMs) => leftMs !== undefined)).toHaveLength(120);
});

it('queues a whole burst, also after an overload', async () => {
  const ticks = await offer([600, ...repeated(60, 200), ...repeated(0, 50), 600]);
  expect([ticks[0]?.length, ticks[251]?.length]).toEqual([600, 600]);
});

it('never sheds the requests of accepted transactions', async () => {
  expect((await offer([400, ...repeated(20, 200)], false)).flat()).toHaveLength(4_400);
});

it('queues sagas behind a flood of requests that it cannot shed', async () => {
  const clock = new ManualClock();
  const semaphore = new EngineSemaphore(clock, 0);
  const sagas = [];
  for (let tick = 0; tick < 250; tick += 1) {
    const arrivals = tick === 0 ? 400 : 19;
    for (let count = 0; count < arrivals; count += 1) void semaphore.acquire(TIMEOUT_MS);
    if (tick < 200) sagas.push(semaphore.acquire(TIMEOUT_MS, true));
    await clock.advance(100);
    for (let count = 0; count < 20; count += 1) semaphore.release();
  }
  expect(await Promise.all(sagas)).not.toContain(undefined);
});
