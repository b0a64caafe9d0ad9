import { expect, test } from 'vitest';
import { backoffMs } from '../../../src/base/backoff.ts';

test('the delay doubles up to its maximum', () => {
  const delays = [0, 1, 2, 3, 4].map((attempt) => backoffMs(attempt, 100, 500));
  expect(delays).toEqual([100, 200, 400, 500, 500]);
});

test('the delay is a number after any count of attempts', () => {
  expect(backoffMs(5_000, 100, 500)).toBe(500);
  expect(backoffMs(5_000, 0, 500)).toBe(0);
});
