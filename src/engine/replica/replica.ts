// Wires up one replica (log, state, consensus, scheduler, operations), and opens and closes it in
// order. The server and the simulator differ only in the injected I/O (ports.ts).
//
// Invariants
//   RA1. The scheduler, like every leader task, works only while this node leads (leader-tasks.ts).
//   RA2. Old log entries are deleted only when the state on disk contains them, and a durable log
//        record (the flush mark) says so. The last `trailingEntries` of them are kept for followers
//        that are behind, if there is disk space (disk-space.ts).

import type { Fatal, Logger } from '../../base/ports.ts';
import {
  DivergedLogError,
  type LogIndex,
  type NodeId,
  RaftNode,
  type RoleChange,
  type Term,
} from '../../raft/index.ts';
import { hasArchive } from '../admin/index.ts';
import type { AlertManager } from '../alerts/index.ts';
import type { Command } from '../commands/index.ts';
import { aheadOfWallUntilMsOf } from '../execution/index.ts';
import type { Identity, SegmentedLog } from '../log/index.ts';
import { findPlannedOf, Machine } from '../machine/index.ts';
import type { LeaderPreference, Management, Members } from '../members/index.ts';
import {
  Admin,
  type Consensus,
  type ForwardTransport,
  forwardLateResult,
  LocalCoordinator,
  PeerRpc,
  RemoteWaits,
} from '../operations/index.ts';
import { createPatterns } from '../patterns/index.ts';
import { type Monitor, StateQueries } from '../queries/index.ts';
import type { Queues } from '../queues/index.ts';
import {
  combineObservers,
  commitDelayShareAt,
  type ProposeOutcome,
  type RetentionDeps,
  Scheduler,
  StateTransactionSource,
  type TransactionObserver,
  type TransactionSource,
} from '../scheduler/index.ts';
import { definitionKey, ruleIndexOf } from '../state/index.ts';
import {
  isHistoryDamaged,
  isStateDamaged,
  type LostRecord,
  type Store,
  StoreError,
} from '../store/index.ts';
import type { Targets } from '../targets/index.ts';
import { sizeOfCommand } from '../wire/index.ts';
import type { Copies } from './copies.ts';
import { manageDiskSpace } from './disk-space.ts';
import { requireNotDiverged, stopAsDiverged } from './diverged.ts';
import { engineTasks } from './engine-tasks.ts';
import { expiryHorizonMs } from './expiry-horizon.ts';
import { type Extension, extensionOf } from './extended-retention.ts';
import { serveGrantedCalls } from './granted-calls.ts';
import type { HistoryPeers } from './history-peers.ts';
import { integrityChecks } from './integrity.ts';
import { LeaderExecution } from './leader-execution.ts';
import { LeaderTasks, type LoggingPart } from './leader-tasks.ts';
import { LeadershipTransfer } from './leadership-transfer.ts';
import type { LostRecordCheck } from './lost-record-check.ts';
import { REBUILD_MARKER, restartWith } from './markers.ts';
import { membership } from './membership.ts';
import { MigrationWatch } from './migration-watch.ts';
import { openStorage } from './open-storage.ts';
import { alertManagerOf, monitorOf, queuesOf, targetsOf } from './parts.ts';
import type { ReplicaConfig, ReplicaDeps } from './ports.ts';
import { Quarantine } from './quarantine.ts';
import { ReplicatedMachine } from './replicated-machine.ts';
import { retentionTasks } from './retention-tasks.ts';
import type { StartCheck } from './start-check.ts';
import type { StateComparison } from './state-comparison.ts';
import { Vacuum } from './vacuum.ts';

