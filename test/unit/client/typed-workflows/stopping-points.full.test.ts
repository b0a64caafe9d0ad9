// Every program with three steps after the payout, and every ending.

import { it } from 'vitest';
import { checkStory, storiesOf } from './stopping-points.ts';

it.each(storiesOf(3))('PV6: $title', checkStory);
