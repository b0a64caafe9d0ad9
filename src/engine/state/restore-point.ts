// The restore point of a cluster that was restored from a backup or recovered from a surviving
// node: the position in the old cluster's log at which its data ends. The old cluster may have
// continued past that point, so services may have had calls of which there is no record. The new
// cluster therefore starts in quarantine: it calls no service until an operator releases it.
//
// Invariant: a quarantine begins only when a cluster is bootstrapped, or with the first entry of a
// leader whose quorum runs on copied data directories (replica/copies.ts). So it never has to stop
// work that is in progress.

import type { Decision, OperationResult, Transaction } from '../transaction/index.ts';
import { readDocument, writeDocument } from './collections.ts';
import { packVersioned, unpackVersioned } from './format.ts';
import { catalogKey, RESTORE_POINT_KEY } from './keyspace.ts';
import type { MutableState } from './types.ts';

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
  /** Set if the data was restored or copied more than once. Read it with `restoreTimesOf`. */
  readonly times?: readonly number[];
}

/** `times` has its own key, because older nodes would misread a further field of the record. */
export const RESTORE_TIMES_KEY = catalogKey('restores', 'times');
export const RESTORE_TIMES_MAX = 32;

/** Since cluster version 20. */
export const RESTORE_GAPS_KEY = catalogKey('restores', 'gaps');

/** The time in which an old cluster may have accepted what this one lacks. null: it has not ended. */
export type RestoreGap = readonly [fromMs: number, toMs: number | null];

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
  if (bytes === undefined) return undefined;
  const restorePoint = decodeRestorePoint(bytes);
  const times = readDocument(state, RESTORE_TIMES_KEY) as RestorePoint['times'];
  return times === undefined ? restorePoint : { ...restorePoint, times };
}

/** The times from which an old cluster may have continued with this data, oldest first. */
export function restoreTimesOf({ timeMs, times = [] }: RestorePoint): readonly number[] {
  return [...new Set([...times, timeMs])].sort((a, b) => a - b);
}

/**
 * Stores a restore point, and remembers the times of the earlier ones. A quarantine that has not
 * ended keeps its time and its uncommitted gids, because they are still to be reconciled.
 */
export function addRestorePoint(
  state: Pick<MutableState, 'get' | 'put'>,
  added: RestorePoint,
): void {
  const old = restorePointOf(state);
  const timeMs = old?.isQuarantined === true ? old.timeMs : added.timeMs;
  const uncommitted = unionOf(old?.uncommitted, added.uncommitted);
  state.put(RESTORE_POINT_KEY, encodeRestorePoint({ ...added, timeMs, uncommitted }));
  if (old === undefined) return;
  const times = restoreTimesOf({ ...added, times: restoreTimesOf(old) });
  writeDocument(state, RESTORE_TIMES_KEY, times.slice(-RESTORE_TIMES_MAX));
}

type Uncommitted = RestorePoint['uncommitted'];

function unionOf(some: Uncommitted, others: Uncommitted): Uncommitted {
  if (some === undefined || others === undefined) return some ?? others;
  if (some === 'all' || others === 'all') return 'all';
  const gids = [...new Set([...some, ...others])];
  return gids.length > UNCOMMITTED_GIDS_MAX ? 'all' : gids;
}

/**
 * Whether an old cluster may have advanced the transaction: it predates the restore point, or is a
 * child that the old cluster may have started too.
 */
export function isFromOldCluster(
  state: Pick<MutableState, 'get'>,
  transaction: Transaction,
): boolean {
  const restorePoint = restorePointOf(state);
  if (restorePoint === undefined) return false;
  const { createTimeMs, lineage } = transaction.state;
  return createTimeMs <= restorePoint.timeMs || lineage?.restored?.reachedMs !== undefined;
}

/** Begins a quarantine because a quorum runs on copied data directories. */
export function quarantineCopy(state: MutableState, copied: CopiedState): void {
  const old = restorePointOf(state);
  const beforeCopy = old?.isQuarantined === true ? old.beforeCopy : (old ?? null);
  addRestorePoint(state, { ...copied, isQuarantined: true, beforeCopy });
}

/**
 * Ends a quarantine caused by copied data directories, as if it had never begun. Returns false if
 * they are not its only cause.
 */
export function revokeCopyQuarantine(state: MutableState): boolean {
  const { beforeCopy: before, timeMs = 0, times = [] } = restorePointOf(state) ?? {};
  if (before === undefined) return false;
  const earlier = times.filter((one) => one < timeMs);
  // A full list is not shortened, because only its length shows that older times were dropped.
  if (earlier.length <= 1) state.delete(RESTORE_TIMES_KEY);
  else if (times.length < RESTORE_TIMES_MAX) writeDocument(state, RESTORE_TIMES_KEY, earlier);
  if (before === null) state.delete(RESTORE_POINT_KEY);
  else state.put(RESTORE_POINT_KEY, encodeRestorePoint({ ...before, isQuarantined: false }));
  return true;
}

/** A gap ends with its quarantine, in which clients can prepare nothing. */
export function restoreGapsOf(state: Pick<MutableState, 'get'>): readonly RestoreGap[] {
  const ended = (readDocument(state, RESTORE_GAPS_KEY) ?? []) as readonly RestoreGap[];
  const restorePoint = restorePointOf(state);
  return restorePoint?.isQuarantined === true ? [...ended, [restorePoint.timeMs, null]] : ended;
}

export function releaseQuarantine(state: MutableState, nowMs: number): OperationResult {
  const restorePoint = restorePointOf(state);
  if (restorePoint?.isQuarantined === true) {
    const gaps = restoreGapsOf(state).map(([fromMs, toMs]) => [fromMs, toMs ?? nowMs]);
    writeDocument(state, RESTORE_GAPS_KEY, gaps.slice(-RESTORE_TIMES_MAX));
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
 * most two steps ahead of the log (patterns/saga-compensation.ts), but after a restore the old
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
