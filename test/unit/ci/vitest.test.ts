// Vitest exits with 0 after it has skipped tests. CI must not.

import { expect, it } from 'vitest';
import type { Step } from '../../../.ci/step.ts';
import { judgeReport, vitestCommand } from '../../../.ci/vitest.ts';

const REQUIRED: Step = { name: 'suite', isRequired: true };
const SMOKE: Step = { ...REQUIRED, tag: 'smoke' };

/** A test is its status, followed by its tags. */
function judged(step: Step, ...files: readonly (readonly string[])[]): string | undefined {
  const testResults = files.map((tests, at) => ({
    name: `file ${at}`,
    assertionResults: tests.map((test, position) => {
      const [status = '', ...tags] = test.split(' ');
      return { title: `test ${position}`, status, tags };
    }),
  }));
  return judgeReport(step, { testResults });
}

it('a required suite may skip no test', () => {
  expect(judged(REQUIRED, ['passed', 'skipped'])).toBe('it has skipped "test 1"');
  expect(judged(REQUIRED, ['passed', 'passed'])).toBeUndefined();
});

it('another suite may skip some tests, but not all', () => {
  expect(judged({ name: 'suite' }, ['passed', 'skipped'])).toBeUndefined();
  expect(judged({ name: 'suite' }, ['skipped'])).toBe('it has run no test');
});

it('a smoke test may skip only the tests without its tag', () => {
  expect(judged(SMOKE, ['passed smoke', 'skipped'])).toBeUndefined();
  expect(judged(SMOKE, ['passed smoke', 'skipped smoke'])).toBe('it has skipped "test 1"');
});

it('a selection that matches nothing fails', () => {
  expect(judged(SMOKE, ['passed smoke'], ['skipped'])).toBe('it selects no test of file 1');
  expect(() => vitestCommand({ ...SMOKE, files: ['test/unit/raft/scenarios/'] }, '')).toThrow(
    'no test has',
  );
});

it('a tagged test may not be skipped, even if its suite is not required', () => {
  const step: Step = { name: 'suite', tag: 'smoke' };
  expect(judged(step, ['passed smoke', 'skipped smoke'])).toBe('it has skipped "test 1"');
});
