import { expect, test } from 'vitest';
import { StateDigest } from '../../../../src/engine/store/state-digest.ts';

test('an index key that is added and one that is removed give different digests', () => {
  const digestOf = (before: readonly string[], after: readonly string[]): bigint => {
    const digest = new StateDigest();
    digest.move('g', before, after);
    return digest.value();
  };
  expect(digestOf(['a'], [])).not.toBe(digestOf([], ['a']));
});
