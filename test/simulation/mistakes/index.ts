// The mistakes that the simulator must find: a checker that never saw a violation proves nothing.
//
// A mistake is planted in a copy of the program, as text (planting.ts), so that the program itself knows
// nothing of it. `npm run sim:search` finds out which seeds belong here.

import { ARCHIVE_MISTAKES } from './archive.ts';
import { CONSENSUS_MISTAKES } from './consensus.ts';
import { INTEGRITY_MISTAKES } from './integrity.ts';
import { MEMBER_MISTAKES } from './members.ts';
import { OPERATING_MISTAKES } from './operating.ts';
import { REPAIR_MISTAKES } from './repairs.ts';
import { STORAGE_MISTAKES } from './storage.ts';
import { TARGET_MISTAKES } from './targets.ts';
import { TRANSACTION_MISTAKES } from './transactions.ts';
import type { Mistake, Variation } from './types.ts';
import { VARIATIONS } from './variations.ts';
import { WEBHOOK_MISTAKES } from './webhooks.ts';

export type { Mistake } from './types.ts';

export const MISTAKES: readonly Mistake[] = [
  ...CONSENSUS_MISTAKES,
  ...MEMBER_MISTAKES,
  ...STORAGE_MISTAKES,
  ...TRANSACTION_MISTAKES,
  ...OPERATING_MISTAKES,
  ...REPAIR_MISTAKES,
  ...WEBHOOK_MISTAKES,
  ...ARCHIVE_MISTAKES,
  ...INTEGRITY_MISTAKES,
  ...TARGET_MISTAKES,
];

export const EVERYTHING_PLANTED: readonly Variation[] = [...MISTAKES, ...VARIATIONS];

/** @throws when there is none of this name. */
export function variationOf(name: string): Variation {
  const known = EVERYTHING_PLANTED;
  const found = known.find((each) => each.name === name);
  if (found === undefined) {
    throw new Error(
      `no mistake is called ${name}; there are ${known.map((each) => each.name).join(', ')}`,
    );
  }
  return found;
}
