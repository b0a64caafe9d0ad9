// The status of a running node.

import type { LogIndex, NodeId, RaftStatus, Role, Term } from '../core/index.ts';
import type { RecoveringInfo } from './ports.ts';

export interface RoleChange {
  readonly role: Role;
  readonly term: Term;
  readonly leaderId: NodeId | undefined;
}

export interface Leadership {
  readonly term: Term;
  readonly leaderId: NodeId | undefined;
  readonly isLeader: boolean;
  /** Acknowledged entries may be lost. The node does not vote until it has them again. */
  readonly recovering: boolean;
}

export interface RaftNodeStatus extends RaftStatus {
  /** How long the write to the log that is in progress has taken so far. */
  readonly writePendingMs: number;
  readonly appliedIndex: LogIndex;
  readonly queues: {
    /** Queued proposals that start new work. These are refused first under load. */
    readonly admission: { readonly commands: number; readonly bytes: number };
    /** Queued proposals that finish or repair running work. */
    readonly progress: { readonly commands: number; readonly bytes: number };
    readonly persistBytes: number;
    readonly reads: number;
    /** Callers that wait for an index to be applied. */
    readonly waits: number;
  };
  readonly snapshot: { readonly sendingTo: readonly NodeId[]; readonly receiving: boolean };
  /** The corruption found on opening the log, until the node has recovered. */
  readonly damage: RecoveringInfo | undefined;
}

// ------------------------------------------------------------------------------------------------
// Latency and timer-lag observations. Called very often, so an implementation should only count.

export interface RaftObserver {
  /** One write of the log is durable. */
  persisted(write: {
    readonly effects: number;
    readonly entries: number;
    readonly bytes: number;
    readonly durationMs: number;
  }): void;
  /** The number of commands batched into one entry. */
  batched(commands: number): void;
  /** From append on this leader to commit. */
  committed(durationMs: number): void;
  applied(entries: number, durationMs: number): void;
  /** How late the deadline timer fired: what stalls of the event loop cost. */
  timerLate(latenessMs: number): void;
  /**
   * The dispatch lease (docs/reference/glossary.md) now ends at this time. This is called before any message
   * that depends on it.
   */
  leaseChanged?(untilMs: number): void;
}

export const NO_OBSERVER: RaftObserver = {
  persisted: () => undefined,
  batched: () => undefined,
  committed: () => undefined,
  applied: () => undefined,
  timerLate: () => undefined,
};
