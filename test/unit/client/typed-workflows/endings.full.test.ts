// Every combination of who ends a workflow, where its pivot stands, and which member has the pivot.

import { it } from 'vitest';
import { checkEnding, ENDINGS } from './endings.ts';

it.each(ENDINGS)('PV7, PV8, PV9: $family; $stand; $form $by of the $target', checkEnding);
