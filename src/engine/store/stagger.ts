// Spreads the background work of the voters over time. A quorum hides one node's pause, but not a
// pause that all nodes take together, as they would after applying the same entries. Pure.

import type { Configuration, NodeId } from '../../raft/index.ts';

/** A node's place among the voters. */
export interface Slot {
  readonly rank: number;
  readonly count: number;
}

/** A node that is no voter is in no quorum, so it works as if it were alone. */
export function slotOf(nodeId: NodeId | undefined, { voters }: Configuration): Slot {
  if (nodeId === undefined || !voters.includes(nodeId)) return { rank: 0, count: 1 };
  return { rank: voters.filter((id) => id < nodeId).length, count: voters.length };
}

/**
 * The time until the node's next flush, from half of `intervalMs` to all of it. Each voter has its
 * own phase in cluster time (docs/reference/glossary.md), so their clocks need not agree.
 */
export function flushDelayMs({ rank, count }: Slot, clusterMs: number, intervalMs: number): number {
  if (count === 1) return intervalMs;
  const sinceSlotMs = (clusterMs + (intervalMs * (count - rank)) / count) % intervalMs;
  return Math.ceil(Math.max(intervalMs - sinceSlotMs, intervalMs / 2));
}
