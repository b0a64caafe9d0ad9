// Goal: whatever participants answer and whoever leads, a saga ends, and ends right.
// Method: random shapes, answers, commits and takeovers through the real `next` and the real machine.

import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { SagaDriver } from './saga-driver.ts';
import { sagaShape } from './saga-shapes.ts';

const seed = fc.integer();
const RUNS = 500;

// The machine that runs this may be busy: the bound is on hanging, not on speed.
describe('a saga', () => {
  test('always ends, succeeds only whole, and compensates everything that ran, in order', () => {
    fc.assert(
      fc.property(sagaShape, seed, (given, number) => new SagaDriver(given, number).run()),
      { numRuns: RUNS },
    );
  });

  test('P3: with the same history two replicas have the same bytes (SM1)', () => {
    fc.assert(
      fc.property(sagaShape, seed, (given, number) => {
        const [one, other] = [new SagaDriver(given, number), new SagaDriver(given, number)];
        one.run();
        other.run();
        expect(one.replica.state.dump()).toBe(other.replica.state.dump());
      }),
      { numRuns: 50 },
    );
  });
});
