// What runs beside what in CI, and what a failure stops.

import fc from 'fast-check';
import { expect, it } from 'vitest';
import { defaultRunOf, suitesOf, withoutNamespaces, withSetups } from '../../../.ci/plan.ts';
import { schedule } from '../../../.ci/schedule.ts';
import { setupsIn } from '../../../.ci/setups.ts';
import type { Step } from '../../../.ci/step.ts';

const SETUPS = setupsIn('cache');
const DEFAULT = withSetups(suitesOf(defaultRunOf(0)), SETUPS);
const FULL = withSetups(suitesOf(['full']), SETUPS);

/** `turns`: how many turns of the event loop each step takes. A failing one takes one. */
async function play(steps: readonly Step[], { turns = [5], failing = '', stopsAtFailure = true }) {
  const running = new Set<Step>();
  const ended: string[] = [];
  const stopped: string[] = [];
  const starts: { step: Step; beside: Step[]; after: string[] }[] = [];
  async function run(step: Step, signal: AbortSignal): Promise<string | undefined> {
    starts.push({ step, beside: [...running], after: [...ended] });
    running.add(step);
    const count = step.name === failing ? 1 : turns[starts.length % turns.length]!;
    for (let turn = 0; turn < count; turn += 1) await new Promise(setImmediate);
    running.delete(step);
    (signal.aborted ? stopped : ended).push(step.name);
    return step.name === failing ? 'a bug' : undefined;
  }
  const { signal } = new AbortController();
  return { ...(await schedule(steps, { run, signal, stopsAtFailure })), starts, stopped };
}

it.each([
  ['the default run', DEFAULT],
  ['the default run without namespaces', withoutNamespaces(DEFAULT)],
  ['the full run', FULL],
])('%s has every step once at any speed, and none beside one that disturbs it', (_name, steps) =>
  fc.assert(
    fc.asyncProperty(fc.array(fc.integer({ min: 1, max: 20 }), { minLength: 1 }), async (turns) => {
      const { passed, starts } = await play(steps, { turns });
      expect([passed.size, starts.length]).toEqual([steps.length, steps.length]);
      for (const { step, beside, after } of starts) {
        const all = [step, ...beside];
        expect(after).toEqual(expect.arrayContaining([...(step.needs ?? [])]));
        expect(all.filter(({ network }) => network === 'host').length).toBeLessThan(2);
        expect(all.filter(({ load }) => load === 'download').length).toBeLessThan(2);
        expect(all.filter(({ load = 'busy' }) => load === 'busy').length).toBeLessThan(3);
        if (all.some(({ load }) => load === 'alone')) expect(beside).toEqual([]);
        if (step.name === 'build') expect(after).toContain('unit');
      }
    }),
    { numRuns: 10 },
  ),
);

it('a failure of the static checks ends the download and the unit tests beside them', async () => {
  const { passed, failed, stopped, starts } = await play(DEFAULT, { failing: 'static' });
  expect([...failed]).toEqual([['static', 'a bug']]);
  expect(stopped).toEqual(['debian', 'unit']);
  expect([passed.size, starts.length]).toEqual([0, 3]);
});

it('the full run goes on after a failed setup, and fails the suites that need it', async () => {
  const { passed, failed } = await play(FULL, {
    failing: 'payment-servers',
    stopsAtFailure: false,
  });
  expect([...failed.keys()]).toEqual(['payment-servers', 'providers']);
  expect(passed.size).toBe(FULL.length - 2);
});

it('a step that throws has failed', async () => {
  const run = () => Promise.reject(new Error('no report'));
  const { signal } = new AbortController();
  const { passed, failed } = await schedule([{ name: 'suite' }], {
    run,
    signal,
    stopsAtFailure: true,
  });
  expect([...failed]).toEqual([['suite', 'Error: no report']]);
  expect(passed.size).toBe(0);
});
