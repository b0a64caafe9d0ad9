// What the scenarios about members begin with.

import type { Member, MembersChange } from '../../../../src/raft/core/index.ts';
import { ScenarioCluster, type ScenarioOptions } from './harness.ts';
import type { ScenarioNode } from './scenario-node.ts';
import { HEARTBEAT } from './timeouts.ts';

interface Serving {
  readonly cluster: ScenarioCluster;
  readonly leader: ScenarioNode;
}

export function member(nodeId: number): Member {
  return { nodeId, birthId: `birth${nodeId}` };
}

/** Node 1 leads, and all know that the command `a` is committed. */
export function serving(options: ScenarioOptions): Serving {
  const cluster = new ScenarioCluster(options);
  const leader = cluster.elect(1);
  leader.propose('a');
  cluster.advance(2 * HEARTBEAT);
  return { cluster, leader };
}

/** Node 1 has appended the joint configuration of `change`, and nobody else has it yet. */
export function joint(options: ScenarioOptions, change: Partial<MembersChange>): Serving {
  const { cluster, leader } = serving(options);
  leader.change({ acceptsNoTolerance: true, ...change });
  exchangeHeartbeats(cluster);
  return { cluster, leader };
}

export function exchangeHeartbeats(cluster: ScenarioCluster): void {
  cluster.deliver({ kind: 'heartbeat' });
  cluster.deliver({ kind: 'heartbeatResponse' });
}

/** These nodes get the appends that are under way, and the leader gets their answers. */
export function exchangeAppends(cluster: ScenarioCluster, ids: readonly number[]): void {
  for (const to of ids) cluster.deliver({ kind: 'appendEntries', to });
  for (const from of ids) cluster.deliver({ kind: 'appendEntriesResponse', from });
}

/** The voters of each configuration in the log. A joint one is written as `old>new`. */
export function votersInLog(node: ScenarioNode): string[] {
  return node.log
    .filter((entry) => entry.kind === 'configuration')
    .map(({ configuration: { voters, outgoing } }) =>
      outgoing.length === 0 ? voters.join() : `${outgoing.join()}>${voters.join()}`,
    );
}
