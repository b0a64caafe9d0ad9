export {
  CLUSTER_VERSION_MAX,
  clusterVersionOf,
  highestId,
  isJoint,
  isMember,
  isVoter,
  memberIds,
  membersOf,
  RaftCore,
  toleranceOf,
  wasRemoved,
} from './core/index.ts';
export type * from './core/types.ts';
export { CodecError, type CodecErrorCode } from './node/bytes.ts';
export { type RaftNodeConfig, raftNodeConfig } from './node/config.ts';
export { decodeEntry, encodeEntry } from './node/entry-codec.ts';
export { RaftNodeError, type RaftNodeErrorCode } from './node/errors.ts';
export { decodeMessage, encodeMessage } from './node/message-codec.ts';
export { decodeSnapshotMeta, encodeSnapshotMeta } from './node/meta-codec.ts';
export type * from './node/ports.ts';
export type { ProposeDone } from './node/proposals.ts';
export { RaftNode, type RaftNodeDeps } from './node/raft-node.ts';
export type { Leadership, RaftNodeStatus, RaftObserver, RoleChange } from './node/status.ts';
