// The figures of a node's parts, read from its status at scrape time.
//
// Owns: names and meaning. A part that is not open yet exports nothing. Every node exports its own
// view; peers are labelled by node id, roles and phases by closed sets.

import { Counter, Gauge, type Registry } from 'prom-client';
import type { AlertStats } from '../../engine/alerts/index.ts';
import type { TargetStats } from '../../engine/targets/index.ts';
import { CLUSTER_VERSION_MAX, clusterVersionOf, type RaftStatus } from '../../raft/index.ts';
import type {
  LogStatus,
  NodeStatusSource,
  OperationsStatus,
  PeerLinkStatus,
  SchedulerStatus,
  StoreStatus,
} from './status-source.ts';

interface Figure<S> {
  readonly name: string;
  readonly help: string;
  /** Undefined: it is not known. */
  readonly read: (status: S) => number | undefined;
}

const NODE: readonly Figure<NodeStatusSource>[] = [
  figure('node_id', 'The id of this node, or 0 while it waits for one.', (node) => node.nodeId),
  figure(
    'node_started',
    '0 while the node waits for a cluster or opens its data.',
    (node) => +(node.startup().phase === 'running'),
  ),
  figure(
    'raft_failure_tolerance',
    'How many more voters may fail, of those that the leader hears. Only on the leader.',
    (node) => node.failureTolerance(),
  ),
];
const RAFT: readonly Figure<RaftStatus>[] = [
  figure('raft_has_leader', '1 while a leader is known.', (raft) => +(raft.leaderId !== undefined)),
  figure('raft_is_leader', '1 on the leader.', (raft) => +(raft.role === 'leader')),
  figure(
    'raft_term',
    'Number of the current term. It grows with each election.',
    (raft) => raft.term,
  ),
  figure(
    'raft_commit_index',
    'Last log entry that a majority has confirmed.',
    (raft) => raft.commitIndex,
  ),
  figure(
    'raft_applied_index',
    'Last log entry that this node has carried out.',
    (raft) => raft.appliedIndex,
  ),
  figure('raft_first_index', 'First entry in the log.', (raft) => raft.firstIndex),
  figure('raft_last_index', 'Last entry in the log.', (raft) => raft.lastIndex),
  figure('raft_durable_index', 'Last entry that is safely on disk.', (raft) => raft.durableIndex),
  figure(
    'raft_voters',
    'Nodes of the cluster that vote.',
    (raft) => raft.configuration.voters.length,
  ),
  figure(
    'raft_learners',
    'Nodes of the cluster that copy the log and do not vote.',
    (raft) => raft.configuration.learners.length,
  ),
  figure(
    'raft_cluster_version',
    'The cluster version. It rises when an upgrade is finalized.',
    (raft) => clusterVersionOf(raft.configuration),
  ),
  figure(
    'raft_cluster_version_max',
    'The highest cluster version that this program knows.',
    () => CLUSTER_VERSION_MAX,
  ),
  figure(
    'raft_uncommitted_bytes',
    'Bytes that wait for a majority.',
    (raft) => raft.uncommittedBytes,
  ),
  figure(
    'raft_recovering',
    '1 while the other nodes repair damage of this one.',
    (raft) => +raft.recovering,
  ),
  figure(
    'raft_clock_suspect',
    '1 on a leader whose clock differs from the others, until it has handed over.',
    (raft) => +raft.clockSuspect,
  ),
  figure(
    'raft_time_adrift',
    '1 on a leader that finds no majority of clocks that agree with cluster time.',
    (raft) => +raft.timeAdrift,
  ),
];
const LOG: readonly Figure<LogStatus>[] = [
  figure('log_segments', 'Files of the log.', (log) => log.segments),
  figure('log_bytes', 'Bytes that are written in them.', (log) => log.bytes),
  figure(
    'log_disk_free_bytes',
    'Free space on the disk of the data directory.',
    (log) => log.freeBytes,
  ),
  figure(
    'log_write_pending_seconds',
    'How long the write that is under way has taken so far.',
    (log) => log.writePendingMs / 1_000,
  ),
  figure('log_segments_ahead', 'Files that are prepared for later.', (log) => log.segmentsAhead),
  figure(
    'log_admission_open',
    '0 when new transactions are refused because the disk is nearly full.',
    (log) => +log.admissionOpen,
  ),
];
const STORE: readonly Figure<StoreStatus>[] = [
  figure(
    'store_applied_index',
    'Last log entry that the stored state contains, in memory or on disk.',
    (store) => store.appliedIndex,
  ),
  figure(
    'store_flushed_index',
    'Last log entry that the state on disk contains.',
    (store) => store.flushedIndex,
  ),
  figure(
    'store_damaged_at_start',
    '1 if this process began by rebuilding a state that was damaged, or differed from the others.',
    (store) => +store.wasDamagedAtStart,
  ),
  figure(
    'store_overlay_bytes',
    'Bytes of changes that are not in the state on disk yet.',
    (store) => store.overlayBytes,
  ),
  figure(
    'store_generation',
    'Number of the database directory in use.',
    (store) => store.generation,
  ),
  figure(
    'quarantined',
    '1 while a restored cluster waits for an operator to release it.',
    (store) => +store.isQuarantined,
  ),
];
const STORE_TOTALS: readonly Figure<StoreStatus>[] = [
  figure(
    'store_flushes_total',
    'How often changes were written to the state on disk.',
    (store) => store.flushesTotal,
  ),
  figure(
    'store_flushed_bytes_total',
    'Bytes that were written to it.',
    (store) => store.flushedBytesTotal,
  ),
  figure(
    'store_disk_reads_total',
    'Values that had to be read from disk to carry out entries.',
    (store) => store.diskReadsTotal,
  ),
  figure(
    'store_scrub_passes_total',
    'How often all stored data was checked for damage.',
    (store) => store.scrubPassesTotal,
  ),
  figure(
    'store_damaged_values_total',
    'Damaged values that were found.',
    (store) => store.damagedValuesTotal,
  ),
  figure(
    'store_comparisons_total',
    'Comparisons of the state that every node has answered. The leader counts them.',
    (store) => store.comparisonsTotal,
  ),
  figure(
    'store_differences_total',
    'Comparisons in which the states of the nodes differed.',
    (store) => store.differencesTotal,
  ),
  figure(
    'store_undecided_differences_total',
    'Differences for which no node could be told to rebuild its state.',
    (store) => store.undecidedDifferencesTotal,
  ),
];
const SCHEDULER: readonly Figure<SchedulerStatus>[] = [
  figure(
    'scheduler_running',
    'Transactions that are being worked on.',
    (scheduler) => scheduler.running,
  ),
  figure(
    'scheduler_due',
    'Transactions that wait for the time of their next call.',
    (scheduler) => scheduler.due,
  ),
  figure(
    'scheduler_calls_inflight',
    'Calls of services that are under way.',
    (scheduler) => scheduler.callsInflight,
  ),
  figure(
    'scheduler_lease_waiting',
    'Transactions that wait because this leader is not sure that it still leads.',
    (status) => status.leaseWaiting,
  ),
  figure(
    'scheduler_resuming',
    'Transactions that a new leader has yet to continue.',
    (status) => status.resuming,
  ),
  figure(
    'scheduler_memory_bytes',
    'Bytes of the transactions in memory.',
    (status) => status.memoryBytes,
  ),
];
const OPERATIONS: readonly Figure<OperationsStatus>[] = [
  figure(
    'api_open_operations',
    'Requests that wait for the cluster to record them.',
    (status) => status.operations,
  ),
  figure(
    'api_open_waits',
    'Requests that wait for a transaction to end.',
    (status) => status.waits,
  ),
  figure(
    'api_session_open',
    '1 when the cluster takes requests from this node.',
    (status) => +status.sessionOpen,
  ),
];
const TARGETS: readonly Figure<TargetStats>[] = [
  figure('targets_paused', 'Targets that are paused.', (targets) => targets.pausedCount),
  figure(
    'targets_limited',
    'Targets with a limit for rate or concurrency.',
    (targets) => targets.limitedCount,
  ),
  figure(
    'targets_held_back_transactions',
    'Transactions whose calls wait for a pause, a limit, a circuit or a release.',
    (targets) => targets.heldBackCount,
  ),
];
const ALERTS: readonly Figure<AlertStats>[] = [
  figure('alerts_open', 'Alerts that are open.', (alerts) => alerts.openCount),
  figure('alerts_queued', 'Alerts that wait to be delivered.', (alerts) => alerts.queuedCount),
  figure('alerts_inflight', 'Alerts being delivered.', (alerts) => alerts.inflightCount),
];
const PEER: readonly Figure<PeerLinkStatus>[] = [
  figure(
    'peer_connected',
    '1 while this node is connected to the other one.',
    (peer) => +peer.connected,
  ),
  figure('peer_queued_bytes', 'Bytes that wait to be sent to it.', (peer) => peer.queuedBytes),
  figure(
    'peer_forwards_inflight',
    'Requests to it that have no answer yet.',
    (peer) => peer.forwardsInflight,
  ),
];
function figure<S>(name: string, help: string, read: Figure<S>['read']): Figure<S> {
  return { name: `assent_${name}`, help, read };
}

