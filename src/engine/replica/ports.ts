// The dependencies and settings of a replica.

import type { Logger, Random } from '../../base/ports.ts';
import type { NodeId, RaftNodeConfig, RaftObserver, Transport } from '../../raft/index.ts';
import type { AlertSender, AlertsConfig } from '../alerts/index.ts';
import type { AppliedEntry, CommandEntry } from '../commands/index.ts';
import type { Identity } from '../log/index.ts';
import type { MachineFeature } from '../machine/index.ts';
import type { PlanTiming, ProbeResult, Zones } from '../members/index.ts';
import type { CoordinatorConfig, ForwardTransport } from '../operations/index.ts';
import type { SchedulerConfig, TransactionObserver } from '../scheduler/index.ts';
import type { ParticipantCaller } from '../targets/index.ts';
import type { LeaderTask, LoggingPart } from './leader-tasks.ts';
import type { StorageConfig, StorageDeps } from './open-storage.ts';

/** Known once the log is open, and sent first on every peer connection. */
export interface ReplicaSelf {
  readonly identity: Identity;
  readonly bootId: number;
}

/** The part of a feature that needs no sockets, and so runs in the simulator. */
export interface EngineFeature extends MachineFeature {
  readonly leaderTasks?: readonly LeaderTask[];
  readonly observer?: TransactionObserver | undefined;
}

export interface ReplicaDeps extends StorageDeps {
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
  /** Identifies the node at a declared address. If absent, the leader adds no members by itself. */
  readonly probe?: (address: string) => Promise<ProbeResult>;
  /** If absent, alerts are only recorded. */
  readonly alerts?: AlertSender;
  /** Loggers for the lines that are not about storage. Defaults to `logger`. */
  readonly loggerOf?: (module: LoggingPart) => Logger;
  readonly raftObserver?: RaftObserver;
  /** Every entry that this node executes as a leader, before it is appended; for tests. */
  readonly onExecuted?: (entry: CommandEntry, applied: AppliedEntry) => void;
}

export interface ReplicaConfig extends StorageConfig {
  readonly raft: RaftNodeConfig;
  /** Entries kept before the compaction point, for followers that lag. */
  readonly trailingEntries: number;
  readonly scheduler: SchedulerConfig;
  /** If absent, there are no alerts. */
  readonly alerts?: AlertsConfig;
  readonly coordinator: CoordinatorConfig;
  /** The configured addresses. A version 1 cluster records them when its upgrade is finalized. */
  readonly addresses?: ReadonlyMap<NodeId, string>;
  /** The setting `cluster.manage`. */
  readonly declaresInitialMembers?: boolean;
  /** If absent, this node has no zone, and prefers none. */
  readonly zones?: Zones;
  /** For the simulator. */
  readonly membersTiming?: PlanTiming;
  /** For the simulator: how long a node of the preferred zone must be fit before it leads. */
  readonly candidateSteadyMs?: number;
  /** For the simulator, whose runs are shorter than the default. */
  readonly outageProbationMs?: number;
  /** For the simulator: the cluster behaves like one below version 6. */
  readonly isHistoryOff?: boolean;
  /** The release of Assent, which the list of members shows. */
  readonly version?: string;
}
