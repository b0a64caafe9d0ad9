// The second half of CI's seeds. Each half has a file of its own, so that two cores are used.

import { test } from 'vitest';
import { expectToPass, half } from './expect-to-pass.ts';

test.each(half(2))('$count seeds from $first on keep every promise ($level)', async (seeds) => {
  await expectToPass(seeds.level, [seeds]);
});
