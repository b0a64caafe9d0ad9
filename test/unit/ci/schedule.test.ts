// What a run of CI has, on fast and on slow machines, and when it fails.

import { expect, it } from 'vitest';
import { type Changes, longestFirst, plan } from '../../ci/plan.ts';
import { type Result, schedule } from '../../ci/schedule.ts';
import { SUITES, type Suite } from '../../ci/suites.ts';

const BUDGET_SECONDS = 45 * 60;
const REQUIRED = SUITES.filter(({ isRequired }) => isRequired).map(({ name }) => name);
const NOTHING: Changes = { latest: [], all: [], rotation: 0 };

/** In virtual time. */
async function run(changes: Changes, slowdown = 1, results: Record<string, Result> = {}) {
  let now = 0;
  const open: { suite: Suite; endsAt: number; end: () => void }[] = [];
  const together: Suite[][] = [];
  const runSuite = (suite: Suite) =>
    new Promise<Result>((resolve) => {
      const end = () => resolve(results[suite.name] ?? 'passed');
      open.push({ suite, endsAt: now + slowdown * suite.seconds, end });
      together.push(open.map((one) => one.suite));
    });
  const options = { budgetSeconds: BUDGET_SECONDS, stopsAtFailure: true };
  const summary = schedule(plan(changes), { run: runSuite, elapsedSeconds: () => now }, options);
  for (;;) {
    await new Promise(setImmediate);
    const next = open.sort((a, b) => a.endsAt - b.endsAt).shift();
    if (next === undefined) return { ...(await summary), seconds: now, together };
    now = next.endsAt;
    next.end();
  }
}

it('barriers, XA, recorded data and the rolling upgrade are required', () => {
  expect(REQUIRED).toEqual(
    expect.arrayContaining(['databases', 'recorded-data', 'rolling-upgrade']),
  );
});

it.each([0.5, 1, 2.5, 4])(
  'a machine with a slowdown of %d runs all that is required, in time',
  async (slowdown) => {
    const { passed, failed, leftOut, seconds } = await run(
      { ...NOTHING, all: undefined },
      slowdown,
    );
    expect(passed).toEqual(expect.arrayContaining(REQUIRED));
    expect([failed, passed.length + leftOut.length]).toEqual([[], SUITES.length]);
    expect(seconds).toBeLessThanOrEqual(slowdown < 4 ? BUDGET_SECONDS : 69 * 60);
  },
);

it.each([
  ['console/src/pages/targets/page.tsx', 'console'],
  ['src/server/peer/codec.ts', 'members'],
  ['src/features/webhooks/delivery.ts', 'features'],
  ['test/integration/tls.test.ts', 'access'],
])(
  'the last change, in %s, is tested even on a slow machine after many others',
  async (path, suite) => {
    const { passed } = await run({ latest: [path], all: undefined, rotation: 0 }, 2);
    expect(passed).toContain(suite);
  },
);

it('the suites of a change come before the others, which take turns', () => {
  const firstOthers = new Set<string>();
  for (let rotation = 0; rotation < SUITES.length; rotation += 1) {
    const planned = plan({ latest: [], all: ['deploy/grafana/dashboards.ts'], rotation });
    const [changed, other] = planned.slice(REQUIRED.length);
    expect(changed).toMatchObject({ reason: 'changed', suite: { name: 'monitoring' } });
    firstOthers.add(other!.suite.name);
  }
  expect(firstOthers.size).toBe(SUITES.length - REQUIRED.length - 1);
});

it.each(['skippedTests', 'unavailable', 'failed'] as const)(
  'a required suite fails the run: %s',
  async (result) => {
    const { failed } = await run(NOTHING, 1, { databases: result });
    expect(failed).toEqual([expect.stringContaining('databases')]);
  },
);

it('another suite that cannot be installed is reported, and one that fails ends the run', async () => {
  const { failed, leftOut, passed } = await run(NOTHING, 1, {
    protocol: 'unavailable',
    console: 'failed',
  });
  expect(leftOut).toEqual([expect.stringMatching(/^protocol.*could not be installed/)]);
  expect(failed).toEqual(['console']);
  expect(passed).not.toContain('abuse');
});

it('two suites run at a time, but one that measures time runs alone', async () => {
  const { together } = await run(NOTHING, 0.01);
  const hasAlone = (suites: Suite[]) => suites.some(({ load }) => load === 'alone');
  expect(new Set(together.filter(hasAlone).map(({ length }) => length))).toEqual(new Set([1]));
  expect(Math.max(...together.map(({ length }) => length))).toBe(2);
});

it('a full run begins with the suites that run alone, and ends with the shortest', () => {
  const suites = SUITES.filter(({ name }) => ['static', 'runtime', 'abuse', 'lab'].includes(name));
  expect(longestFirst(suites).map(({ name }) => name)).toEqual([
    'lab',
    'runtime',
    'static',
    'abuse',
  ]);
});
