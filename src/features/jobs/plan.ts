// Plans what a job (an operator's bulk repair) does to one transaction. The job's preview and its
// execution share this, so they cannot diverge.

import type { JobAction, RepairContext } from '../../engine/commands/index.ts';
import { planBulkRelease, planRepair, type ReleaseOptions } from '../../engine/repairs/index.ts';
import type { Transaction } from '../../engine/transaction/index.ts';

export interface JobWork {
  readonly action: JobAction;
  /** Only for the action `release`, which resumes transactions that are on hold after a restore. */
  readonly release?: ReleaseOptions | undefined;
  readonly rollBackParent?: boolean | undefined;
  readonly allOrNothing?: boolean | undefined;
}

export function planJob(
  stored: Transaction,
  { action, release = {}, rollBackParent, allOrNothing }: JobWork,
  repairContext: RepairContext,
): ReturnType<typeof planRepair> {
  return action === 'release'
    ? planBulkRelease(stored, release, repairContext)
    : planRepair(stored, { action, rollBackParent, allOrNothing }, repairContext);
}