export class LocalReplica {
  readonly identity: Identity;
  readonly bootId: number;
  readonly log: SegmentedLog;
  readonly store: Store;
  readonly wasStateDamaged: boolean;
  readonly raft: RaftNode<Command>;
  readonly scheduler: Scheduler;
  readonly rpc: PeerRpc;
  readonly targets: Targets;
  readonly queues: Queues;
  readonly alerts: AlertManager | undefined;
  readonly coordinator: LocalCoordinator;
  readonly admin: Admin;
  readonly monitor: Monitor;
  readonly comparison: StateComparison;
  readonly members: Members;
  readonly management: Management;
  readonly preference: LeaderPreference;
  /** After a restore, keeps the cluster from calling services until an operator releases it. */
  readonly quarantine: Quarantine;
  readonly startCheck: StartCheck;
  /** Watches the move of finished transactions from LevelDB to immutable history files. */
  readonly migration: MigrationWatch;
  readonly vacuum: Vacuum;
  readonly leadershipTransfer: LeadershipTransfer = new LeadershipTransfer(this);
  readonly #deps: ReplicaDeps;
  readonly #config: ReplicaConfig;
  readonly #execution: LeaderExecution;
  readonly #remoteWaits: RemoteWaits;
  readonly #lostRecords: LostRecordCheck;
  /** Detects a quorum that runs on copied data directories, such as restored disk snapshots. */
  readonly #copies: Copies;
  readonly #historyPeers: HistoryPeers;
  readonly tasks: LeaderTasks;
  readonly #observer: Required<TransactionObserver>;
  /** The term in which this node leads, by the last role change. */
  #leadingTerm: Term | undefined;
  #compactedTo: LogIndex = 0;
  #stopping: Promise<void> | undefined;

  /** @throws {LogError, StoreError} for problems that need an operator. */
  static async open(deps: ReplicaDeps, config: ReplicaConfig): Promise<LocalReplica> {
    const running: { replica?: LocalReplica } = {};
    const lostEarly: LostRecord[] = [];
    await requireNotDiverged(deps.files, config.directory);
    const storage = await openStorage(deps, config, {
      durableIndex: () => running.replica?.raft.durableIndex ?? Number.POSITIVE_INFINITY,
      flushed: (appliedIndex) => running.replica?.compactBehind(appliedIndex),
      fetchHistory: async (range, index) =>
        running.replica === undefined
          ? undefined
          : running.replica.#historyPeers.fetch(range, index),
      lostRecord: (record) => {
        if (running.replica === undefined) lostEarly.push(record);
        else running.replica.#lostRecords.check(record);
      },
    });
    running.replica = new LocalReplica(deps, config, storage);
    for (const record of lostEarly) running.replica.#lostRecords.check(record);
    return running.replica;
  }

