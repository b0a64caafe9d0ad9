// Random sagas keep the promises; what is drawn and checked is in random-sagas.ts.

import fc from 'fast-check';
import { expect, it } from 'vitest';
import { problemsOf } from './random-sagas.ts';

it('keeps the promises through changes of leader, lost leases and refused proposals', async () => {
  await fc.assert(
    fc.asyncProperty(fc.integer({ min: 0, max: 2 ** 31 }), async (seed) => {
      expect(await problemsOf(seed)).toEqual([]);
    }),
    { numRuns: 100 },
  );
});
