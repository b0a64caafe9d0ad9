// Which times a load reports, at a manual clock: when transactions start, and from when they count.

import { describe, expect, it } from 'vitest';
import type { Pace } from '../../../bench/lib/pace.ts';
import { runAtPace } from '../../../bench/lib/pace.ts';
import { ManualClock } from '../../support/manual-clock.ts';

/** Answers after 1 ms, except from `from` until `until`, when it stands still. */
class StallingServer {
  readonly startedMs: number[] = [];
  readonly #clock: ManualClock;
  readonly #stall: { readonly from: number; readonly until: number };

  constructor(clock: ManualClock, stall = { from: Infinity, until: Infinity }) {
    this.#clock = clock;
    this.#stall = stall;
  }

  readonly answer = (): Promise<boolean> => {
    const now = this.#clock.monotonicMs();
    this.startedMs.push(now);
    const isStalled = now >= this.#stall.from && now < this.#stall.until;
    return new Promise((resolve) => {
      this.#clock.after(isStalled ? this.#stall.until - now : 1, () => resolve(true));
    });
  };
}

async function measure(pace: Pace, clock: ManualClock, server: StallingServer) {
  const measuring = runAtPace(pace, { warmupMs: 1000, measureMs: 10_000 }, server.answer, clock);
  await clock.advance(20_000);
  return measuring;
}

const STALL = { from: 3000, until: 5000 };

describe('a load at a fixed rate', () => {
  it('starts transactions at that rate while no answer comes', async () => {
    const clock = new ManualClock();
    const server = new StallingServer(clock, STALL);
    await measure({ kind: 'open', perSecond: 100 }, clock, server);
    const startedMeanwhile = server.startedMs.filter((ms) => ms >= 3000 && ms < 5000);
    expect(startedMeanwhile).toHaveLength(200);
    expect(server.startedMs).toHaveLength(1100);
  });

  it('counts a standstill in the time of every transaction that should have been answered in it', async () => {
    const clock = new ManualClock();
    const result = await measure(
      { kind: 'open', perSecond: 100 },
      clock,
      new StallingServer(clock, STALL),
    );
    // A fifth of the transactions waited, evenly between 0 and 2 s.
    expect(result.transactions).toBe(1000);
    expect(result.p50Ms).toBeCloseTo(1, 1);
    expect(result.p99Ms).toBeGreaterThan(1850);
    expect(result.p99Ms).toBeLessThan(1950);
    expect(result.maxMs).toBeCloseTo(2000, -1);
  });

  it('counts from the planned start when the sender itself was late', async () => {
    const clock = new ManualClock();
    const server = new StallingServer(clock);
    const measuring = runAtPace(
      { kind: 'open', perSecond: 10 },
      { warmupMs: 0, measureMs: 1000 },
      server.answer,
      clock,
    );
    await clock.advance(450);
    clock.stall(500);
    await clock.advance(1000);
    // Those planned for 500, 600, … 900 ms all started at 950 ms.
    expect(server.startedMs.filter((ms) => ms === 950)).toHaveLength(5);
    expect((await measuring).maxMs).toBeCloseTo(451, 0);
  });

  it('says how many were answered in time when the server cannot keep up', async () => {
    const clock = new ManualClock();
    const server = new StallingServer(clock, { from: 6000, until: 15_000 });
    const result = await measure({ kind: 'open', perSecond: 100 }, clock, server);
    expect(result.perSecond).toBe(50);
    expect(result.answered).toBe(1100);
  });
});

describe('a load of clients that wait for their answers', () => {
  it('starts nothing during a standstill, so that hardly any transaction shows it', async () => {
    const clock = new ManualClock();
    const server = new StallingServer(clock, STALL);
    const result = await measure({ kind: 'closed', clients: 2 }, clock, server);
    expect(server.startedMs.filter((ms) => ms >= 3000 && ms < 5000)).toHaveLength(2);
    expect(result.p99Ms).toBeCloseTo(1, 1);
    expect(result.maxMs).toBeCloseTo(2000, -1);
  });
});
