// A replica that is the only voter of its cluster.

import type { ReplicaDeps } from '../../../engine/replica/index.ts';
import { CLUSTER_VERSION_MAX } from '../../../raft/index.ts';

export function singleNodeIdentity(clusterId: string) {
  // The birth id normally is a random id of the data directory. In memory any value will do.
  const self = { nodeId: 1, birthId: clusterId };
  return {
    clusterId,
    ...self,
    voters: [{ ...self, address: '127.0.0.1:1' }],
    version: CLUSTER_VERSION_MAX,
  };
}

const ignore = (): undefined => undefined;

export const NO_PEERS: ReturnType<ReplicaDeps['connect']> = {
  transport: {
    start: ignore,
    send: ignore,
    sendSnapshot: () => Promise.reject(new Error('this node has no peers')),
  },
  forward: {
    forward: ignore,
    onForward: ignore,
    notify: ignore,
    onNotify: ignore,
  },
};
