// The real clock and random numbers.

import { randomInt } from 'node:crypto';
// Imported, because the global `performance` is a getter, which would run on every clock read.
import { performance } from 'node:perf_hooks';
import type { Cancel, Clock, Random } from './ports.ts';

export const systemClock: Clock = {
  monotonicMs: () => performance.now(),
  wallMs: () => Date.now(),
  after(delayMs: number, run: () => void): Cancel {
    const timer = setTimeout(run, Math.max(0, delayMs));
    return () => clearTimeout(timer);
  },
  defer(run: () => void): void {
    setImmediate(run);
  },
};

const RANDOM_STEPS = 2 ** 47;

/** Seeded by the OS: nodes with the same seed would draw the same election timeouts. */
export const systemRandom: Random = {
  next: () => randomInt(RANDOM_STEPS) / RANDOM_STEPS,
};
