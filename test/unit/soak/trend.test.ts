import { expect, it } from 'vitest';
import { type Point, trendOf } from '../../cluster/soak/trends/trend.ts';
import { Prng } from '../../simulation/prng.ts';

const PERIOD = { fromMs: 0, toMs: 100 };
const TOLERANCE = { absolute: 4, share: 0 };

function series(valueAt: (at: number, random: Prng) => number): readonly Point[] {
  const random = new Prng('trend');
  return Array.from({ length: 100 }, (_, atMs) => ({ atMs, value: valueAt(atMs, random) }));
}

const kindOf = (points: readonly Point[]) => trendOf(points, PERIOD, TOLERANCE).kind;

it.for<[string, Parameters<typeof series>[0]]>([
  ['a sawtooth', (at) => 50 + 5 * (at % 13)],
  ['a warm-up to a plateau', (at) => 80 - 60 * Math.exp(-at / 7)],
  ['noise', (_at, random) => 50 + random.exponential(10)],
  ['a host that is busy for most of the second half', (at) => (at > 50 && at % 5 > 0 ? 500 : 50)],
  ['a step within the tolerance', (at) => (at < 60 ? 50 : 53)],
  ['one low outlier', (at) => (at === 3 || at === 30 ? 0 : 50)],
  ['a fall', (at) => 200 - at],
])('takes %s for steady', ([, valueAt]) => {
  expect(kindOf(series(valueAt))).toBe('steady');
});

it.for<[string, Parameters<typeof series>[0]]>([
  ['a slow leak', (at) => 50 + 0.06 * at],
  ['a leak under a far higher sawtooth', (at) => 50 + 0.1 * at + 20 * (at % 5)],
  ['a leak under noise', (at, random) => 50 + 0.1 * at + random.exponential(5)],
  ['a leak behind a warm-up', (at) => 80 - 60 * Math.exp(-at / 7) + 0.06 * at],
  ['a leak that begins halfway', (at) => 50 + 0.3 * Math.max(0, at - 50)],
  ['a step that stays', (at) => (at < 60 ? 50 : 55)],
])('finds %s', ([, valueAt]) => {
  expect(kindOf(series(valueAt))).toBe('rising');
});

it('applies the larger of the two tolerances', () => {
  const points = series((at) => 1000 + at);
  expect(trendOf(points, PERIOD, { absolute: 4, share: 0.1 }).kind).toBe('steady');
  expect(trendOf(points, PERIOD, { absolute: 4, share: 0.01 }).kind).toBe('rising');
});

it('ignores what is outside the period', () => {
  const points = series((at) => Math.min(at, 50));
  expect(trendOf(points, { fromMs: 50, toMs: 100 }, TOLERANCE).kind).toBe('steady');
});

it('does not pass a series that has too few samples in any quarter', () => {
  const flat = series(() => 50);
  const cutShort = flat.slice(0, 77);
  expect(trendOf(cutShort, PERIOD, TOLERANCE)).toEqual({
    kind: 'tooFewSamples',
    counts: [25, 25, 25, 2],
  });
  expect(kindOf([])).toBe('tooFewSamples');
  expect(kindOf(series(() => Number.NaN))).toBe('tooFewSamples');
  expect(trendOf(flat, { fromMs: 99, toMs: 0 }, TOLERANCE).kind).toBe('tooFewSamples');
});
