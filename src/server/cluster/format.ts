// Formats a node's data directory, once. Of the engine it imports only the log module, because
// loading all of a node's code would take far longer than the formatting.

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

/** The members' peer addresses. Without `cluster.peers`, this node is the only member. */
export function addressesOf({ cluster, node, listen }: Config): ReadonlyMap<NodeId, string> {
  const advertised = parseAddress(listen.advertisedAddress);
  const alone = { id: node.id, host: listen.peerHost, port: listen.peerPort, ...advertised };
  const peers = cluster.peers.length === 0 ? [alone] : cluster.peers;
  return new Map(peers.map((peer) => [peer.id, addressText(peer)]));
}

export interface FormatIdentity {
  readonly clusterId: string;
  /** The initial voters, each with its birth id: the random id of its data directory. */
  readonly voters: readonly Member[];
}