  private constructor(
    deps: ReplicaDeps,
    config: ReplicaConfig,
    storage: Awaited<ReturnType<typeof openStorage>>,
  ) {
    const { opened, identity, log, store } = storage;
    this.#deps = deps;
    this.#config = config;
    this.identity = identity;
    this.bootId = opened.bootId;
    this.log = log;
    this.store = store;
    this.wasStateDamaged = storage.wasStateDamaged;
    const { transport, forward } = deps.connect({ identity, bootId: opened.bootId });
    const { clock, random, logger, raftObserver, features = [], observers = [] } = deps;
    this.#observer = combineObservers([
      ...features.flatMap((feature) => feature.observer ?? []),
      ...observers,
    ]);
    const fatal: Fatal = (error, context) => this.#fatal(error, context);
    this.#execution = this.#makeExecution();
    this.rpc = this.#makeRpc(forward);
    const setup = { deps, config, fatal, forward };
    const checks = integrityChecks(this, setup, storage, this.#consensus());
    ({ start: this.startCheck, comparison: this.comparison } = checks);
    ({ lostRecords: this.#lostRecords, copies: this.#copies } = checks);
    this.#historyPeers = checks.historyPeers;
    this.raft = new RaftNode<Command>({
      opened,
      appliedIndex: store.appliedIndex,
      log,
      machine: this.#machine(fatal),
      builder: this.#execution,
      commitDelayMs: () =>
        commitDelayShareAt(deps.utilization?.() ?? 1) * this.scheduler.commitDelayMs,
      lacksDiskQuorum: () => this.members.diskQuorum.isLacking,
      transport: this.startCheck.guard(transport),
      clock,
      random,
      fatal,
      logger: this.#loggerOf('raft'),
      config: config.raft,
      ...(raftObserver === undefined ? {} : { observer: raftObserver }),
    });
    this.#remoteWaits = new RemoteWaits(identity.nodeId, (peer, index) =>
      this.raft.notifyOnCommit(peer, index),
    );
    this.admin = new Admin({
      store,
      coordinator: () => this.coordinator,
      timeoutMs: config.coordinator.waitLeaderMs,
    });
    const source = new StateTransactionSource(() => store.reader);
    this.targets = targetsOf(this, deps, () => this.#execution.state);
    this.alerts = alertManagerOf(this, deps, config, this.#loggerOf('alerts'));
    this.scheduler = this.#makeScheduler(source, forward);
    this.queues = queuesOf(this, deps);
    const released = (): void => this.tasks.startWaiting();
    const isPending = (): boolean => this.#copies.isPending;
    this.quarantine = new Quarantine({ store, isPending, released, logger, fatal });
    this.migration = new MigrationWatch(store, logger);
    const { directory, vacuumMs } = config;
    this.vacuum = new Vacuum(this, { ...deps, fatal, directory }, vacuumMs);
    this.monitor = monitorOf(this, deps);
    const parts = membership(this, deps, config);
    ({ members: this.members, management: this.management, preference: this.preference } = parts);
    this.coordinator = this.#makeCoordinator(forward);
    this.tasks = this.#makeTasks(source, fatal);
    this.#followConsensus();
  }

  start(): void {
    serveGrantedCalls(this.rpc, this.scheduler);
    this.quarantine.refresh();
    this.raft.onInstalled(() => this.quarantine.refresh());
    manageDiskSpace(
      this,
      this.#config.store,
      (index) => this.raft.compact(index),
      this.#deps.logger,
    );
    this.migration.start(this.admin);
    this.raft.start();
    this.startCheck.start();
    this.comparison.start();
    this.vacuum.start();
  }

  /**
   * True if this node does not lead, or once another node has taken over. Calls in flight get
   * `drainTimeoutMs` to end, so that the new leader need not repeat them.
   */
  transferLeadership(drainTimeoutMs: number, to?: NodeId): Promise<boolean> {
    return this.leadershipTransfer.run(drainTimeoutMs, to);
  }

  /** Ends every wait, then closes what is open. Repeated calls join the first. */
  stop(): Promise<void> {
    this.#stopping ??= (async () => {
      const tasksStopped = this.tasks.close();
      this.coordinator.stop();
      this.queues.stop();
      this.comparison.stop();
      this.vacuum.stop();
      this.startCheck.stop();
      this.#copies.stopLeading();
      this.#lostRecords.stop();
      this.#historyPeers.stop();
      this.members.stop();
      await this.raft.stop();
      await tasksStopped;
      await this.store.close();
      await this.log.close();
    })();
    return this.#stopping;
  }

  /** Finished transactions whose retention ends no later than this time may be deleted. */
  expiryHorizonMs(): Promise<number> {
    const now = { timeMs: this.raft.logTimeNowMs(), aheadOfWallMs: this.raft.aheadOfWallMs() };
    return expiryHorizonMs(this.store, now, this.extension());
  }

  extension(): Extension {
    return extensionOf(this, this.#config.extension);
  }

  /** Deletes old log entries that the state on disk contains (RA2), many at a time. */
  compactBehind(flushedIndex: LogIndex): void {
    const { trailingEntries } = this.#config;
    const target = flushedIndex - trailingEntries;
    if (target - this.#compactedTo < Math.max(1, trailingEntries / 8)) return;
    this.#compactedTo = target;
    this.#deps.logger.debug({ index: target }, 'old log entries are being deleted');
    this.raft.compact(target).catch((error: unknown) => {
      this.#deps.logger.warn(
        { error: String(error), target },
        'old log entries could not be deleted',
      );
    });
  }

  /** For a damaged state or a diverged log, first writes a marker file for the next start. */
  #fatal(error: Error, context: Readonly<Record<string, unknown>>): void {
    if (isStateDamaged(error))
      restartWith(REBUILD_MARKER, this.#deps, this.#config.directory, context);
    else if (error instanceof DivergedLogError)
      stopAsDiverged(this.#deps, this.#config.directory, error);
    else this.#deps.fatal(error, context);
  }

  /**
   * Catches an observer's error, which would otherwise crash every node at the same entry. A
   * `StoreError` is rethrown, because it is a failure of this node alone.
   */
  #observe(watch: () => void): void {
    try {
      watch();
    } catch (error) {
      if (error instanceof StoreError) throw error;
      this.#deps.logger.error({ error }, 'an observer of entries has failed; nothing else stops');
    }
  }

  #loggerOf(module: LoggingPart): Logger {
    return this.#deps.loggerOf?.(module) ?? this.#deps.logger;
  }

  #machine(fatal: Fatal): ReplicatedMachine {
    return new ReplicatedMachine({
      store: this.store,
      execution: this.#execution,
      clock: this.#deps.clock,
      sliceMsMax: this.#config.raft.applySliceMsMax,
      fatal,
      onApplied: (entry) => {
        this.#observe(() => this.#observer.beforeApplied(entry));
        for (const { gid, fault } of entry.faults) {
          // Not logged: the store has reported the damaged history file (docs/reference/glossary.md), and a
          // lost file would log an error for every new gid.
          if (isHistoryDamaged(fault)) continue;
          this.#loggerOf('txn').error(
            { gid, error: fault },
            'a command failed; nothing else stops',
          );
        }
        if (this.#leadingTerm !== undefined) this.#remoteWaits.applied(entry);
        this.scheduler.onApplied(entry);
        this.quarantine.refresh();
        this.#observe(() => this.monitor.applied(entry));
        this.coordinator.applied(entry);
        this.comparison.applied(entry);
        this.tasks.applied();
        this.#observe(() => this.#observer.applied(entry));
      },
      onReindexed: (name, before, after, timeMs) =>
        this.#observe(() => this.monitor.reindexed(name, before, after, timeMs)),
      onDocuments: (collections) => this.admin.changed(collections),
      // An entry has written the restore point of a restored cluster.
      onRestorePoint: () => {
        this.quarantine.read();
        this.#copies.restorePointChanged();
      },
      onConfiguration: () => this.tasks.startWaiting(),
      onNoop: (term) => {
        if (term !== this.#leadingTerm) return;
        this.#execution.lead(term, this.#copies.lead(term));
        this.quarantine.refresh();
        this.tasks.lead(term);
      },
    });
  }

  /** What operations need of the Raft node. */
  #consensus(): Consensus {
    return {
      propose: (command, priority, done) =>
        this.raft.propose(command, sizeOfCommand(command), priority, done),
      readIndex: (timeoutMs) => this.raft.readIndex(timeoutMs),
      notifyOnCommit: (peer, index) => this.raft.notifyOnCommit(peer, index),
      leadership: () => this.raft.leadership(),
    };
  }

  #followConsensus(): void {
    const { electionTimeoutMs } = this.#config.raft;
    this.raft.onRole((change) => this.#roleChanged(change));
    this.raft.onTransferRequested((to, reason) => {
      // With a hung disk, waiting for calls is useless: their results cannot be recorded.
      void this.transferLeadership(reason === 'diskHangs' ? 0 : electionTimeoutMs, to);
    });
    this.raft.onInstalled(() => {
      this.admin.changed();
      this.monitor.snapshotInstalled();
      this.coordinator.snapshotInstalled();
    });
  }

  #makeCoordinator(forward: ForwardTransport): LocalCoordinator {
    const { clock, features = [] } = this.#deps;
    const findPlanned = findPlannedOf(features);
    return new LocalCoordinator(
      { nodeId: this.identity.nodeId, bootId: this.bootId },
      {
        consensus: this.#consensus(),
        forward,
        reads: new StateQueries(
          () => this.store.reader,
          clock,
          (gid) => this.#execution.decodedPartsOf(gid),
        ),
        clock,
        logTimeNowMs: () => this.raft.logTimeNowMs(),
        commitsEachResult: () => this.#config.scheduler.commitEachResult,
        clusterVersion: () => this.admin.clusterVersion,
        isQuarantined: () => this.quarantine.isActive,
        isStored: (gid) => this.store.apply.hasDefinition(definitionKey(gid)),
        findPlanned: (gid) => findPlanned(this.admin.state, gid),
        onLateResult: (gid, result) => this.scheduler.acceptResult(gid, result),
        onComparisonResponse: (from, response) => this.comparison.onResponse(from, response),
        onRpc: (_from, request, reply) => void this.rpc.serve(request, reply),
      },
      this.#config.coordinator,
    );
  }

  #makeTasks(source: TransactionSource, fatal: Fatal): LeaderTasks {
    const { clock, features = [] } = this.#deps;
    const deps: RetentionDeps = {
      clock,
      source,
      proposer: { propose: (command, done) => this.#propose(command, done) },
      expiryHorizonMs: () => this.expiryHorizonMs(),
      hasArchive: () => hasArchive(this.store.apply),
      fatal,
    };
    const { scheduler, targets, alerts, management, admin, store } = this;
    const aheadOfWallMs = (): number => this.raft.aheadOfWallMs();
    const more = { store, admin, aheadOfWallMs, extension: () => this.extension() };
    const retention = retentionTasks({ ...deps, ...more }, this.#config);
    return new LeaderTasks(
      [
        ...engineTasks({ scheduler, retention, targets, alerts }),
        management,
        this.preference,
        ...features.flatMap(({ leaderTasks = [] }) => leaderTasks),
      ],
      {
        clock,
        nowMs: () => this.raft.logTimeNowMs(),
        admin,
        aheadOfWallMs: () => this.raft.aheadOfWallMs(),
        reader: () => this.store.reader,
        loggerOf: (part) => this.#loggerOf(part),
        isQuarantined: () => this.quarantine.isActive,
        fatal,
      },
    );
  }

  #makeExecution(): LeaderExecution {
    const { raft, outageConfirmationMs } = this.#config;
    return new LeaderExecution(
      new Machine({ features: this.#deps.features ?? [] }),
      {
        clock: this.#deps.clock,
        read: (key) => this.store.apply.get(key),
        fullTargets: () => this.scheduler.backlog.fullTargets(),
        throttle: () => this.scheduler.throttle,
        isQuarantined: () => this.quarantine.isActive,
        clusterVersion: () => this.admin.clusterVersion,
        executed: this.#deps.onExecuted,
      },
      {
        entryBytesMax: raft.entryBytesMax,
        sliceMsMax: raft.appendSliceMsMax,
        unappliedBytesMax: raft.uncommittedBytesMax,
        outageConfirmationMs,
      },
    );
  }

  #makeRpc(forward: ForwardTransport): PeerRpc {
    return new PeerRpc({
      nodeId: this.identity.nodeId,
      forward,
      clock: this.#deps.clock,
      raft: this.#consensus(),
      leaderTimeoutMs: this.#config.coordinator.readTimeoutMs,
    });
  }

  #makeScheduler(source: TransactionSource, forward: ForwardTransport): Scheduler {
    const { clock, workerClock, random, caller } = this.#deps;
    const logger = this.#loggerOf('txn');
    return new Scheduler(
      {
        clock,
        workerClock,
        random,
        source,
        proposer: { propose: (command, done) => this.#propose(command, done) },
        caller,
        observer: this.#observer,
        patterns: createPatterns(),
        lease: () => this.raft.leaseValid(),
        aheadOfWallMs: () => this.raft.aheadOfWallMs(),
        clockSkew: () => this.raft.clockSkew(),
        recordedAheadOfWallUntilMs: () => aheadOfWallUntilMsOf(this.admin.state),
        logTimeNowMs: () => this.raft.logTimeNowMs(),
        forwardResult: (gid, result) => {
          const { leaderId, isLeader } = this.raft.leadership();
          if (leaderId !== undefined && !isLeader)
            forwardLateResult(forward, leaderId, gid, result);
        },
        targets: this.targets,
        pauseRules: () => ruleIndexOf(this.admin.state),
        alerts: this.alerts,
        incomplete: ({ gid, message }) =>
          logger.error({ gid, reason: message }, 'a transaction cannot go on'),
        drivingFailed: ({ definition: { gid } }, error) => {
          logger.error(
            { gid, error },
            'an error stopped the work on a transaction; it is parked and tried again later',
          );
        },
        fatal: (error, context) => this.#fatal(error, context),
      },
      this.#config.scheduler,
    );
  }

  #propose(command: Command, done: (outcome: ProposeOutcome) => void): void {
    this.raft.propose(command, sizeOfCommand(command), 'progress', (result) => {
      if (result.accepted) this.#remoteWaits.appended(command, result.index);
      done(result.accepted ? { kind: 'appended', index: result.index } : { kind: 'rejected' });
    });
  }

  #roleChanged(change: RoleChange): void {
    this.#leadingTerm = change.role === 'leader' ? change.term : undefined;
    if (this.#leadingTerm === undefined) {
      this.#execution.stopLeading();
      this.tasks.stopLeading();
      this.#copies.stopLeading();
      this.#remoteWaits.clear();
    }
    this.coordinator.leadershipChanged();
    this.queues.leadershipChanged();
  }
}
