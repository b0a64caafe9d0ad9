// The interface between a node's server (node.ts) and its replica: the Raft log, the state and the
// transaction engine.

import type { Fatal } from '../../base/ports.ts';
import type { Recovery } from '../../engine/backup/index.ts';
import type { Coordinator } from '../../engine/operations/index.ts';
import type { LocalReplica } from '../../engine/replica/index.ts';
import type { Cluster } from '../admin/call.ts';
import type { Feature } from '../admin/feature.ts';
import type { Config, LiveSettings } from '../config/index.ts';
import type { Egress } from '../egress/index.ts';
import type { NodeLog } from '../logging/logger.ts';
import type { Metrics } from '../metrics/index.ts';
import type { NodeStatusSource } from '../metrics/status-source.ts';
import type { WriteGate } from '../threads/index.ts';
import type { Certificates } from '../tls/index.ts';
import type { CallSecrets } from './call-secrets.ts';
import type { TimeSkipper } from './time-skipping/skipper.ts';

export interface ProcessReplicaDeps extends CallSecrets {
  /**
   * For time skipping in development: the engine runs on the skipper's clock. Signatures, tokens
   * and certificates keep the real one.
   */
  readonly skipper?: TimeSkipper | undefined;
  readonly certificates: Certificates;
  readonly config: Config;
  /** The replica updates these with the cluster's overrides. */
  readonly settings: LiveSettings;
  readonly logger: NodeLog;
  /** Durations are observed here as they happen. */
  readonly metrics: Metrics;
  readonly egress: Egress;
  /**
   * Says whether requests to services may still be written. The replica updates it when the leader's
   * lease for such calls (the dispatch lease) changes.
   */
  readonly gate: WriteGate;
  readonly features: readonly Feature[];
  readonly version: string;
  readonly fatal: Fatal;
  /** Called when this node is no longer a member, and should stop. */
  readonly removed: () => void;
  /** Whether this process has already run a node that was removed from the cluster. */
  readonly wasRemoved?: boolean | undefined;
}

export interface Replica {
  /** The status is readable at once, also before `open`. */
  readonly status: NodeStatusSource;
  /** Undefined until the replica is open. */
  readonly cluster: Cluster | undefined;
  /** Absent until the replica is open. */
  readonly recovery?: Recovery;
  /** Absent until the replica is open. */
  readonly engine?: LocalReplica;
  /**
   * Locks the data directory, before anything opens or listens. Rejects if this node must not use
   * that directory.
   */
  lockDataDirectory(): Promise<void>;
  /**
   * Opens the log and the state, and starts consensus and the peer port. A node without data first
   * waits to be admitted to the cluster. If this rejects, the process exits.
   */
  open(): Promise<Coordinator>;
  /**
   * Drains the calls in flight, and transfers leadership. Resolves when the transfer has succeeded
   * or failed, or after `timeoutMs`, so this node may still lead. On a follower, resolves at once.
   */
  transferLeadership(timeoutMs: number): Promise<void>;
  /** Lets calls in flight end and be recorded, within `timeoutMs`; then closes everything. */
  stop(timeoutMs: number): Promise<void>;
}

export interface ReplicaFactory {
  create(deps: ProcessReplicaDeps): Replica;
}
