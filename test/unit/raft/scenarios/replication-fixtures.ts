// Starting points for the scenarios of replication.

import { ScenarioCluster } from './harness.ts';
import type { ScenarioNode } from './scenario-node.ts';
import { HEARTBEAT } from './timeouts.ts';

/** A leader of term 2 with entries `[1 (noop of term 2)]` acknowledged by all. */
export function leaderOf(
  nodes: number,
  config = {},
): { cluster: ScenarioCluster; leader: ScenarioNode } {
  const cluster = new ScenarioCluster({ nodes, config });
  const leader = cluster.elect(1);
  cluster.advance(HEARTBEAT * 2);
  cluster.take();
  return { cluster, leader };
}
