// What a replica is given: its ports and its settings.

import type { Logger, Random } from '../../base/ports.ts';
import type { WebhookReceiver } from '../../features/webhooks/index.ts';
import type { Webhook } from '../../features/webhooks/outbox.ts';
import type { NodeId, RaftNodeConfig, RaftObserver, Transport } from '../../raft/index.ts';
import type { AlertSender, AlertsConfig } from '../alerts/index.ts';
import type { Identity } from '../log/index.ts';
import type { AppliedEntry, CommandEntry } from '../machine/index.ts';
import type { CoordinatorConfig, ForwardTransport } from '../operations/index.ts';
import type { EndedCall, SchedulerConfig, SchedulerPorts } from '../scheduler/index.ts';
import type { ParticipantCaller } from '../targets/index.ts';
import type { StorageConfig, StoragePorts } from './open-storage.ts';

/**
 * Who this replica is. It is known when its log is open, and is the first thing that connections to other
 * nodes say.
 */
export interface ReplicaSelf {
  readonly identity: Identity;
  readonly bootId: number;
}

export type LoggingPart = 'raft' | 'txn' | 'jobs' | 'alerts' | 'webhooks';

export interface ReplicaPorts extends StoragePorts, Pick<SchedulerPorts, 'withContext'> {
  readonly random: Random;
  /** Called once, when the log is open and before consensus starts. */
  readonly connect: (self: ReplicaSelf) => {
    readonly transport: Transport;
    readonly forward: ForwardTransport;
  };
  readonly caller: ParticipantCaller;
  /** Absent: alerts are only recorded. */
  readonly alerts?: AlertSender;
  /** Absent: the events of web hooks only gather. */
  readonly receiverOf?: ((hook: Webhook) => WebhookReceiver) | undefined;
  /** Told of every call that was sent. */
  readonly callEnded?: (ended: EndedCall) => void;
  /** Told when the gate of a target does not let a call start. Must not throw. */
  readonly heldBack?: ((gid: string, target: string) => void) | undefined;
  /** For the lines that are not about storage. Absent: `logger` takes them, too. */
  readonly loggerOf?: (module: LoggingPart) => Logger;
  readonly raftObserver?: RaftObserver;
  /** Every applied entry, before anything follows from it. So a log has a decision before its calls. */
  readonly announceApplied?: (entry: AppliedEntry) => void;
  /** Every applied entry, after the parts of this replica have heard of it. */
  readonly onApplied?: (entry: AppliedEntry) => void;
  /** Every entry that this node makes as a leader, before it is appended; for tests. */
  readonly onExecuted?: (entry: CommandEntry, applied: AppliedEntry) => void;
}

export interface ReplicaConfig extends StorageConfig {
  readonly raft: RaftNodeConfig;
  /** Entries kept behind a compaction, for followers that lag. */
  readonly trailingEntries: number;
  readonly scheduler: SchedulerConfig;
  /** Absent: there are no alerts. */
  readonly alerts?: AlertsConfig;
  readonly coordinator: CoordinatorConfig;
  /** Where the nodes are by the settings. A cluster of version 1 records them when its upgrade is finalized. */
  readonly addresses?: ReadonlyMap<NodeId, string>;
  /** For the simulator, whose runs are shorter than the default. */
  readonly outageProbationMs?: number;
  /** The release of the program, which the list of members shows. */
  readonly version?: string;
}
