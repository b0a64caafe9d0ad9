import { expect, it } from 'vitest';
import { OverloadDetector } from '../../../../src/engine/operations/overload-detector.ts';

it.each([
  ['grows', 1, true],
  ['keeps its length', 0, true],
  ['shrinks', -1, false],
])('AQ1: a queue that is too long for 2 s and %s (by %i) sheds: %s', (_, growth, isShedding) => {
  const detector = new OverloadDetector(0);
  const oldest = { sinceMs: 0, admittedBefore: 0 };
  for (let step = 1; step <= 35; step += 1) {
    detector.countAdmission();
    detector.observe(100 * step, oldest, 3_000 + growth * step, 4_000);
  }
  expect(detector.isShedding).toBe(isShedding);
});
