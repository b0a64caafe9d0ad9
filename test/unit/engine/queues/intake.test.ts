// How many runs a worker gets, by what their steps wait for. All times are those of a manual clock.

import { describe, expect, it } from 'vitest';
import { Intake, STARTING_LINE } from '../../../../src/engine/queues/intake.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { poolOf, type Work } from './pool.ts';

const RUNS_MAX = 1_000;
const SWEEP_MS = 200;

/** Evenly spread between the bounds, in no order. */
function spread(leastMs: number, mostMs: number): () => number {
  let count = 0;
  return () => Math.round(leastMs + ((++count * 0.618_034) % 1) * (mostMs - leastMs));
}

/** True for this share of the calls, at irregular but repeatable positions. */
function chance(share: number): () => boolean {
  let seed = 12_345;
  return () => {
    seed = (seed * 48_271) % 2_147_483_647;
    return seed / 2_147_483_647 < share;
  };
}

const serviceOf =
  (clock: ManualClock, durationMs: () => number): Work =>
  (done) =>
    clock.after(durationMs(), done);

/** Runs a backlog. `longestMs` is the longest step from `fromMs` on, which a checkout would share. */
async function drain(
  clock: ManualClock,
  count: number,
  steps: readonly Work[],
  { workerCount = 1, fromMs = 0, stepNames = steps.length } = {},
) {
  const intakes: Intake[] = Array.from({ length: workerCount }, () => new Intake(() => intakes));
  const startMs = clock.monotonicMs();
  const result = { totalMs: 0, longestMs: 0 };
  let [waiting, left] = [count, count];
  const run = (intake: Intake, at: number): void => {
    const place = intake.enter(`step${at % stepNames}`, clock.monotonicMs());
    steps[at]?.(() => {
      const nowMs = clock.monotonicMs();
      place.line.leave(place, nowMs);
      if (place.sinceMs >= startMs + fromMs && at === steps.length - 1)
        result.longestMs = Math.max(result.longestMs, nowMs - place.sinceMs);
      if (at + 1 < steps.length) {
        run(intake, at + 1);
        return;
      }
      intake.count -= 1;
      left -= 1;
      result.totalMs = nowMs - startMs;
      fill(intake);
    });
  };
  function fill(intake: Intake): void {
    while (waiting > 0 && intake.hasRoom && intake.count < RUNS_MAX) {
      waiting -= 1;
      intake.count += 1;
      run(intake, 0);
    }
  }
  for (let sweeps = 0; left > 0 && sweeps < 3_000; sweeps += 1) {
    for (const intake of intakes) intake.adjust(clock.monotonicMs());
    for (const intake of intakes) fill(intake);
    await clock.advance(SWEEP_MS);
  }
  expect(left).toBe(0);
  return result;
}

describe('1,200 steps on a pool of ten', () => {
  const BUSY_MS = 1.03 * 1_200 * 15;

  it.each([
    ['of equal length', () => () => 150, 1],
    ['of varying length', () => spread(10, 290), 1],
    ['from three workers', () => () => 150, 3],
  ])('%s queue for under 2 s, and keep it busy', async (_, queryMs, workerCount) => {
    const clock = new ManualClock();
    const result = await drain(clock, 1_200, [poolOf(clock, 10, queryMs())], { workerCount });
    expect(result.longestMs).toBeLessThan(2_000);
    expect(result.totalMs).toBeLessThan(BUSY_MS);
  });

  it.each([5, 100, 300, 1_000])(
    'queue for under 2 s after another step of %i ms',
    async (firstMs) => {
      const clock = new ManualClock();
      const steps = [serviceOf(clock, () => firstMs), poolOf(clock, 10, () => 150)];
      // The first step lets more runs in, until the first of them have queued at the second.
      const result = await drain(clock, 1_200, steps, { fromMs: 10 * firstMs });
      expect(result.longestMs).toBeLessThan(2_000);
      expect(result.totalMs).toBeLessThan(BUSY_MS + firstMs);
    },
  );

  it.each(['before', 'after'])(
    'keep it busy with a service of 0.1 to 4 s %s them',
    async (order) => {
      const clock = new ManualClock();
      const steps = [serviceOf(clock, spread(100, 4_000)), poolOf(clock, 10, () => 150)];
      const { totalMs } = await drain(
        clock,
        1_200,
        order === 'before' ? steps : steps.toReversed(),
      );
      expect(totalMs).toBeLessThan(1.05 * (BUSY_MS + 4_000));
    },
  );

  it('queue for under 2 s in workflows of four queries each', async () => {
    const clock = new ManualClock();
    const pool = poolOf(clock, 10, () => 150);
    const result = await drain(clock, 300, [pool, pool, pool, pool]);
    expect(result.longestMs).toBeLessThan(2_000);
    expect(result.totalMs).toBeLessThan(BUSY_MS);
  });

  it('keep it busy from loops that call a service before each query', async () => {
    const clock = new ManualClock();
    const round = [serviceOf(clock, () => 500), poolOf(clock, 10, () => 150)];
    const result = await drain(clock, 240, Array.from({ length: 5 }, () => round).flat(), {
      stepNames: 2,
    });
    expect(result.longestMs).toBeLessThan(2_000);
    expect(result.totalMs).toBeLessThan(BUSY_MS + 5 * 650);
  });

  it('queue for under 2 s if one in a hundred skips it', async () => {
    const clock = new ManualClock();
    const [pool, skips] = [poolOf(clock, 10, () => 150), chance(0.01)];
    const step: Work = (done) => (skips() ? serviceOf(clock, () => 5) : pool)(done);
    expect((await drain(clock, 1_200, [step])).longestMs).toBeLessThan(2_000);
  });

  it('queue briefly again soon after the database has stalled', async () => {
    const clock = new ManualClock();
    const stallMs = clock.monotonicMs() + 5_000;
    const pool = poolOf(clock, 10, () =>
      Math.abs(clock.monotonicMs() - stallMs) < 75 ? 2_000 : 150,
    );
    expect((await drain(clock, 1_200, [pool], { fromMs: 8_000 })).longestMs).toBeLessThan(1_000);
  });
});

