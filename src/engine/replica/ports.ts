// The dependencies and settings of a replica: one node's Raft log, state machine and scheduler.

import type { Clock, Logger, Random } from '../../base/ports.ts';
import type { NodeId, RaftNodeConfig, RaftObserver, Transport } from '../../raft/index.ts';
import type { AlertSender, AlertsConfig } from '../alerts/index.ts';
import type { AppliedEntry, CommandEntry } from '../commands/index.ts';
import type { Identity } from '../log/index.ts';
import type { MachineFeature } from '../machine/index.ts';
import type { PlanTiming, ProbeResult, Zones } from '../members/index.ts';
import type { CoordinatorConfig, ForwardTransport } from '../operations/index.ts';
import type { SchedulerConfig, TransactionObserver } from '../scheduler/index.ts';
import type { ParticipantCaller } from '../targets/index.ts';
import type { ExtensionConfig } from './extended-retention.ts';
import type { LeaderTask, LoggingPart } from './leader-tasks.ts';
import type { StorageConfig, StorageDeps } from './open-storage.ts';

/**
 * The node's identity and boot id (a count of its starts). Known once the log is open, and sent
 * first on every peer connection.
 */
export interface ReplicaSelf {
  readonly identity: Identity;
  readonly bootId: number;
}

/** The part of a feature (src/features) that needs no sockets, and so runs in the simulator. */
export interface EngineFeature extends MachineFeature {
  readonly leaderTasks?: readonly LeaderTask[];
  readonly observer?: TransactionObserver | undefined;
}

export interface ReplicaDeps extends StorageDeps {
  /** Times the polls of workers, if `clock` can jump ahead of the workers' clocks. */
  readonly workerClock?: Clock;
  readonly features?: readonly EngineFeature[];
  /** Called after the observers of the features. */
  readonly observers?: readonly TransactionObserver[];
  readonly random: Random;
  /** Called once, when the log is open and before consensus starts. */
  readonly connect: (self: ReplicaSelf) => {
    readonly transport: Transport;
    readonly forward: ForwardTransport;
  };
  readonly caller: ParticipantCaller;
  /**
   * Identifies the node at an address of the declared (desired) membership. If absent, the leader
   * adds no members by itself.
   */
  readonly probe?: (address: string) => Promise<ProbeResult>;
  /** If absent, alerts are only recorded. */
  readonly alerts?: AlertSender;
  /** Loggers for the lines that are not about storage. Defaults to `logger`. */
  readonly loggerOf?: (module: LoggingPart) => Logger;
  /** The share of the last moments for which the main thread was busy. If absent, it is 1. */
  readonly utilization?: () => number;
  readonly raftObserver?: RaftObserver;
  /** Every entry that this node executes as a leader, before it is appended; for tests. */
  readonly onExecuted?: (entry: CommandEntry, applied: AppliedEntry) => void;
}

export interface ReplicaConfig extends StorageConfig {
  readonly raft: RaftNodeConfig;
  /** Entries kept before the compaction point, for followers that lag. */
  readonly trailingEntries: number;
  /** Deleted data leaves the files within this time. Absent: it stays until they are compacted. */
  readonly vacuumMs?: number | undefined;
  /** Absent: a finished transaction is deleted at its own expiry. */
  readonly extension?: ExtensionConfig;
  readonly scheduler: SchedulerConfig;
  /** If absent, there are no alerts. */
  readonly alerts?: AlertsConfig;
  readonly coordinator: CoordinatorConfig;
  /**
   * The configured peer addresses. A cluster at cluster version 1 stores them when its upgrade is
   * finalized.
   */
  readonly addresses?: ReadonlyMap<NodeId, string>;
  /** The setting `cluster.manage`. */
  readonly declaresInitialMembers?: boolean;
  /**
   * This node's availability zone, and the one preferred for the leader. Absent: neither is set.
   */
  readonly zones?: Zones;
  /** For the simulator: the delays of automatic membership changes. */
  readonly membersTiming?: PlanTiming;
  /** For the simulator: how long a node of the preferred zone must be healthy before it leads. */
  readonly candidateEligibleMsMin?: number;
  /**
   * How long wall-clock time must confirm the length of a full-cluster outage before it counts
   * towards retention. For the simulator, whose runs are shorter than the default.
   */
  readonly outageConfirmationMs?: number;
  /**
   * For the simulator: finished transactions do not move to immutable history files.
   */
  readonly isHistoryOff?: boolean;
  /** For the simulator: the node reports this as the newest cluster version that it knows. */
  readonly clusterVersionMax?: number;
  /** The release of Assent, which the list of members shows. */
  readonly version?: string;
}
