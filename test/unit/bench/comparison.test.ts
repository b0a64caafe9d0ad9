// What a comparison amounts to: its table, its pictures, and their place in the page.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import type { Comparison, Measurement } from '../../../bench/lib/comparison.ts';
import { floorWarnings, renderTable, spreadOf, summarise } from '../../../bench/lib/comparison.ts';
import { pictures, section, withSection } from '../../../bench/lib/page-section.ts';
import { ROOT } from '../../support/pattern-pages.ts';

/** Sagas per second of each round, by system and number of clients. */
const RATES = {
  assent: { 1: [300, 200, 250], 64: [3000, 2000, 4000] },
  floor: { 1: [600, 800, 500], 64: [6000, 5000, 8000] },
} as const;
const CPU = { assent: [200, 60, 40], floor: [100, 12, 8] } as const;
const ROLES = ['leader', 'follower', 'follower'];

function measurementsOf(system: 'assent' | 'floor', clients: 1 | 64): Measurement[] {
  return RATES[system][clients].map((perSecond, at) => ({
    round: at + 1,
    system,
    kind: 'two-branches-wait',
    pace: { kind: 'closed', clients },
    perSecond,
    p50Ms: 2,
    p99Ms: 10 * (at + 1),
    errors: at,
    cpuMicros: CPU[system].map((micros, worker) => ({ role: ROLES[worker] ?? '', micros })),
  }));
}

const comparison: Comparison = {
  conditions: {
    commit: 'abc1234',
    date: '2026-01-31',
    node: 'v20.19.0',
    cpu: '2 × CPU',
    memoryGiB: 8,
    kernel: 'Linux 6.1',
  },
  flushes: [{ p50Ms: 0.1, p99Ms: 0.4 }],
  secondsEach: 3,
  systems: [{ name: 'assent' }, { name: 'floor' }],
  measurements: [
    ...measurementsOf('assent', 1),
    ...measurementsOf('floor', 1),
    ...measurementsOf('assent', 64),
    ...measurementsOf('floor', 64),
  ],
};

describe('the table of a comparison', () => {
  it('has the median with its range, and the median of the ratios within each round', () => {
    // With 1 client: 300/600, 200/800, 250/500. The ratio of the medians would be 0.42.
    expect(renderTable(comparison).split('\n')).toEqual([
      '| load | system | per second | × floor | × dtm-redis | p50 ms | p99 ms | CPU µs each | CPU × floor | errors |',
      '| --- | --- | --- | --- | --- | --- | --- | --- | --- | --- |',
      '| 1 client | assent | 250 (200–300) | 0.50 |  | 2.00 | 20.0 (10.0–30.0) | leader 200, follower 60, follower 40 | 2.5 | 3 |',
      '| 1 client | floor | 600 (500–800) | 1.00 |  | 2.00 | 20.0 (10.0–30.0) | leader 100, follower 12, follower 8 | 1.0 | 3 |',
      '| 64 clients | assent | 3,000 (2,000–4,000) | 0.50 |  | 2.00 | 20.0 (10.0–30.0) | leader 200, follower 60, follower 40 | 2.5 | 3 |',
      '| 64 clients | floor | 6,000 (5,000–8,000) | 1.00 |  | 2.00 | 20.0 (10.0–30.0) | leader 100, follower 12, follower 8 | 1.0 | 3 |',
    ]);
  });

  it("has the ratio to dtm on Redis, and the leader's main thread", () => {
    const measurements = [
      ...measurementsOf('assent', 64).map((one) => ({ ...one, mainThreadMicros: 150 })),
      ...measurementsOf('floor', 64).map((one) => ({
        ...one,
        system: 'dtm-redis',
        perSecond: 2000,
      })),
    ];
    expect(renderTable({ ...comparison, measurements }).split('\n')[2]).toBe(
      '| 64 clients | assent | 3,000 (2,000–4,000) |  | 1.50 | 2.00 | 20.0 (10.0–30.0) | leader 200 (main thread 150), follower 60, follower 40 |  | 3 |',
    );
  });

  it('compares a single node with the floor of a single process', () => {
    const single = [...measurementsOf('assent', 64), ...measurementsOf('floor', 64)].map((one) => ({
      ...one,
      system: `${one.system}-single`,
      perSecond: one.system === 'floor' ? 10_000 : 7_000,
    }));
    const measurements = [...comparison.measurements, ...single];
    const [summary] = summarise({
      ...comparison,
      systems: [{ name: 'assent-single' }],
      measurements,
    });
    expect(summary?.toFloor?.perSecond).toBe(0.7);
  });

  it('comes with a warning if the floor was slower than it should be', () => {
    expect(floorWarnings(comparison)).toEqual([]);
    const measurements = measurementsOf('assent', 64).map((one) => ({ ...one, system: 'floor' }));
    expect(floorWarnings({ ...comparison, measurements }).join()).toContain('leader 200');
  });

  it('leaves the ratios out where the floor was not measured', () => {
    const measurements = comparison.measurements.filter(({ system }) => system !== 'floor');
    expect(summarise({ ...comparison, measurements }).map(({ toFloor }) => toFloor)).toEqual([
      undefined,
      undefined,
    ]);
  });

  it('keeps the kinds of transactions apart, and draws sagas only', () => {
    const own = measurementsOf('assent', 64);
    const others = own.map((measurement) => ({ ...measurement, kind: 'tcc-wait', perSecond: 7 }));
    const both = { ...comparison, measurements: [...own, ...others] };
    expect(
      renderTable(both)
        .split('\n')
        .slice(2)
        .map((row) => row.split(' | ').slice(0, 3)),
    ).toEqual([
      ['| 64 clients', 'assent', '3,000 (2,000–4,000)'],
      ['| tcc-wait, 64 clients', 'assent', '7.00'],
    ]);
    expect(pictures(both)).toEqual(pictures({ ...both, measurements: own }));
  });

  it('takes the middle of two when their number is even', () => {
    expect(spreadOf([4, 1, 2, 8])).toEqual({ median: 3, min: 1, max: 8 });
  });
});

