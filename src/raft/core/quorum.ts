// All quorum arithmetic: for votes, commits, reads, the leader's liveness check and clock checks.
//
// Pure. A joint configuration needs a majority of `voters` and a majority of `outgoing` (Raft
// thesis §4.3). An empty set always agrees. There are at most nine values, so they are recounted
// each time: a bug in an incrementally sorted structure could commit entries without a majority.

import type { Configuration, NodeId } from './types.ts';

export type Tally = 'won' | 'lost' | 'undecided';

/** How many of `count` form a majority. */
export function majorityOf(count: number): number {
  return Math.floor(count / 2) + 1;
}

/** Whether the nodes for which `has` holds are a quorum. */
export function hasQuorum(configuration: Configuration, has: (id: NodeId) => boolean): boolean {
  return hasMajority(configuration.voters, has) && hasMajority(configuration.outgoing, has);
}

/** How many of the healthy voters may fail, so that a majority is left. */
export function toleranceOf(voters: readonly NodeId[], isHealthy: (id: NodeId) => boolean): number {
  return voters.filter(isHealthy).length - majorityOf(voters.length);
}

/** Whether an election is won, lost or undecided. Every node responds at most once. */
export function tally(
  configuration: Configuration,
  granted: ReadonlySet<NodeId>,
  refused: ReadonlySet<NodeId>,
): Tally {
  if (hasQuorum(configuration, (id) => granted.has(id))) return 'won';
  return hasQuorum(configuration, (id) => !refused.has(id)) ? 'undecided' : 'lost';
}

/**
 * The largest value that a quorum has reached: a log index, an acknowledged heartbeat round or a
 * time of last contact. Infinity if there are no voters.
 */
export function quorumValue(
  configuration: Configuration,
  reachedBy: (id: NodeId) => number,
): number {
  const incoming = majorityValue(configuration.voters, reachedBy);
  if (configuration.outgoing.length === 0) return incoming;
  return Math.min(incoming, majorityValue(configuration.outgoing, reachedBy));
}

function hasMajority(ids: readonly NodeId[], has: (id: NodeId) => boolean): boolean {
  if (ids.length === 0) return true;
  let count = 0;
  for (const id of ids) if (has(id)) count += 1;
  return count >= majorityOf(ids.length);
}

function majorityValue(ids: readonly NodeId[], reachedBy: (id: NodeId) => number): number {
  if (ids.length === 0) return Number.POSITIVE_INFINITY;
  const values = ids.map((id) => reachedBy(id));
  let largest = Number.NEGATIVE_INFINITY;
  for (const value of values) {
    let count = 0;
    for (const other of values) if (other >= value) count += 1;
    if (count >= majorityOf(ids.length) && value > largest) largest = value;
  }
  return largest;
}
