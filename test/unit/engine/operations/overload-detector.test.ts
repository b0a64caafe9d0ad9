import { expect, it } from 'vitest';
import { OverloadDetector } from '../../../../src/engine/operations/overload-detector.ts';

/** Observes every 100 ms. A backlog's oldest request has waited since the backlog began. */
function observed() {
  const detector = new OverloadDetector(0);
  let nowMs = 0;
  function backlog(
    steps: number,
    { length = 3_000, growth = 1, served = 1, refuses = false } = {},
  ) {
    const oldest = { sinceMs: nowMs, admittedBefore: detector.admittedCount };
    for (let step = 1; step <= steps; step += 1) {
      nowMs += 100;
      for (let count = 0; count < served; count += 1) detector.countAdmission();
      if (refuses) detector.countShed();
      detector.observe(nowMs, oldest, length + growth * step, 4_000);
    }
    return detector.isShedding;
  }
  function idle(ms: number) {
    nowMs += ms;
    detector.observe(nowMs, undefined, 0, 4_000);
  }
  return { backlog, idle };
}

it.each([
  ['grows', {}, true],
  ['keeps its length', { growth: 0 }, false],
  ['shrinks', { growth: -1 }, false],
  ['cannot grow, because it is full', { growth: 0, refuses: true }, true],
  ['grows, but drains in 2.7 s', { served: 110 }, false],
  ['grows, and needs 3.3 s to drain', { served: 90 }, true],
])('AQ1: whether a backlog of 1.5 s that %s is shed', (_, how, isShedding) => {
  expect(observed().backlog(16, how)).toBe(false);
  expect(observed().backlog(17, how)).toBe(isShedding);
});

it.each([
  [200, true],
  [800, false],
])('AQ1: a backlog of 1.2 s is old 1.2 s after a gap of %i ms: %s', (gapMs, isShedding) => {
  const { backlog, idle } = observed();
  backlog(14);
  idle(gapMs);
  expect(backlog(12, { length: 4_000 })).toBe(isShedding);
});

it('AQ1: regular small bursts do not make the backlog of a large burst old', () => {
  const { backlog, idle } = observed();
  for (let count = 0; count < 10; count += 1) {
    backlog(3, { length: 200 });
    idle(600);
  }
  expect(backlog(14)).toBe(false);
});

it.each([
  [8, 6, true],
  [8, 11, false],
  [4, 6, false],
])('after an overload of %i s and a pause of %i s, sheds at once: %s', (seconds, pause, isShed) => {
  const { backlog, idle } = observed();
  expect(backlog(10 * seconds)).toBe(true);
  idle(1_000 * pause);
  expect(backlog(5, { length: 500, served: 100 })).toBe(false);
  idle(100);
  expect(backlog(6, { length: 600, served: 100 })).toBe(isShed);
});

it('a short overload counts from its own beginning, also on a node that has run for long', () => {
  const { backlog, idle } = observed();
  idle(60_000);
  expect(backlog(40)).toBe(true);
  idle(6_000);
  expect(backlog(6)).toBe(false);
});

it('AQ1: a backlog that rises, but stays below its peak, is not shed', () => {
  const { backlog } = observed();
  backlog(10, { length: 4_000 });
  expect(backlog(20)).toBe(false);
});

it('AQ1: a backlog need not reach the peak of an earlier backlog to be shed', () => {
  const { backlog, idle } = observed();
  backlog(10, { length: 4_000 });
  idle(2_000);
  expect(backlog(17)).toBe(true);
});
