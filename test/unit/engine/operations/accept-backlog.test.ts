// A busy node whose event loop accepts one connection in each turn.

import { expect, it } from 'vitest';
import { AdmissionQueue } from '../../../../src/engine/operations/admission-queue.ts';

/** Runs for a second with a long queue. A turn takes 0.1 ms, and 0.5 ms more for each admission. */
function busySecond(connectionCount: number) {
  let nowMs = 0;
  const deferred: (() => void)[] = [];
  const clock = { monotonicMs: () => nowMs, defer: (run: () => void) => deferred.push(run) };
  const queue = new AdmissionQueue(clock, 6_000, 60_000);
  const counts = { admitted: 0, accepted: 0 };
  const done = () => {
    counts.admitted += 1;
    nowMs += 0.5;
  };
  for (let count = 0; count < 5_000; count += 1)
    queue.enqueue({ client: '', waitMsMax: 60_000, done });
  while (nowMs < 1_000) {
    nowMs += 0.1;
    if (counts.accepted < connectionCount) {
      counts.accepted += 1;
      queue.connectionAccepted();
    }
    for (const run of deferred.splice(0)) run();
  }
  return counts;
}

it('accepts a thousand connections within a second, and then admits as before', () => {
  const { accepted, admitted } = busySecond(1_000);
  expect(accepted).toBe(1_000);
  expect(admitted).toBeGreaterThan(0.85 * busySecond(0).admitted);
});

it('AB1: keeps half of its time for transactions under a flood of connections', () => {
  expect(busySecond(Infinity).admitted).toBeGreaterThan(0.45 * busySecond(0).admitted);
});
