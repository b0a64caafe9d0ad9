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
import { ORIGIN_KEY } from './keyspace.ts';
import type { MutableState } from './types.ts';

/** From this cluster version on, every node notices a quarantine that begins while it runs. */
export const COPIES_VERSION = 10;

/** Identifies the old cluster's state that this cluster started from. */
export interface CopiedState {
  /** The id of the old cluster. */
  readonly clusterId: string;
  /** The index and timestamp of the old cluster's last log entry that is known here. */
  readonly index: number;
  readonly timeMs: number;
}

export interface Origin extends CopiedState {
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

const ORIGIN_VERSION = 1;

export function encodeOrigin(origin: Origin): Uint8Array {
  const { clusterId, index, timeMs, isQuarantined, uncommitted, beforeCopy } = origin;
  const more: unknown[] = uncommitted === undefined ? [] : [uncommitted];
  if (beforeCopy !== undefined) {
    more[0] = uncommitted ?? null;
    more[1] = beforeCopy && [beforeCopy.clusterId, beforeCopy.index, beforeCopy.timeMs];
  }
  return packVersioned(ORIGIN_VERSION, [clusterId, index, timeMs, isQuarantined, ...more]);
}

/** @throws {FormatError} */
export function decodeOrigin(bytes: Uint8Array): Origin {
  const fields = unpackVersioned('origin', ORIGIN_VERSION, bytes);
  const [clusterId, index, timeMs, isQuarantined, uncommitted, before] = fields as readonly [
    string,
    number,
    number,
    boolean,
    (Origin['uncommitted'] | null)?,
    (readonly [string, number, number] | null)?,
  ];
  const origin = { clusterId, index, timeMs, isQuarantined, uncommitted: uncommitted ?? undefined };
  if (before === undefined) return origin;
  const beforeCopy = before && { clusterId: before[0], index: before[1], timeMs: before[2] };
  return { ...origin, beforeCopy };
}

/** Returns undefined if the cluster began empty, and so has no restore point. */
export function originOf(state: Pick<MutableState, 'get'>): Origin | undefined {
  const bytes = state.get(ORIGIN_KEY);
  return bytes === undefined ? undefined : decodeOrigin(bytes);
}

export function isFromOldCluster(
  state: Pick<MutableState, 'get'>,
  transaction: Transaction,
): boolean {
  const origin = originOf(state);
  return origin !== undefined && transaction.state.createTimeMs <= origin.timeMs;
}

/** Begins a quarantine because a quorum runs on copied data directories. */
export function quarantineCopy(state: MutableState, copied: CopiedState): void {
  const old = originOf(state);
  const beforeCopy = old?.isQuarantined === true ? old.beforeCopy : (old ?? null);
  const origin = { ...copied, isQuarantined: true, uncommitted: old?.uncommitted, beforeCopy };
  state.put(ORIGIN_KEY, encodeOrigin(origin));
}

/**
 * Ends a quarantine caused by copied data directories, as if it had never begun. Returns false if
 * they are not its only cause.
 */
export function revokeCopyQuarantine(state: MutableState): boolean {
  const before = originOf(state)?.beforeCopy;
  if (before === undefined) return false;
  if (before === null) state.delete(ORIGIN_KEY);
  else state.put(ORIGIN_KEY, encodeOrigin({ ...before, isQuarantined: false }));
  return true;
}

export function releaseQuarantine(state: MutableState): OperationResult {
  const origin = originOf(state);
  if (origin?.isQuarantined === true) {
    state.put(
      ORIGIN_KEY,
      encodeOrigin({
        ...origin,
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
export function withLostActions(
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
