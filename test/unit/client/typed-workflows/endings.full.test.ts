// Every combination of what ends a workflow, where its pivot stands, and which member has the pivot.

import { it } from 'vitest';
import { checkEnding, ENDINGS, TITLE } from './endings.ts';

it.each(ENDINGS)(TITLE, checkEnding);
