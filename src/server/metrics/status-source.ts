// The node's status as plain, synchronously read values, for health, metrics and operators.
// Invariant: every accessor returns at once, from memory. Undefined means that the component is not
// open yet.

import type { AlertStats } from '../../engine/alerts/index.ts';
import type { CallWait, TargetStats, TargetStatus } from '../../engine/targets/index.ts';
import type { RaftStatus, RecoveringInfo } from '../../raft/index.ts';

export type StartupPhase =
  | 'opening'
  | 'waiting'
  | 'auditingLog'
  | 'openingState'
  | 'joining'
  | 'running';

export interface StartupStatus {
  readonly phase: StartupPhase;
  /** The progress of the phase, from 0 to 1. */
  readonly done: number;
  /** In the phase `waiting`, why this node has no cluster yet. */
  readonly reason?: string | undefined;
}

export interface LogStatus {
  readonly segments: number;
  /** Zero-filled segments waiting to be used. */
  readonly segmentsAhead: number;
  readonly bytes: number;
  /** Undefined if the free space could not be measured. */
  readonly freeBytes?: number | undefined;
  /** False while new transactions are refused for lack of disk space. */
  readonly admissionOpen: boolean;
  /** How long the write that is in progress has taken so far. */
  readonly writePendingMs: number;
  readonly recovering: RecoveringInfo | undefined;
}

export interface StoreStatus {
  readonly appliedIndex: number;
  /** The last index that is durably flushed. */
  readonly flushedIndex: number;
  readonly overlayBytes: number;
  readonly history: {
    readonly fileCount: number;
    readonly bytes: number;
    readonly transactionCount: number;
    readonly damagedFileCount: number;
  };
  /** A function, because it sorts all files. */
  readonly mergeBacklog: () => number;
  readonly isMigrating: boolean;
  readonly generation: number;
  readonly isQuarantined: boolean;
  readonly flushesTotal: number;
  readonly flushedBytesTotal: number;
  readonly diskReadsTotal: number;
  readonly scrubPassesTotal: number;
  readonly damagedValuesTotal: number;
  readonly wasDamagedAtStart: boolean;
  readonly comparisonsTotal: number;
  readonly differencesTotal: number;
  readonly undecidedDifferencesTotal: number;
}

export interface SchedulerStatus {
  /** Transactions being driven now. */
  readonly running: number;
  /** The number of due times held in memory. */
  readonly due: number;
  readonly callsInflight: number;
  /** Transactions whose calls wait for the dispatch lease. */
  readonly leaseWaiting: number;
  /** Transactions that a new leader has yet to resume. */
  readonly resuming: number;
  readonly memoryBytes: number;
}

export interface PeerLinkStatus {
  readonly nodeId: number;
  readonly connected: boolean;
  readonly queuedBytes: number;
  readonly forwardsInflight: number;
}

export interface OperationsStatus {
  readonly operations: number;
  readonly waits: number;
  readonly sessionOpen: boolean;
}

export interface NodeStatusSource {
  /** The node's id, or 0 while it waits for one. */
  readonly nodeId: number;
  startup(): StartupStatus;
  raft(): RaftStatus | undefined;
  /** How long no leader has been known; 0 while one is. */
  leaderMissingMs(): number;
  /** Undefined: this node does not lead. */
  failureTolerance(): number | undefined;
  log(): LogStatus | undefined;
  store(): StoreStatus | undefined;
  scheduler(): SchedulerStatus | undefined;
  targetStats(): TargetStats | undefined;
  targetWaits(): readonly (CallWait & { readonly target: string })[];
  alerts(): AlertStats | undefined;
  operations(): OperationsStatus | undefined;
  peers(): readonly PeerLinkStatus[];
  targets(): readonly TargetStatus[];
}
