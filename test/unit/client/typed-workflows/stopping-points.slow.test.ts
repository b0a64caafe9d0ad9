// Two steps after the payout. stopping-points.full.test.ts has longer programs.

import { it } from 'vitest';
import { checkStory, storiesOf } from './stopping-points.ts';

it.each(storiesOf(2))('PV6: $title', checkStory);
