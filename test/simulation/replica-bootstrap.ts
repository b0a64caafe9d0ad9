// The members and the cluster version with which a simulated cluster starts.

import type { Identity } from '../../src/engine/log/index.ts';
import { CLUSTER_VERSION_MAX, type Member } from '../../src/raft/index.ts';
import type { ReplicaOptions } from './options.ts';
import { addressOf } from './replica-host.ts';

export function foundersOf(options: ReplicaOptions): Member[] {
  return Array.from({ length: options.nodes }, (_, at) => ({
    nodeId: at + 1,
    birthId: `birth${at + 1}`,
    address: addressOf(at + 1),
  }));
}

export function identityOf({ nodeId, birthId }: Member, options: ReplicaOptions): Identity {
  const version = options.operator?.firstVersion ?? CLUSTER_VERSION_MAX;
  const voters = foundersOf(options);
  return { clusterId: 'simulated', nodeId, birthId, voters, version };
}
