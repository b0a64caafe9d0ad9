// Plans what a job (an operator's bulk repair) does to one transaction. The job's preview and its
// execution share this, so they cannot diverge.

import type { JobAction, RepairContext } from '../../engine/commands/index.ts';
import { type TransactionFilter, unfinishedOf } from '../../engine/descriptions/index.ts';
import { planBulkRelease, planRepair, type ReleaseOptions } from '../../engine/repairs/index.ts';
import { NO_RECEIPT_KIND, type Transaction } from '../../engine/transaction/index.ts';

export interface JobWork {
  readonly action: JobAction;
  readonly filter: { readonly errorKind?: string | undefined };
  /** Only for the action `release`, which resumes transactions that are on hold after a restore. */
  readonly release?: ReleaseOptions | undefined;
  readonly rollBackParent?: boolean | undefined;
  readonly allOrNothing?: boolean | undefined;
  readonly now?: boolean | undefined;
  readonly despiteCleanup?: boolean | undefined;
}

/** Narrows a filter to the statuses in which the action can change a transaction. */
export function filterFor(action: JobAction, filter: TransactionFilter): TransactionFilter {
  if (action !== 'restart') return unfinishedOf(filter);
  return { type: 'workflow', statuses: ['failed'], ...filter };
}

export function planJob(
  stored: Transaction,
  { action, filter, release = {}, rollBackParent, allOrNothing, now, despiteCleanup }: JobWork,
  repairContext: RepairContext,
): ReturnType<typeof planRepair> {
  // The retry after an outage must not repeat the calls that a service may have executed.
  const skipsParkedCalls = filter.errorKind !== NO_RECEIPT_KIND;
  return action === 'release'
    ? planBulkRelease(stored, release, repairContext)
    : planRepair(
        stored,
        { action, rollBackParent, allOrNothing, now, despiteCleanup, skipsParkedCalls },
        repairContext,
      );
}
