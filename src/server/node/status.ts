// The replica's status for health checks, metrics and operators, read synchronously from memory.

import type { Clock } from '../../base/ports.ts';
import type { AlertStats } from '../../engine/alerts/index.ts';
import type { LocalReplica } from '../../engine/replica/index.ts';
import type {
  OpenCircuit,
  ParticipantCaller,
  TargetStats,
  TargetStatus,
} from '../../engine/targets/index.ts';
import { type RaftStatus, toleranceOf } from '../../raft/index.ts';
import type {
  LogStatus,
  NodeStatusSource,
  OperationsStatus,
  PeerLinkStatus,
  SchedulerStatus,
  StartupPhase,
  StartupStatus,
  StoreStatus,
} from '../metrics/status-source.ts';
import type { PeerNetwork } from '../peer/index.ts';

interface OpenReplica {
  readonly replica: LocalReplica;
  readonly network: PeerNetwork;
  readonly electionTimeoutMs: number;
}

export class ReplicaStatus implements NodeStatusSource {
  nodeId: number;
  readonly #clock: Clock;
  readonly #caller: ParticipantCaller;
  #phase: StartupPhase = 'opening';
  #reason: string | undefined;
  #opened: OpenReplica | undefined;
  /** When the leader was lost; undefined while one is known. */
  #leaderMissingSinceMs: number | undefined;

  constructor(nodeId: number, clock: Clock, caller: ParticipantCaller) {
    this.nodeId = nodeId;
    this.#clock = clock;
    this.#caller = caller;
    this.#leaderMissingSinceMs = clock.monotonicMs();
  }

  phase(phase: StartupPhase, reason?: string): void {
    this.#reason = reason;
    this.#phase = phase;
  }

  opened(replica: LocalReplica, network: PeerNetwork, electionTimeoutMs: number): void {
    this.#opened = { replica, network, electionTimeoutMs };
    replica.raft.onRole(({ leaderId }) => {
      if (leaderId !== undefined) this.#leaderMissingSinceMs = undefined;
      else this.#leaderMissingSinceMs ??= this.#clock.monotonicMs();
    });
  }

  startup(): StartupStatus {
    return { phase: this.#phase, done: this.#phase === 'running' ? 1 : 0, reason: this.#reason };
  }

  raft(): RaftStatus | undefined {
    return this.#opened?.replica.raft.status();
  }

  leaderMissingMs(): number {
    const since = this.#leaderMissingSinceMs;
    return since === undefined ? 0 : this.#clock.monotonicMs() - since;
  }

  failureTolerance(): number | undefined {
    const raft = this.raft();
    if (this.#opened === undefined || raft?.role !== 'leader') return undefined;
    const sinceMs = this.#clock.monotonicMs() - this.#opened.electionTimeoutMs;
    const responsive = raft.peers.filter(
      ({ state, lastContactMs = sinceMs }) => state !== 'snapshot' && lastContactMs > sinceMs,
    );
    const { diskQuorum } = this.#opened.replica.members;
    const isHealthy = (id: number): boolean =>
      [raft, ...responsive].some(({ nodeId }) => nodeId === id) && !diskQuorum.isDiskHung(id);
    const { voters, outgoing } = raft.configuration;
    const voterSets = [voters, outgoing].filter((ids) => ids.length > 0);
    return Math.min(...voterSets.map((ids) => toleranceOf(ids, isHealthy)));
  }

  log(): LogStatus | undefined {
    if (this.#opened === undefined) return undefined;
    const { log, raft } = this.#opened.replica;
    const stats = log.stats();
    const { damage, writePendingMs } = raft.status();
    return {
      segments: stats.segments,
      segmentsAhead: stats.segmentsAhead,
      bytes: stats.liveBytes,
      freeBytes: Number.isFinite(log.freeBytes) ? log.freeBytes : undefined,
      admissionOpen: log.admissionOpen(),
      writePendingMs,
      recovering: damage,
    };
  }

  store(): StoreStatus | undefined {
    if (this.#opened === undefined) return undefined;
    const { store, comparison, quarantine, migration, wasStateDamaged } = this.#opened.replica;
    const metrics = store.metrics();
    return {
      appliedIndex: store.appliedIndex,
      flushedIndex: store.flushedIndex,
      overlayBytes: metrics.overlayBytes,
      history: metrics.history,
      mergeBacklog: () => store.mergeBacklog(),
      isMigrating: migration.isPending,
      generation: store.generation,
      isQuarantined: quarantine.isActive,
      flushesTotal: metrics.flush.flushCount,
      flushedBytesTotal: metrics.flush.flushedBytes,
      diskReadsTotal: metrics.diskReadCount,
      scrubPassesTotal: metrics.scrub.passCount,
      wasDamagedAtStart: wasStateDamaged,
      damagedValuesTotal: metrics.damagedCount,
      comparisonsTotal: comparison.stats.completeCount,
      differencesTotal: comparison.stats.differentCount,
      undecidedDifferencesTotal: comparison.stats.undecidedCount,
    };
  }

  scheduler(): SchedulerStatus | undefined {
    if (this.#opened === undefined) return undefined;
    const stats = this.#opened.replica.scheduler.stats();
    return {
      running: stats.runningCount,
      due: stats.dueEntryCount,
      callsInflight: stats.inflightCallCount,
      leaseWaiting: stats.leaseWaitingCount,
      resuming: stats.resumingCount,
      memoryBytes: stats.memoryBytes,
    };
  }

  targetStats(): TargetStats | undefined {
    return this.#opened?.replica.targets.stats();
  }

  targetWaits(): ReturnType<NodeStatusSource['targetWaits']> {
    return this.#opened?.replica.targets.waits() ?? [];
  }

  openCircuits(): readonly OpenCircuit[] {
    return this.#opened?.replica.targets.openCircuits() ?? [];
  }

  alerts(): AlertStats | undefined {
    return this.#opened?.replica.alerts?.stats();
  }

  operations(): OperationsStatus | undefined {
    const coordinator = this.#opened?.replica.coordinator;
    return coordinator && { ...coordinator.counts(), admission: coordinator.admission() };
  }

  peers(): readonly PeerLinkStatus[] {
    return (this.#opened?.network.connectivity() ?? []).map((peer) => ({
      nodeId: peer.nodeId,
      connected: peer.connectedLanes.length > 0,
      queuedBytes: peer.queuedBytes,
      forwardsInflight: peer.forwardsInflight,
    }));
  }

  targets(): readonly TargetStatus[] {
    return this.#caller.targets();
  }
}
