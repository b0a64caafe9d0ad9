// A sample of endings.full.test.ts. The stride is prime, so every value of each dimension occurs.

import { it } from 'vitest';
import { checkEnding, ENDINGS } from './endings.ts';

it.each(ENDINGS.filter((_, at) => at % 7 === 0))(
  'PV7, PV8, PV9: $family; $stand; $form $by of the $target',
  checkEnding,
);
