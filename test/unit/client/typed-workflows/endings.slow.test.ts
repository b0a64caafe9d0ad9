// Each cause of an ending, at each stand of a child's pivot. endings.full.test.ts has all combinations.

import { it } from 'vitest';
import { checkEnding, ENDINGS, TITLE } from './endings.ts';

it.each(ENDINGS.filter((one) => one.hasOption && one.family === 'a child pays and books'))(
  TITLE,
  checkEnding,
);
