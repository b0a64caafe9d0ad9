// The restore point of a cluster that was restored from a backup or recovered from a surviving
// node: the position in the old cluster's log at which its data ends. The old cluster may have
// continued past that point, so services may have had calls of which there is no record. The new
// cluster therefore starts in quarantine: it calls no service until an operator releases it.
//
// Invariant: a quarantine begins only when a cluster is bootstrapped, or with the first entry of a
// leader whose quorum runs on copied data directories (replica/copies.ts). So it never has to stop
// work that is in progress.

import type { Decision, OperationResult, Transaction } from '../transaction/index.ts';
import { packVersioned, unpackVersioned } from './format.ts';
import { RESTORE_POINT_KEY } from './keyspace.ts';
import type { MutableState } from './types.ts';

/** From this cluster version on, every node notices a quarantine that begins while it runs. */
export const COPY_QUARANTINE_VERSION = 10;

/** Identifies the old cluster's state that this cluster started from. */
export interface CopiedState {
  /** The id of the old cluster. */
  readonly clusterId: string;
  /** The index and timestamp of the old cluster's last log entry that is known here. */
  readonly index: number;
  readonly timeMs: number;
}

/**
 * Where a restored cluster's data ends in the old cluster's log, and whether it is in quarantine.
 */
export interface RestorePoint extends CopiedState {
  readonly isQuarantined: boolean;
  /**
   * In the quarantine after a recovery from a surviving node: the gids whose last changes the old
   * cluster may not have committed.
   */
  readonly uncommitted?: readonly string[] | 'all' | undefined;
  /**
   * Set if the quarantine's only cause is copied data directories: the previous restore point, or
   * null if there was none.
   */
  readonly beforeCopy?: CopiedState | null | undefined;
}

/** Bounded, because the record is read often. Beyond this, all gids count as uncommitted. */
export const UNCOMMITTED_GIDS_MAX = 5_000;

const RESTORE_POINT_VERSION = 1;

export function encodeRestorePoint(restorePoint: RestorePoint): Uint8Array {
  const { clusterId, index, timeMs, isQuarantined, uncommitted, beforeCopy } = restorePoint;
  const more: unknown[] = uncommitted === undefined ? [] : [uncommitted];
  if (beforeCopy !== undefined) {
    more[0] = uncommitted ?? null;
    more[1] = beforeCopy && [beforeCopy.clusterId, beforeCopy.index, beforeCopy.timeMs];
  }
  return packVersioned(RESTORE_POINT_VERSION, [clusterId, index, timeMs, isQuarantined, ...more]);
}

/** @throws {FormatError} */
export function decodeRestorePoint(bytes: Uint8Array): RestorePoint {
  const fields = unpackVersioned('origin', RESTORE_POINT_VERSION, bytes);
  const [clusterId, index, timeMs, isQuarantined, uncommitted, before] = fields as readonly [
    string,
    number,
    number,
    boolean,
    (RestorePoint['uncommitted'] | null)?,
    (readonly [string, number, number] | null)?,
  ];
  const restorePoint = {
    clusterId,
    index,
    timeMs,
    isQuarantined,
    uncommitted: uncommitted ?? undefined,
  };
  if (before === undefined) return restorePoint;
  const beforeCopy = before && { clusterId: before[0], index: before[1], timeMs: before[2] };
  return { ...restorePoint, beforeCopy };
}

/** Returns undefined if the cluster began empty, and so has no restore point. */
export function restorePointOf(state: Pick<MutableState, 'get'>): RestorePoint | undefined {
  const bytes = state.get(RESTORE_POINT_KEY);
  return bytes === undefined ? undefined : decodeRestorePoint(bytes);
}

/** Whether the transaction predates the restore point, so the old cluster may have advanced it. */
export function isFromOldCluster(
  state: Pick<MutableState, 'get'>,
  transaction: Transaction,
): boolean {
  const restorePoint = restorePointOf(state);
  return restorePoint !== undefined && transaction.state.createTimeMs <= restorePoint.timeMs;
}

/** Begins a quarantine because a quorum runs on copied data directories. */
export function quarantineCopy(state: MutableState, copied: CopiedState): void {
  const old = restorePointOf(state);
  const beforeCopy = old?.isQuarantined === true ? old.beforeCopy : (old ?? null);
  const restorePoint = {
    ...copied,
    isQuarantined: true,
    uncommitted: old?.uncommitted,
    beforeCopy,
  };
  state.put(RESTORE_POINT_KEY, encodeRestorePoint(restorePoint));
}

/**
 * Ends a quarantine caused by copied data directories, as if it had never begun. Returns false if
 * they are not its only cause.
 */
export function revokeCopyQuarantine(state: MutableState): boolean {
  const before = restorePointOf(state)?.beforeCopy;
  if (before === undefined) return false;
  if (before === null) state.delete(RESTORE_POINT_KEY);
  else state.put(RESTORE_POINT_KEY, encodeRestorePoint({ ...before, isQuarantined: false }));
  return true;
}

export function releaseQuarantine(state: MutableState): OperationResult {
  const restorePoint = restorePointOf(state);
  if (restorePoint?.isQuarantined === true) {
    state.put(
      RESTORE_POINT_KEY,
      encodeRestorePoint({
        ...restorePoint,
        isQuarantined: false,
        uncommitted: undefined,
        beforeCopy: undefined,
      }),
    );
  }
  return { kind: 'success', gid: '', status: 'succeed', count: 0, waitResult: false };
}

/**
 * Makes a restored saga's rollback compensate all steps. After a failover, the former leader was at
 * most two steps ahead of the log (patterns/saga-compensation.ts SA3), but after a restore the old
 * cluster may have run them all. The services' branch barriers skip needless compensations.
 */
export function withAllStepsCompensated(
  state: Pick<MutableState, 'get'>,
  transaction: Transaction,
  decision: Decision,
): Decision {
  const { definition } = transaction;
  if (decision.to !== 'aborting' || definition.type !== 'saga') return decision;
  if (!isFromOldCluster(state, transaction)) return decision;
  const compensate = definition.branches.flatMap(({ op }, row) =>
    op === 'compensate' ? [row] : [],
  );
  return { ...decision, compensate };
}
