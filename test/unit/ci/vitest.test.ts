// Vitest exits with 0 after it has skipped tests. CI must not.

import { expect, it } from 'vitest';
import type { Step } from '../../../.ci/step.ts';
import { judgeReport, vitestCommand } from '../../../.ci/vitest.ts';

const CORE: Step = { name: 'suite', isCore: true };
const TAGGED: Step = { name: 'suite', tag: 'release' };

/** A test is its status, followed by its tags. */
function judged(step: Step, ...files: readonly (readonly string[])[]): string | undefined {
  const testResults = files.map((tests, at) => ({
    name: `file ${at}`,
    assertionResults: tests.map((test, position) => {
      const [status = '', ...tags] = test.split(' ');
      return { fullName: `test ${position}`, status, tags };
    }),
  }));
  return judgeReport(step, { testResults });
}

it('a suite of the core may skip no test', () => {
  expect(judged(CORE, ['passed', 'skipped'])).toBe('it has skipped "test 1"');
  expect(judged(CORE, ['passed', 'passed'])).toBeUndefined();
});

it('another suite may skip some tests, but not all', () => {
  expect(judged({ name: 'suite' }, ['passed', 'skipped'])).toBeUndefined();
  expect(judged({ name: 'suite' }, ['skipped'])).toBe('it has run no test');
});

it('a suite with a tag may skip only the tests without its tag', () => {
  expect(judged(TAGGED, ['passed release', 'skipped'])).toBeUndefined();
  expect(judged(TAGGED, ['passed release', 'skipped release'])).toBe('it has skipped "test 1"');
});

it('a selection that matches nothing fails', () => {
  expect(judged(TAGGED, ['passed release'], ['skipped'])).toBe('it selects no test of file 1');
  expect(() => vitestCommand({ ...TAGGED, files: ['test/unit/raft/scenarios/'] }, '')).toThrow(
    'no test has',
  );
});

it('a suite of the core may skip only the tests that its names do not select', () => {
  const step = { ...CORE, testNames: ['test [01]'] };
  expect(judged(step, ['passed', 'passed', 'skipped'])).toBeUndefined();
  expect(judged(step, ['passed', 'skipped'])).toBe('it has skipped "test 1"');
});

it('a renamed test does not drop out of the suite that names it', () => {
  const step = { name: 'suite', testNames: ['test 0', 'the audit'] };
  expect(judged(step, ['passed', 'skipped'])).toBe('it has run no test that matches the audit');
});
