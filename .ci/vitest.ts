// Selects the tests of a step for Vitest, and judges its report.

import { readdirSync, readFileSync } from 'node:fs';
import type { Step } from './step.ts';

/** The part of Vitest's JSON report that is judged. */
export interface Report {
  readonly testResults: readonly {
    readonly name: string;
    readonly assertionResults: readonly {
      readonly title: string;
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
    ...(step.testName === undefined ? [] : ['--testNamePattern', step.testName]),
    ...['--reporter=default', '--reporter=json', `--outputFile.json=${reportPath}`],
    `--tagsFilter=${step.tag ?? '!release'}`,
  ];
}

/** Why a run that has exited with 0 fails nevertheless, or undefined. */
export function judgeReport(step: Step, { testResults }: Report): string | undefined {
  const { tag, isRequired = false } = step;
  const files = testResults.map(({ name, assertionResults }) => ({
    name,
    tests: assertionResults.filter(({ tags }) => tag === undefined || tags.includes(tag)),
  }));
  const empty = files.find(({ tests }) => tests.length === 0);
  if (empty !== undefined) return `it selects no test of ${empty.name}`;
  const selected = files.flatMap(({ tests }) => tests);
  if (!selected.some(({ status }) => status === 'passed')) return 'it has run no test';
  const skipped = selected.find(({ status }) => status !== 'passed');
  const isStrict = isRequired || tag !== undefined;
  return isStrict && skipped !== undefined ? `it has skipped "${skipped.title}"` : undefined;
}
