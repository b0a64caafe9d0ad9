import { expect, it } from 'vitest';
import { SliceLength } from '../../../src/base/slice-length.ts';

function lengthsAfter(backlogs: readonly number[]) {
  const slice = new SliceLength(5);
  return backlogs.map((backlog) => {
    slice.ended(backlog);
    return Math.round(slice.ms);
  });
}

it('a burst keeps short slices', () => {
  expect(lengthsAfter([900, 600, 300, 0])).toEqual([5, 5, 5, 5]);
});

it('a growing queue gets longer slices, up to a bound, until it is empty', () => {
  expect(lengthsAfter([10, 20, 30, 40, 5, 0, 0, 0, 0, 0])).toEqual([
    5, 10, 20, 20, 20, 15, 11, 8, 6, 5,
  ]);
});