describe('steps that wait for a service without a queue are not starved', () => {
  // With all of the worker's 1,000 runs from the start, they would take `unlimitedMs`.
  it.each([
    ['300 ms', () => () => 300, 900],
    ['1 s', () => () => 1_000, 3_000],
    ['10 s', () => () => 10_000, 30_000],
    ['0.1 to 4 s', () => spread(100, 4_000), 9_000],
    ['1 to 30 s', () => spread(1_000, 30_000), 68_000],
  ])('LN1: if it takes %s', async (_, durationOf, unlimitedMs) => {
    const clock = new ManualClock();
    const { totalMs } = await drain(clock, 3_000, [serviceOf(clock, durationOf())]);
    expect(totalMs).toBeLessThan(unlimitedMs + 4_000);
  });

  it.each([0.01, 0.06, 0.1])(
    'LN4: if it takes 1 s, and a share of %f hits a cache',
    async (share) => {
      const clock = new ManualClock();
      const isHit = chance(share);
      const service = serviceOf(clock, () => (isHit() ? 5 : 1_000));
      expect((await drain(clock, 6_000, [service])).totalMs).toBeLessThan(6_000 + 8_000);
    },
  );

  it.each([400, 1_000, 5_000, 20_000])('LN3: if it slows down from 50 to %i ms', async (slowMs) => {
    const clock = new ManualClock();
    let count = 0;
    const service = serviceOf(clock, () => (++count < 200 ? 50 : slowMs));
    expect((await drain(clock, 3_000, [service])).totalMs).toBeLessThan(2_000 + 8 * slowMs);
  });
});

it.each([0, 100])(
  'LN2: steps that wait for each other all run, after %i quick ones',
  async (quick) => {
    const clock = new ManualClock();
    const waiting: (() => void)[] = [];
    let count = 0;
    const gate: Work = (done) => {
      if (++count <= quick) clock.after(5, done);
      else if (waiting.push(done) === 500) for (const end of waiting) clock.after(5, end);
    };
    expect((await drain(clock, quick + 500, [gate])).totalMs).toBeLessThan(10_000);
  },
);

it.each([
  { first: STARTING_LINE, slowMs: 4_000 },
  { first: 'quick', slowMs: 600_000 },
])(
  'a burst that an adjustment finds at its first step keeps no slow runs out: %o',
  ({ first, slowMs }) => {
    const intake: Intake = new Intake(() => [intake]);
    const ended = intake.enter('slow', 0);
    ended.line.leave(ended, slowMs);
    intake.count = 100;
    const burst = Array.from({ length: 100 }, () => intake.enter(first, slowMs));
    intake.adjust(slowMs + 1);
    expect(intake.hasRoom).toBe(false);
    // The line's rate is still 0 at the cut.
    for (const place of burst) place.line.leave(place, slowMs + 5);
    intake.adjust(slowMs + SWEEP_MS);
    expect(intake.hasRoom).toBe(true);
  },
);
