// Prepares the data directory of a node, once. This needs only the log of the engine: loading all
// of a node would take far longer than the work itself.

import { addressText, parseAddress } from '../../base/addresses.ts';
import { formatDirectory, NodeFiles } from '../../engine/log/index.ts';
import { CLUSTER_VERSION_MAX, type Member, type NodeId } from '../../raft/index.ts';
import { type Config, ConfigError } from '../config/index.ts';

/** The data directory must be empty or absent. @throws ConfigError */
export async function format(config: Config, { clusterId, voters }: FormatIdentity): Promise<void> {
  const nodeId = config.node.id;
  const self = voters.find((voter) => voter.nodeId === nodeId);
  if (self === undefined) {
    throw new ConfigError([`--voters does not name this node, node.id ${nodeId}`]);
  }
  const ids = voters.map((voter) => voter.nodeId);
  if (!matchesConfiguredNodes(config, ids)) {
    throw new ConfigError([
      `--voters (${ids.join(', ')}) and cluster.peers (${nodesOf(config).join(', ')}) must name the same nodes`,
    ]);
  }
  const addresses = addressesOf(config);
  const identity = {
    clusterId,
    nodeId,
    birthId: self.birthId,
    voters: voters.map((voter) => ({ ...voter, address: addresses.get(voter.nodeId) ?? '' })),
    version: CLUSTER_VERSION_MAX,
  };
  await formatDirectory(new NodeFiles(), config.node.dataDir, identity, {
    segmentBytes: config.log.segmentBytes,
  });
}

/** Nodes that disagree on the members could form separate clusters and repeat transactions. */
export function matchesConfiguredNodes(config: Config, ids: readonly number[]): boolean {
  const nodes = new Set(nodesOf(config));
  return ids.length === nodes.size && ids.every((id) => nodes.has(id));
}

export function nodesOf(config: Config): readonly NodeId[] {
  return [...addressesOf(config).keys()];
}

/** Without `cluster.peers`, a node is alone. */
export function addressesOf({ cluster, node, listen }: Config): ReadonlyMap<NodeId, string> {
  const advertised = parseAddress(listen.advertisedAddress);
  const alone = { id: node.id, host: listen.peerHost, port: listen.peerPort, ...advertised };
  const peers = cluster.peers.length === 0 ? [alone] : cluster.peers;
  return new Map(peers.map((peer) => [peer.id, addressText(peer)]));
}

export interface FormatIdentity {
  readonly clusterId: string;
  /** The first voters, with the birth ids of their data directories. */
  readonly voters: readonly Member[];
}