function gauges<S>(
  registry: Registry,
  list: readonly Figure<S>[],
  read: () => S | undefined,
): void {
  for (const { name, help, read: value } of list) {
    new Gauge({
      name,
      help,
      registers: [registry],
      collect() {
        const status = read();
        const known = status === undefined ? undefined : value(status);
        if (known === undefined) this.remove();
        else this.set(known);
      },
    });
  }
}

function counters<S>(
  registry: Registry,
  list: readonly Figure<S>[],
  read: () => S | undefined,
): void {
  for (const { name, help, read: value } of list) {
    new Counter({
      name,
      help,
      registers: [registry],
      collect() {
        this.reset();
        const status = read();
        if (status !== undefined) this.inc(value(status) ?? 0);
      },
    });
  }
}

function peerMetrics(registry: Registry, source: NodeStatusSource): void {
  for (const { name, help, read } of PEER) {
    new Gauge({
      name,
      help,
      labelNames: ['peer'],
      registers: [registry],
      collect() {
        this.reset();
        for (const peer of source.peers()) this.set({ peer: peer.nodeId }, read(peer) ?? 0);
      },
    });
  }
}

function raftPeers(registry: Registry, source: NodeStatusSource): void {
  new Gauge({
    name: 'assent_raft_peer_lag_entries',
    help: 'How many entries another node is behind. Only on the leader.',
    labelNames: ['peer'],
    registers: [registry],
    collect() {
      this.reset();
      const raft = source.raft();
      if (raft?.role !== 'leader') return;
      for (const { nodeId, matchIndex } of raft.peers) {
        this.set({ peer: nodeId }, Math.max(0, raft.lastIndex - matchIndex));
      }
    },
  });
  new Gauge({
    name: 'assent_raft_peer_clock_offset_seconds',
    help: 'How far the clock of another node is ahead, or behind if negative. Only on the leader.',
    labelNames: ['peer'],
    registers: [registry],
    collect() {
      this.reset();
      for (const { nodeId, clockOffsetMs } of source.raft()?.peers ?? []) {
        if (clockOffsetMs !== undefined) this.set({ peer: nodeId }, clockOffsetMs / 1_000);
      }
    },
  });
  new Gauge({
    name: 'assent_raft_role',
    help: '1 for the current role.',
    labelNames: ['role'],
    registers: [registry],
    collect() {
      this.reset();
      const raft = source.raft();
      if (raft !== undefined) this.set({ role: raft.role }, 1);
    },
  });
}

