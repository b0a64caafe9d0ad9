export { LEASE_SHARE } from './leader.ts';
export {
  CLUSTER_VERSION_MAX,
  clusterVersionOf,
  highestId,
  isJoint,
  isMember,
  isVoter,
  memberIds,
  membersOf,
  wasRemoved,
} from './membership.ts';
export { toleranceOf } from './quorum.ts';
export { RaftCore } from './raft.ts';
export type * from './types.ts';
