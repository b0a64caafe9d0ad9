// Membership requests, and the messages that nodes exchange about them.

import type { FailureTolerance, LogIndex, NodeId } from '../../raft/index.ts';

/** Names the desired end state, so it is idempotent, also across leaders. */
export type MembershipRequest =
  | {
      readonly kind: 'add';
      readonly address: string;
      readonly birthId: string;
      /** It is to get no vote. */
      readonly asLearner: boolean;
      /** This node is removed in the step in which the new one gets its role. */
      readonly replaces?: NodeId;
      /** The assigned id, once known. If someone removes the node, it is not added again. */
      readonly id?: NodeId;
    }
  | { readonly kind: 'promote'; readonly id: NodeId }
  | {
      readonly kind: 'demote' | 'remove';
      readonly id: NodeId;
      readonly acceptsNoTolerance: boolean;
    }
  | { readonly kind: 'move'; readonly id: NodeId; readonly address: string }
  /** This node is to lead. */
  | { readonly kind: 'lead'; readonly id: NodeId }
  /** Any other than this node is to lead. */
  | { readonly kind: 'resign'; readonly id: NodeId }
  | Finalization;

export interface Finalization {
  readonly kind: 'finalize';
  readonly clusterVersion: number;
  /** A minority may be unreachable, so that a node lost before an upgrade can be replaced. */
  readonly acceptsUnreachable?: boolean;
}

export interface Refused {
  readonly kind: 'refused';
  readonly code: 'NO_SUCH_MEMBER' | 'CHANGE_REFUSED' | 'CHANGE_UNSAFE';
  readonly message: string;
  readonly tolerance?: FailureTolerance | undefined;
}

/** The request is fulfilled in a committed configuration. */
export interface Done {
  readonly kind: 'done';
  /** The node that the request was about. */
  readonly id?: NodeId | undefined;
  readonly leaderId: NodeId;
  readonly clusterVersion: number;
  readonly voters: readonly NodeId[];
  readonly learners: readonly NodeId[];
  /** Absent if no role had to change. */
  readonly tolerance?: FailureTolerance | undefined;
}

/** Not fulfilled yet, though part of it may be, and a started step may still finish. */
export interface Unfinished {
  readonly kind: 'unfinished';
  /** What it waits for, in words. */
  readonly message: string;
  readonly id?: NodeId | undefined;
  readonly tolerance?: FailureTolerance | undefined;
}

export type MembershipOutcome = Done | Refused | Unfinished;

interface DiskStats {
  readonly freeBytes: number;
  readonly logBytes: number;
  readonly isLow: boolean;
}

/** What only operators want to know of a node. Nodes of 0.6 and before do not tell it. */
export interface NodeFacts {
  readonly version?: string | undefined;
  readonly disk?: DiskStats | undefined;
  /** History files that wait for their repair. Nodes before 0.15 do not tell it. */
  readonly damagedFileCount?: number | undefined;
  /** `node.zone`, if it is set. */
  readonly zone?: string | undefined;
}

/** What a node says of itself when another one asks. */
export interface SelfReport extends NodeFacts {
  readonly clusterVersionMax: number;
  readonly appliedIndex: LogIndex;
  readonly isRecovering: boolean;
}

export interface MemberDescription extends NodeFacts {
  readonly id: NodeId;
  readonly address: string | undefined;
  readonly role: 'voter' | 'learner';
  /** `older`: it is connected, but its version cannot be asked how it is. */
  readonly state: 'well' | 'behind' | 'recovering' | 'unreachable' | 'older';
  readonly clusterVersionMax: number | undefined;
  readonly appliedIndex: LogIndex | undefined;
}

export interface ClusterDescription {
  readonly clusterVersion: number;
  readonly leaderId: NodeId | undefined;
  /** How many more voters may fail. Negative: so many are missing for a majority. */
  readonly tolerance: number;
  readonly members: readonly MemberDescription[];
}

/** Who is at the address of a peer port. */
export type Finding =
  /** A node that waits to be added, and has proved that it may be. */
  | { readonly kind: 'empty'; readonly birthId: string; readonly clusterVersionMax: number }
  | { readonly kind: 'other'; readonly reason: string };
