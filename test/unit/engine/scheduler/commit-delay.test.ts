import { describe, expect, it } from 'vitest';
import { CommitDelay, commitDelayShareAt } from '../../../../src/engine/scheduler/commit-delay.ts';

function fed(durationsMs: readonly number[], delay = new CommitDelay()) {
  for (let round = 0; round < 200; round += 1) for (const ms of durationsMs) delay.callEnded(ms);
  return delay;
}

describe('the commit delay (CD1)', () => {
  it('grows with the calls in flight, up to two fifths of a slow call', () => {
    const delay = fed([50]);
    expect([0, 2, 20].map((count) => delay.ms(count))).toEqual([0, 0.6, 6]);
    expect(delay.ms(1_000)).toBeGreaterThan(18);
    expect(delay.ms(1_000)).toBeLessThan(22);
  });

  it('is at most a fifth of a fast call', () => {
    expect(fed([15]).ms(1_000)).toBeCloseTo(3, 0);
  });

  it('spares fast services, also beside some calls that time out', () => {
    expect(fed([0, 1, 3_000]).ms(1_000)).toBeLessThan(1);
  });

  it('ends when slow services have become fast', () => {
    expect(fed([1], fed([30_000])).ms(1_000)).toBeLessThan(1);
  });

  it('counts a call as a second at most, and so recovers soon after an outage', () => {
    expect(fed([30_000]).ms(Number.POSITIVE_INFINITY)).toBe(400);
  });
});

it('CD2: only a busy leader waits, and a saturated leader waits in full', () => {
  expect([0, 0.5, 0.75, 1].map(commitDelayShareAt)).toEqual([0, 0, 1, 1]);
  expect(commitDelayShareAt(0.625)).toBeCloseTo(0.5);
});
