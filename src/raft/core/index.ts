export { CLOCK_AGREEMENT_MS, SMALL_STEP_BACK_MS } from './cluster-time.ts';
export { DivergedLogError } from './divergence.ts';
export { LEASE_FRACTION } from './leader.ts';
export { MEMBERS_MAX, VOTERS_MAX } from './members/plan.ts';
export {
  CLUSTER_VERSION_MAX,
  CLUSTER_VERSION_MIN,
  clusterVersionOf,
  highestId,
  isJoint,
  isMember,
  isVoter,
  memberIds,
  membersOf,
  wasRemoved,
} from './membership.ts';
export { majorityOf, toleranceOf } from './quorum.ts';
export { RaftCore } from './raft.ts';
export type * from './types.ts';
