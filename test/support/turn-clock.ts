// A clock for tests with real sockets and short timeouts, when both ends are in this thread.
//
// It goes on by one millisecond at most in each turn of the event loop. So it stands still while a busy machine holds
// this process up, and what takes a few turns always happens before a timeout of some tens of milliseconds.

import type { Clock } from '../../src/base/ports.ts';

interface Timer {
  readonly atMs: number;
  readonly run: () => void;
}

const timers = new Set<Timer>();
let nowMs = 0;
let isWoundUp = false;

/** It only runs while somebody looks at it or waits for it. */
function windUp(): void {
  if (!isWoundUp) setTimeout(tick, 1);
  isWoundUp = true;
}

function tick(): void {
  isWoundUp = false;
  nowMs += 1;
  if (timers.size > 0) windUp();
  for (const timer of [...timers]) {
    if (timer.atMs <= nowMs && timers.delete(timer)) timer.run();
  }
}

export const turnClock: Clock = {
  monotonicMs: () => {
    windUp();
    return nowMs;
  },
  wallMs: () => Date.now(),
  after: (delayMs, run) => {
    const timer = { atMs: nowMs + delayMs, run };
    timers.add(timer);
    windUp();
    return () => void timers.delete(timer);
  },
  defer: (run) => void setImmediate(run),
};
