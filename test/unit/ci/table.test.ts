// No test file escapes CI, and no suite escapes its default run.

import { existsSync, readFileSync } from 'node:fs';
import { relative } from 'node:path';
import { expect, it } from 'vitest';
import { createVitest } from 'vitest/node';
import { ALL_SUITES, DEFAULT_RUN, suitesOf, withSetups } from '../../../.ci/plan.ts';
import { setupsIn } from '../../../.ci/setups.ts';
import type { Step } from '../../../.ci/step.ts';
import { testFilesOf } from '../../../.ci/vitest.ts';

const vitest = await createVitest('test', { watch: false });
/** What `npx vitest run` finds. */
const FOUND = (await vitest.globTestSpecifications().finally(() => vitest.close())).map(
  ({ moduleId, project }) => ({ path: relative('.', moduleId), project: project.name }),
);

const namesOf = (steps: readonly Step[]): readonly string[] => steps.map(({ name }) => name);

it('the default run starts with the static checks and the test command of the README', () => {
  expect(namesOf(DEFAULT_RUN).filter((name) => !name.startsWith('smoke-'))).toEqual([
    ...['static', 'unit', 'slow', 'adapters', 'sample-seeds'],
    ...['conformance', 'conformance-go'],
    ...['conformance-java', 'java-static', 'conformance-python', 'python-static'],
    ...[
      'databases',
      'orms',
      'host',
      'blocks',
      'recorded-data',
      'rolling-upgrade',
      'previous-leader',
      'go-test',
    ],
  ]);
  expect(readFileSync('README.md', 'utf8')).toContain(`\n${DEFAULT_RUN[1]!.command}\n`);
  expect(DEFAULT_RUN.filter(({ isRequired }) => !isRequired)).toEqual([]);
});

it('every other suite has a smoke test, or names the suite of the default run that covers it', () => {
  const without = ALL_SUITES.filter(({ name, isRequired, coveredBy, smoke }) => {
    if (isRequired || smoke?.command !== undefined) return false;
    if (coveredBy !== undefined) return !namesOf(DEFAULT_RUN).includes(coveredBy);
    return suitesOf(`smoke-${name}`).flatMap(testFilesOf).length === 0;
  });
  expect(namesOf(without)).toEqual([]);
});

it('`npm test` has a test of each promise', () => {
  const titles = FOUND.filter(({ project }) => project === 'unit').flatMap(
    ({ path }) => readFileSync(path, 'utf8').match(/['`].*['`], (?:async )?\(/g) ?? [],
  );
  const promises = [1, 2, 3, 4, 5, 6, 7, 8].map((number) => `P${number}`);
  const isTested = (promise: string) => titles.some((one) => RegExp(`\\b${promise}\\b`).test(one));
  expect(promises.filter((promise) => !isTested(promise))).toEqual([]);
});

it('Vitest finds every test file, in a project of a suite that selects the file', () => {
  const covered = new Set(
    ALL_SUITES.flatMap(({ projects = [], files = [''] }) =>
      FOUND.filter(({ project }) => projects.some(({ name }) => name === project))
        .map(({ path }) => path)
        .filter((path) => files.some((start) => path.startsWith(start))),
    ),
  );
  const tests = testFilesOf({ files: ['test/'] }).filter(
    (path) => !path.includes('/node_modules/'),
  );
  expect(tests.length).toBeGreaterThan(400);
  expect(tests.filter((path) => !covered.has(path))).toEqual([]);
});

it.each([
  ['smoke', DEFAULT_RUN],
  ['release', suitesOf('release')],
] as const)('every test with the tag %s is in its run', (tag, run) => {
  const selected = run.filter((step) => step.tag === tag).flatMap(testFilesOf);
  expect(new Set(selected)).toEqual(new Set(testFilesOf({ files: ['test/'], tag })));
});

it.each(['full release', 'quick cluster system lab'])('%s have every suite once', (words) => {
  expect(namesOf(words.split(' ').flatMap(suitesOf)).toSorted()).toEqual(
    namesOf(ALL_SUITES).toSorted(),
  );
});

it('the table names only what exists, and each name once', () => {
  const steps = withSetups([...new Set([...ALL_SUITES, ...DEFAULT_RUN])], setupsIn('cache'));
  const names = namesOf(steps);
  expect(names).toEqual([...new Set(names)]);
  expect(steps.flatMap(({ needs = [] }) => needs).filter((one) => !names.includes(one))).toEqual(
    [],
  );
  expect(steps.flatMap(({ files = [] }) => files).filter((path) => !existsSync(path))).toEqual([]);
});
