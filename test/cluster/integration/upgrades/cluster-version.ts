import { CLUSTER_VERSION_MAX, CLUSTER_VERSION_MIN } from '../../../../src/raft/index.ts';

/** False while this release has the cluster version of the previous one, so that nothing is left to finalize. */
export const RAISES_CLUSTER_VERSION: boolean = CLUSTER_VERSION_MAX - CLUSTER_VERSION_MIN > 0;
