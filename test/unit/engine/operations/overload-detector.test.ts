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
  return { backlog, idle, detector };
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
  [3, 28, true],
  [3, 30, false],
  [60, 28, true],
  [60, 30, false],
])('after an overload of %i s and a pause of %i s, sheds at once: %s', (seconds, pause, isShed) => {
  const { backlog, idle } = observed();
  expect(backlog(10 * seconds)).toBe(true);
  idle(1_000 * pause);
  expect(backlog(5, { length: 500, served: 100 })).toBe(false);
  idle(100);
  expect(backlog(6, { length: 600, served: 100 })).toBe(isShed);
});

it.each([
  [29, true],
  [30, false],
])(
  'expects a relapse from the last refusal of a short queue, %i s later: %s',
  (pause, isShedding) => {
    const { backlog, idle } = observed();
    backlog(30);
    // Shedding keeps the delay low, so only the refusals show that the overload goes on.
    for (let count = 0; count < 600; count += 1) backlog(1, { length: 64, refuses: true });
    // A node with a base load observes its empty queue in every turn.
    for (let count = 0; count < 10 * pause; count += 1) idle(100);
    expect(backlog(6)).toBe(isShedding);
  },
);

it("the leader's refusals do not make a follower shed its next burst", () => {
  const { backlog, idle, detector } = observed();
  detector.shedFrom(0);
  expect(backlog(1)).toBe(true);
  idle(3_000);
  expect(backlog(12)).toBe(false);
});

it.each([
  ['grows', {}, true],
  ['shrinks', { growth: -1 }, false],
  ['is full', { growth: 0, refuses: true }, true],
])('soon after an overload, whether a backlog of 0.5 s that %s is shed', (_, how, isShedding) => {
  const { backlog, idle } = observed();
  backlog(80);
  idle(3_000);
  expect(backlog(7, how)).toBe(isShedding);
});

it('a new leader absorbs its backlog also soon after an overload', () => {
  const { backlog, idle, detector } = observed();
  backlog(80);
  idle(3_000);
  detector.absorbUntil(20_000);
  expect(backlog(20)).toBe(false);
});

it('a relapse neither shortens nor extends the time in which a relapse is expected', () => {
  const { backlog, idle } = observed();
  backlog(80);
  const shed = Array.from({ length: 6 }, () => {
    idle(5_300);
    return backlog(12);
  });
  expect(shed).toEqual([true, true, true, true, false, false]);
});

it.each([
  ['an overload that begins after that time', 30_000, true],
  ['a relapse that outlasts that time', 20_000, false],
])('whether %s begins the time again', (_, pauseMs, isShedding) => {
  const { backlog, idle } = observed();
  backlog(80);
  idle(pauseMs);
  expect(backlog(120)).toBe(true);
  idle(20_000);
  expect(backlog(6)).toBe(isShedding);
});

it('the refusals after a retry storm or a failover do not extend that time', () => {
  const { backlog, idle, detector } = observed();
  backlog(80);
  detector.absorbUntil(20_000);
  backlog(50, { refuses: true });
  idle(26_000);
  expect(backlog(6)).toBe(false);
});

it('AQ1: the peak of a backlog that was shed does not hide the next backlog', () => {
  const { backlog, idle } = observed();
  backlog(80, { length: 5_000 });
  idle(100);
  // The queue is long enough to keep the backlog old, and too short to be shed.
  for (let count = 0; count < 6; count += 1) backlog(4, { length: 100, growth: 0 });
  expect(backlog(6, { length: 500 })).toBe(true);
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
