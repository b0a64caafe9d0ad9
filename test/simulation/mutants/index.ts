// The mutants that the simulator must find: a checker that never saw a violation proves nothing.
//
// A mutant is applied to a copy of the program, as text (simulation/mutate.ts), so that the program itself knows
// nothing of it. `npm run sim:search` renews their seeds.

import { FEATURES } from '../features.ts';
import { COMBINED_MUTANTS } from './combined.ts';
import { CONSENSUS_MUTANTS } from './consensus.ts';
import { COPY_MUTANTS } from './copies.ts';
import { DURABLE_MUTANTS } from './durable.ts';
import { FAMILY_MUTANTS } from './family.ts';
import { GUARD_MUTANTS } from './guards.ts';
import { HISTORY_MUTANTS } from './history.ts';
import { INTEGRITY_MUTANTS } from './integrity.ts';
import { MANAGED_MUTANTS } from './managed.ts';
import { MEMBER_MUTANTS } from './members.ts';
import { OPERATING_MUTANTS } from './operating.ts';
import { PAYMENT_MUTANTS } from './payments.ts';
import { PREPARED_START_MUTANTS } from './prepared-starts.ts';
import { QUEUE_MUTANTS } from './queues.ts';
import { REPAIR_MUTANTS } from './repairs.ts';
import { RESULT_MUTANTS } from './results.ts';
import { STORAGE_MUTANTS } from './storage.ts';
import { TARGET_MUTANTS } from './targets.ts';
import { TRANSACTION_MUTANTS } from './transactions.ts';
import type { Mutant, Variation } from './types.ts';
import { VARIATIONS } from './variations.ts';

export type { Mutant } from './types.ts';

export const MUTANTS: readonly Mutant[] = [
  ...CONSENSUS_MUTANTS,
  ...MEMBER_MUTANTS,
  ...MANAGED_MUTANTS,
  ...STORAGE_MUTANTS,
  ...TRANSACTION_MUTANTS,
  ...OPERATING_MUTANTS,
  ...REPAIR_MUTANTS,
  ...RESULT_MUTANTS,
  ...PREPARED_START_MUTANTS,
  ...QUEUE_MUTANTS,
  ...PAYMENT_MUTANTS,
  ...INTEGRITY_MUTANTS,
  ...COPY_MUTANTS,
  ...TARGET_MUTANTS,
  ...HISTORY_MUTANTS,
  ...DURABLE_MUTANTS,
  ...FAMILY_MUTANTS,
  ...COMBINED_MUTANTS,
  ...FEATURES.flatMap(({ mutants }) => mutants),
];

export const ALL_PATCHES: readonly Variation[] = [...MUTANTS, ...GUARD_MUTANTS, ...VARIATIONS];

/** @throws when there is none of this name. */
export function variationOf(name: string): Variation {
  const known = ALL_PATCHES;
  const found = known.find((each) => each.name === name);
  if (found === undefined) {
    throw new Error(
      `no mutant is called ${name}; there are ${known.map((each) => each.name).join(', ')}`,
    );
  }
  return found;
}
