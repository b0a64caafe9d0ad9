// Selects the tests of a step for Vitest, and judges its report.

import { readdirSync, readFileSync } from 'node:fs';
import type { Step } from './step.ts';

/** The part of Vitest's JSON report that is judged. */
export interface Report {
  readonly testResults: readonly {
    readonly name: string;
    readonly assertionResults: readonly {
      readonly fullName: string;
      readonly status: string;
      readonly tags: readonly string[];
    }[];
  }[];
}

/** With a tag, only the files that use it: Vitest would load all, and some start servers then. */
export function testFilesOf({ files = [], tag }: Pick<Step, 'files' | 'tag'>): readonly string[] {
  const under = (folder: string): readonly string[] =>
    readdirSync(folder, { recursive: true, encoding: 'utf8' }).map((name) => folder + name);
  const hasTag = (path: string): boolean =>
    new RegExp(`tags\\b.*'${tag}'|@module-tag ${tag}`).test(readFileSync(path, 'utf8'));
  return files
    .flatMap((path) => (path.endsWith('/') ? under(path) : path))
    .filter((path) => /[.]test[.]tsx?$/.test(path) && (tag === undefined || hasTag(path)));
}

export function vitestCommand(step: Step, reportPath: string): readonly string[] {
  const files = testFilesOf(step);
  if (step.tag !== undefined && files.length === 0)
    throw new Error(`no test has the tag ${step.tag}`);
  return [
    ...['node_modules/.bin/vitest', 'run', ...files],
    ...(step.projects ?? []).flatMap(({ name }) => ['--project', name]),
    ...(step.testNames === undefined ? [] : ['--testNamePattern', step.testNames.join('|')]),
    ...['--reporter=default', '--reporter=json', `--outputFile.json=${reportPath}`],
    `--tagsFilter=${step.tag ?? '!release'}`,
  ];
}

/** The tests that the step selects, but that have not run. A slice may skip some, and prints them. */
export function skippedTests(step: Step, { testResults }: Report): readonly string[] {
  const { tag, testNames = [''] } = step;
  const pattern = new RegExp(testNames.join('|'));
  return testResults
    .flatMap(({ assertionResults }) => assertionResults)
    .filter(({ tags }) => tags.includes('release') === (tag === 'release'))
    .filter(({ fullName, status }) => status !== 'passed' && pattern.test(fullName))
    .map(({ fullName }) => fullName);
}

/** Why a run that has exited with 0 fails nevertheless, or undefined. */
export function judgeReport(step: Step, report: Report): string | undefined {
  const { tag, isCore = false, testNames = [''] } = step;
  const files = report.testResults.map(({ name, assertionResults }) => ({
    name,
    tests: assertionResults.filter(({ tags }) => tag === undefined || tags.includes(tag)),
  }));
  const empty = files.find(({ tests }) => tests.length === 0);
  if (empty !== undefined) return `it selects no test of ${empty.name}`;
  const passed = files.flatMap(({ tests }) => tests).filter(({ status }) => status === 'passed');
  if (passed.length === 0) return 'it has run no test';
  const unmatched = testNames.find(
    (pattern) => !passed.some(({ fullName }) => new RegExp(pattern).test(fullName)),
  );
  if (unmatched !== undefined) return `it has run no test that matches ${unmatched}`;
  const [skipped] = skippedTests(step, report);
  const isStrict = isCore || tag !== undefined;
  return isStrict && skipped !== undefined ? `it has skipped "${skipped}"` : undefined;
}
