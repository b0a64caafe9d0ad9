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

/** Why a run that has exited with 0 fails nevertheless, or undefined. */
export function judgeReport(step: Step, { testResults }: Report): string | undefined {
  const { tag, isCore = false, testNames = [''] } = step;
  const files = testResults.map(({ name, assertionResults }) => ({
    name,
    tests: assertionResults.filter(({ tags }) => tag === undefined || tags.includes(tag)),
  }));
  const empty = files.find(({ tests }) => tests.length === 0);
  if (empty !== undefined) return `it selects no test of ${empty.name}`;
  for (const pattern of testNames) {
    const selected = files
      .flatMap(({ tests }) => tests)
      .filter(({ fullName }) => new RegExp(pattern).test(fullName));
    if (!selected.some(({ status }) => status === 'passed'))
      return pattern === '' ? 'it has run no test' : `it has run no test that matches ${pattern}`;
    const skipped = selected.find(({ status }) => status !== 'passed');
    if ((isCore || tag !== undefined) && skipped !== undefined)
      return `it has skipped "${skipped.fullName}"`;
  }
  return undefined;
}
