// What the production profile offers, and what it makes of its samples.

import { expect, it } from 'vitest';
import { readOptions } from '../../../bench/production/options.ts';
import { ramp, tableOf } from '../../../bench/production/ramp.ts';
import {
  drawPlan,
  gidOf,
  isRolledBack,
  PROTOCOLS,
  replyTo,
  servicesMs,
} from '../../../bench/production/saga-plan.ts';
import { SeededRandom } from '../../support/raft-memory.ts';

const random = new SeededRandom(1);
const PLANS = Array.from({ length: 100_000 }, () => drawPlan(random));
const shareOf = (is: (plan: (typeof PLANS)[number]) => boolean) =>
  PLANS.filter(is).length / PLANS.length;

it('a service has a median of 50 ms and a p99 of 500 ms, and no call times out', () => {
  const sorted = PLANS.map(({ latenciesMs }) => latenciesMs[0]!).sort((a, b) => a - b);
  expect(sorted[50_000]! / 50).toBeCloseTo(1, 1);
  expect(sorted[99_000]! / 500).toBeCloseTo(1, 1);
  expect(sorted.at(-1)).toBeLessThan(3_000);
});

it('5 % of the sagas roll back, 10 % call a service of 2 s, and a third uses each protocol', () => {
  expect(shareOf(isRolledBack)).toBeCloseTo(0.05, 2);
  expect(shareOf(({ isSlow, latenciesMs }) => isSlow && latenciesMs[1] === 2_000)).toBeCloseTo(
    0.1,
    2,
  );
  for (const one of PROTOCOLS)
    expect(shareOf(({ protocol }) => protocol === one)).toBeCloseTo(1 / 3, 2);
});

it('the services take the time that the load subtracts, and refuse only the second step of a rollback', () => {
  for (const plan of PLANS.slice(0, 500)) {
    const ops = isRolledBack(plan) ? ['action', 'compensate'] : ['action'];
    const replies = ops.flatMap((op) =>
      ['01', '02'].map((id) => replyTo(gidOf('a-1', plan), id, op)),
    );
    expect(replies.reduce((sum, { afterMs }) => sum + afterMs, 0)).toBe(servicesMs(plan));
    expect(replies.map(({ refuses }) => refuses)).toEqual(
      isRolledBack(plan) ? [false, true, false, false] : [false, false],
    );
  }
});

it('a system is offered no higher rate after too much latency or too many errors', async () => {
  const offered: string[] = [];
  const names = ['assent', 'dtm-slow', 'dtm-failing'];
  const round = await ramp(names, { from: 100, boundMs: 150 }, async (name, perSecond) => {
    offered.push(`${name} ${perSecond}`);
    const addedP99Ms = name === 'dtm-slow' ? perSecond + 40 : perSecond;
    const errorShare = name === 'dtm-failing' ? 0.002 : 0;
    return {
      perSecond,
      errorShare,
      p99Ms: 2_200,
      addedP50Ms: perSecond / 10,
      addedP99Ms,
      cpuMicros: 900,
    };
  });
  expect(offered.join()).toBe(
    'assent 100,dtm-slow 100,dtm-failing 100,dtm-failing 100,assent 120,dtm-slow 120,dtm-slow 120,assent 144,assent 173,assent 173',
  );
  expect(tableOf([round]).split('\n').slice(2)).toEqual([
    '| assent | 144 | 1.44 | 14.4 | 144 | 2,200 | 900 | 10.0 |',
    '| dtm-slow | 100 | 1.00 | 10.0 | 140 | 2,200 | 900 | 10.0 |',
    '| dtm-failing | 0.0 | 0.0 |  |  |  |  |  |',
  ]);
});

it.each([
  ['--rounds', '0', '--rounds: "0" is not a whole number above 0'],
  ['--stored', '1e6x', '--stored: "1e6x" is not'],
  ['--systems', 'assent,dtm', '"dtm" is none of assent, dtm-redis-always, dtm-mariadb'],
])('%s %s is refused', (option, value, message) => {
  expect(() => readOptions([option, value])).toThrow(message);
});
