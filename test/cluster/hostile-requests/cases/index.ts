// Every case, in the order of the table.

import type { HostileCase } from '../lib/hostile-case.ts';
import { CONNECTIONS } from './connections.ts';
import { FIELDS } from './fields.ts';
import { FLOODS } from './floods.ts';
import { PARTICIPANTS } from './participants.ts';
import { SINGLE_REQUESTS } from './single-requests.ts';

export const CASES: readonly HostileCase[] = [
  ...SINGLE_REQUESTS,
  ...FIELDS,
  ...PARTICIPANTS,
  ...CONNECTIONS,
  ...FLOODS,
];