describe('the pictures of a comparison', () => {
  const [throughput, , cpu] = pictures(comparison);
  const numbersOf = (svg: string, pattern: RegExp) =>
    [...svg.matchAll(pattern)].map(([, found]) => Number(found));

  it('draw more sagas per second higher, from left to right', () => {
    const lines = [...(throughput?.svg ?? '').matchAll(/points="(\S+),(\S+) (\S+),(\S+)"/g)];
    const [assent = [], floor = []] = lines.map(([, ...places]) => places.map(Number));
    expect(lines).toHaveLength(2);
    expect(assent[0]).toBeLessThan(assent[2] ?? 0);
    expect(assent[3]).toBeLessThan(assent[1] ?? 0);
    expect(floor[3]).toBeLessThan(assent[3] ?? 0);
  });

  it('draw CPU time as bars in proportion', () => {
    const widths = numbersOf(cpu?.svg ?? '', /class="bar" [^>]*width="([\d.]+)"/g);
    expect(widths).toHaveLength(6);
    const [longest = 0] = widths;
    const shares = widths.map((width) => Math.round((200 * width) / longest));
    expect(shares).toEqual([200, 60, 40, 100, 12, 8]);
  });

  it('have a place for every number: nothing is NaN or outside', () => {
    for (const { svg } of pictures(comparison)) {
      expect(svg).not.toMatch(/NaN|Infinity|undefined/);
      for (const x of numbersOf(svg, / x="(-?[\d.]+)"/g)) expect(x).toBeLessThan(720);
    }
  });
});

describe('the page of the benchmarks', () => {
  const page = readFileSync(join(ROOT, 'docs/internals/benchmarks.md'), 'utf8');

  it.each(['comparison', 'workflows', 'failover'])(
    'takes new results between the marks of "%s" and keeps everything else',
    (name) => {
      const once = withSection(page, name, section(comparison, ['![a](a.svg)']));
      expect(once).toContain('| 1 client | assent | 250 (200–300) |');
      expect(withSection(once, name, 'other')).toBe(withSection(page, name, 'other'));
      expect(once.slice(0, 200)).toBe(page.slice(0, 200));
      expect(once.slice(-200)).toBe(page.slice(-200));
    },
  );

  it('is not written when it has lost its marks', () => {
    expect(() => withSection('# Benchmarks', 'comparison', 'text')).toThrow(/the page lacks/);
  });
});
