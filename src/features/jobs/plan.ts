// What a job does to one transaction. Its preview and its steps share this, so they cannot diverge.

import type { JobAction, Occasion } from '../../engine/commands/index.ts';
import { planBulkRelease, planRepair, type ReleaseTerms } from '../../engine/repairs/index.ts';
import type { Transaction } from '../../engine/transaction/index.ts';

export interface JobWork {
  readonly action: JobAction;
  /** Only for the action `release`. */
  readonly release?: ReleaseTerms | undefined;
}

export function planJob(
  stored: Transaction,
  { action, release = {} }: JobWork,
  occasion: Occasion,
): ReturnType<typeof planRepair> {
  return action === 'release'
    ? planBulkRelease(stored, release, occasion)
    : planRepair(stored, { action }, occasion);
}
