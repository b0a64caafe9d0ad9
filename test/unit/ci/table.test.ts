// No test file escapes CI, and no suite escapes the rotation.

import { existsSync, readFileSync } from 'node:fs';
import { relative } from 'node:path';
import { expect, it } from 'vitest';
import { createVitest } from 'vitest/node';
import {
  ALL_SUITES,
  defaultRunOf,
  SLICES,
  slotSeconds,
  suitesOf,
  withSetups,
} from '../../../.ci/plan.ts';
import { setupsIn } from '../../../.ci/setups.ts';
import type { Step } from '../../../.ci/step.ts';
import { testFilesOf } from '../../../.ci/vitest.ts';

const vitest = await createVitest('test', { watch: false });
/** What `npx vitest run` finds. */
const FOUND = (await vitest.globTestSpecifications().finally(() => vitest.close())).map(
  ({ moduleId, project }) => ({ path: relative('.', moduleId), project: project.name }),
);

const namesOf = (steps: readonly Step[]): readonly string[] => steps.map(({ name }) => name);

it('the core starts with the static checks and the test command of the README', () => {
  const [first, second] = suitesOf(defaultRunOf(3));
  expect(first!.name).toBe('static');
  expect(readFileSync('README.md', 'utf8')).toContain(`\n${second!.command}\n`);
});

it('the core has the static checks and the conformance suite of each SDK', () => {
  const ofSdks = ['go', 'java', 'python'].flatMap((sdk) => [`${sdk}-static`, `conformance-${sdk}`]);
  expect(namesOf(suitesOf(['core']))).toEqual(expect.arrayContaining(['conformance', ...ofSdks]));
});

it.each([0, 4_321])(
  'ten commits from number %i on run every suite that is not for a release',
  (at) => {
    const words = new Set(Array.from({ length: 10 }, (_, next) => defaultRunOf(at + next)).flat());
    const run = [...words, 'release'].flatMap((word) => suitesOf([word]));
    expect(namesOf(run).toSorted()).toEqual(namesOf(ALL_SUITES).toSorted());
    expect(new Set(suitesOf(['full']))).toEqual(new Set(suitesOf([...words])));
  },
);

it('no slice is estimated at over 13 minutes of two cores', () => {
  expect(Math.max(...SLICES.map(slotSeconds))).toBeLessThanOrEqual(2 * 13 * 60);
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

it('every test with the tag release is in that run', () => {
  const selected = suitesOf(['release']).filter(({ tag }) => tag === 'release');
  expect(new Set(selected.flatMap(testFilesOf))).toEqual(
    new Set(testFilesOf({ files: ['test/'], tag: 'release' })),
  );
});

it('the table names only what exists, and each name once', () => {
  const steps = withSetups(ALL_SUITES, setupsIn('cache'));
  const names = namesOf(steps);
  expect(names).toEqual([...new Set(names)]);
  expect(steps.flatMap(({ needs = [] }) => needs).filter((one) => !names.includes(one))).toEqual(
    [],
  );
  expect(steps.flatMap(({ files = [] }) => files).filter((path) => !existsSync(path))).toEqual([]);
});
