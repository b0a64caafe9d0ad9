// Membership requests, and the messages that nodes exchange about them.

import type { FailureTolerance, LogIndex, NodeId } from '../../raft/index.ts';

/** A request names the desired end state, so it is idempotent, also across leaders. */
export type MembershipRequest =
  | {
      readonly kind: 'add';
      readonly address: string;
      /** The random id that the node's data directory got when it was formatted. */
      readonly birthId: string;
      /** True if the node is not to be promoted. */
      readonly asLearner: boolean;
      /** The member that is removed in the same change in which the new one gets its role. */
      readonly replaces?: NodeId;
      /** The assigned id, once known. If someone removes the node, it is not added again. */
      readonly id?: NodeId;
    }
  | { readonly kind: 'promote'; readonly id: NodeId }
  | {
      readonly kind: 'demote' | 'remove';
      readonly id: NodeId;
      /** Allows the change even if the cluster then no longer survives a voter's failure. */
      readonly acceptsNoTolerance: boolean;
    }
  | { readonly kind: 'move'; readonly id: NodeId; readonly address: string }
  /** Makes the node `id` the leader. */
  | { readonly kind: 'lead'; readonly id: NodeId }
  /** Makes any node other than `id` the leader. */
  | { readonly kind: 'resign'; readonly id: NodeId }
  | Finalization;

/** Finalizes an upgrade: raises the cluster version, which selects the formats to be written. */
export interface Finalization {
  readonly kind: 'finalize';
  readonly clusterVersion: number;
  /** A minority may be unreachable, so that a node lost before an upgrade can be replaced. */
  readonly acceptsUnreachable?: boolean;
}

export interface RejectedOutcome {
  readonly kind: 'rejected';
  readonly code: 'NO_SUCH_MEMBER' | 'CHANGE_REFUSED' | 'CHANGE_UNSAFE';
  readonly message: string;
  readonly tolerance?: FailureTolerance | undefined;
}

/** The request is fulfilled in a committed configuration. */
export interface DoneOutcome {
  readonly kind: 'done';
  /** The node that the request was about. */
  readonly id?: NodeId | undefined;
  readonly leaderId: NodeId;
  readonly clusterVersion: number;
  readonly voters: readonly NodeId[];
  readonly learners: readonly NodeId[];
  /** How many voters may fail. Absent if no role had to change. */
  readonly tolerance?: FailureTolerance | undefined;
}

/** The request is not fulfilled yet, though part of it may be, and a started step may finish. */
export interface UnfinishedOutcome {
  readonly kind: 'unfinished';
  /** Describes what the request waits for. */
  readonly message: string;
  readonly id?: NodeId | undefined;
  readonly tolerance?: FailureTolerance | undefined;
}

export type MembershipOutcome = DoneOutcome | RejectedOutcome | UnfinishedOutcome;

interface DiskStats {
  readonly freeBytes: number;
  readonly logBytes: number;
  readonly isLow: boolean;
}

/** Details of a node that only operators need. */
export interface NodeDetails {
  readonly version?: string | undefined;
  readonly disk?: DiskStats | undefined;
  /** It has no room for the finished transactions that expire up to this time. */
  readonly earlyExpiryMs?: number | undefined;
  /** How many files of finished transactions await repair. */
  readonly damagedFileCount?: number | undefined;
  /** A write of its log has been pending for an election timeout. */
  readonly isDiskHung?: true | undefined;
  /** `node.zone`, if it is set. */
  readonly zone?: string | undefined;
}

/** A node's status, as it reports it to a peer. */
export interface SelfReport extends NodeDetails {
  readonly clusterVersionMax: number;
  readonly appliedIndex: LogIndex;
  /** The node may have lost acknowledged entries, and does not vote until it has caught up. */
  readonly isRecovering: boolean;
  /** Its wall clock. */
  readonly wallMs?: number | undefined;
}

export interface MemberDescription extends NodeDetails {
  readonly id: NodeId;
  readonly address: string | undefined;
  readonly role: 'voter' | 'learner';
  /** `well` means healthy. */
  readonly state: 'well' | 'behind' | 'recovering' | 'unreachable';
  readonly clusterVersionMax: number | undefined;
  readonly appliedIndex: LogIndex | undefined;
  /** How far its wall clock is ahead of the other members'. Undefined: no difference is known. */
  readonly clockErrorMs?: number | undefined;
}

export interface ClusterDescription {
  readonly clusterVersion: number;
  readonly leaderId: NodeId | undefined;
  /** How many more voters may fail. If negative, that many are missing for a quorum. */
  readonly tolerance: number;
  readonly members: readonly MemberDescription[];
}

/** The result of probing the address of a peer port. */
export type ProbeResult =
  /** An empty node that waits to be added, and has authenticated itself. */
  | { readonly kind: 'empty'; readonly birthId: string; readonly clusterVersionMax: number }
  | { readonly kind: 'other'; readonly reason: string };
