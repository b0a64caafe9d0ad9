// Validates a request for a bulk release, and builds the warning for its operator. After a restore
// from a backup, a transaction that the old cluster may have taken further waits until an operator
// releases it. A bulk job releases the workflows that were asleep
// (engine/repairs/typed-workflows/sleepers.ts).

import { type JobAction, permissionDenial } from '../../engine/commands/index.ts';
import type { TransactionFilter } from '../../engine/descriptions/index.ts';
import type { ReleaseOptions } from '../../engine/repairs/index.ts';
import { type RestorePoint, restorePointOf } from '../../engine/state/index.ts';
import { ApiError, type Call } from '../../server/admin/call.ts';

/** Returns undefined if the job has another action. @throws ApiError */
export async function checkRelease(
  { action, oldClusterStoppedMs, includeWaiting }: ReleaseOptions & { readonly action: JobAction },
  call: Call,
): Promise<{ readonly options: ReleaseOptions; readonly origin: RestorePoint } | undefined> {
  if (action !== 'release') {
    if ((oldClusterStoppedMs ?? includeWaiting) === undefined) return undefined;
    throw new ApiError(
      'BAD_REQUEST',
      'oldClusterStoppedMs and includeWaiting are only for the action release',
    );
  }
  const denial = permissionDenial(call.actor, 'cluster:admin');
  if (denial !== undefined) throw new ApiError('FORBIDDEN', denial);
  const restorePoint = await call.read((state) => restorePointOf(state));
  if (restorePoint === undefined)
    throw new ApiError(
      'NOT_POSSIBLE',
      'this cluster was not restored, so nothing waits for a release',
    );
  if ((oldClusterStoppedMs ?? restorePoint.timeMs) < Math.floor(restorePoint.timeMs)) {
    throw new ApiError(
      'BAD_REQUEST',
      `the old cluster cannot have stopped before ${timeOf(restorePoint)}, which is the time of the restored data`,
    );
  }
  return {
    options: { oldClusterStoppedMs, includeWaiting: includeWaiting === true },
    origin: restorePoint,
  };
}

/**
 * Narrows the filter to transactions from before the restore point, because those created in this
 * cluster need no release. The running job stops at the newest one that its preview counted.
 */
export function limitToRestored(
  filter: TransactionFilter,
  { timeMs }: RestorePoint,
): TransactionFilter {
  return { ...filter, createdToMs: Math.min(filter.createdToMs ?? timeMs, Math.floor(timeMs)) };
}

/** Warns that requests which the old cluster received after the backup are lost without a trace. */
export function releaseWarning(restorePoint: RestorePoint): string {
  return `Cancellations, signals and repairs after ${timeOf(restorePoint)} are lost: repeat them first, or those workflows go on without them.`;
}

function timeOf({ timeMs }: RestorePoint): string {
  return new Date(timeMs).toISOString();
}
