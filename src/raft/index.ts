export { assertThat, defined, InvariantViolation } from './core/assert.ts';
export {
  CLOCK_AGREEMENT_MS,
  CLUSTER_VERSION_MAX,
  CLUSTER_VERSION_MIN,
  clusterVersionOf,
  DivergedLogError,
  highestId,
  isJoint,
  isMember,
  isVoter,
  MEMBERS_MAX,
  majorityOf,
  memberIds,
  membersOf,
  RaftCore,
  SMALL_STEP_BACK_MS,
  toleranceOf,
  VOTERS_MAX,
  wasRemoved,
} from './core/index.ts';
export type * from './core/types.ts';
export { CodecError } from './node/bytes.ts';
export { type RaftNodeConfig, raftNodeConfig } from './node/config.ts';
export { decodeEntry, encodeEntry } from './node/entry-codec.ts';
export { RaftNodeError } from './node/errors.ts';
export { decodeMessage, encodeMessage } from './node/message-codec.ts';
export { decodeSnapshotMeta, encodeSnapshotMeta } from './node/meta-codec.ts';
export type * from './node/ports.ts';
export { RaftNode } from './node/raft-node.ts';
export type { RaftObserver, RoleChange } from './node/status.ts';