function alertResults(registry: Registry, source: NodeStatusSource): void {
  new Counter({
    name: 'assent_alerts_total',
    help: 'Messages about alerts by what became of them: sent, or failed (after all attempts).',
    labelNames: ['result'],
    registers: [registry],
    collect() {
      this.reset();
      const alerts = source.alerts();
      if (alerts === undefined) return;
      this.inc({ result: 'sent' }, alerts.sentCount);
      this.inc({ result: 'failed' }, alerts.failedCount);
    },
  });
}

/** Targets are counted, not named: their number is not bounded. */
function targetMetrics(registry: Registry, source: NodeStatusSource): void {
  const total = (name: string, help: string, read: () => number): void => {
    new Gauge({
      name,
      help,
      registers: [registry],
      collect() {
        this.set(read());
      },
    });
  };
  total(
    'assent_scheduler_targets',
    'Services that were called lately.',
    () => source.targets().length,
  );
  total(
    'assent_scheduler_targets_broken',
    'Services that are not called for a while because they could not be reached.',
    () => {
      return source.targets().filter((target) => target.circuit !== 'closed').length;
    },
  );
  total('assent_scheduler_calls_queued', 'Calls that wait for a free connection.', () =>
    source.targets().reduce((sum, target) => sum + target.queued, 0),
  );
}

export function registerNodeMetrics(registry: Registry, source: NodeStatusSource): void {
  gauges(registry, NODE, () => source);
  gauges(registry, RAFT, () => source.raft());
  gauges(registry, LOG, () => source.log());
  gauges(registry, STORE, () => source.store());
  counters(registry, STORE_TOTALS, () => source.store());
  gauges(registry, SCHEDULER, () => source.scheduler());
  gauges(registry, OPERATIONS, () => source.operations());
  gauges(registry, TARGETS, () => source.targetStats());
  gauges(registry, ALERTS, () => source.alerts());
  alertResults(registry, source);
  peerMetrics(registry, source);
  raftPeers(registry, source);
  targetMetrics(registry, source);
}
