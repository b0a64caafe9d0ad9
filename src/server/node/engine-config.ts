// Maps a node's settings to the configuration of its replica (the Raft node and the engine on it),
// and of its calls to services.

import type { AlertsConfig } from '../../engine/alerts/index.ts';
import type { Zones } from '../../engine/members/index.ts';
import type { ReplicaConfig } from '../../engine/replica/index.ts';
import { DEFAULT_SCHEDULER_CONFIG, type SchedulerConfig } from '../../engine/scheduler/index.ts';
import { DEFAULT_STORE_CONFIG } from '../../engine/store/index.ts';
import { raftNodeConfig } from '../../raft/index.ts';
import type { Config, LiveSettings } from '../config/index.ts';
import { DEFAULT_PARTICIPANTS_CONFIG, type ParticipantsConfig } from '../participants/index.ts';
import type { Certificates } from '../tls/index.ts';

/** dtm responds to a `wait_result` submit within RequestTimeout + 4 s (docs/internals/protocol.md §5.4). */
const WAIT_GRACE_MS = 4_000;
const RETRY_MS = 20;
/**
 * The fraction of a request's timeout for which it may wait to be admitted to the Raft log. The
 * rest is left for the commit and the response.
 */
const ADMISSION_WAIT_FRACTION = 0.8;
/** Overhead around the largest body or entry: headers, lengths, options. */
const ENTRY_OVERHEAD_BYTES = 1024 * 1024;

/**
 * The scheduler, the alerts and the coordinator read the live settings (those that can change at
 * runtime) on each use.
 */
export function liveReplicaConfig(
  settings: LiveSettings,
  fixed: Partial<ReplicaConfig['scheduler']>,
): ReplicaConfig {
  return {
    ...replicaConfig(settings.started),
    scheduler: settings.track((config) => ({ ...replicaConfig(config).scheduler, ...fixed })),
    alerts: settings.track(alertsConfig),
    zones: settings.track(zonesOf),
    coordinator: settings.track((config) => replicaConfig(config).coordinator),
  };
}

export function replicaConfig(config: Config): ReplicaConfig {
  const { raft, log, store, scheduler, transactions, api, retention } = config;
  return {
    directory: config.node.dataDir,
    trailingEntries: raft.trailingEntries,
    vacuumMs: retention.vacuumMs,
    declaresInitialMembers: config.cluster.manage,
    zones: zonesOf(config),
    raft: raftNodeConfig(
      {
        electionTimeoutMs: raft.electionTimeoutMs,
        heartbeatIntervalMs: raft.heartbeatIntervalMs,
        electionRetryMsMin: Math.ceil(raft.electionTimeoutMs / 20),
        electionRetryMsMax: Math.ceil(raft.electionTimeoutMs / 4),
        refusedDelayMsMax: Math.ceil(raft.electionTimeoutMs / 20),
        spareDelayMsMax: raft.spareDelayMsMax,
        appendBytesMax: raft.appendBytesMax,
        inflightAppendsMax: 2,
        pacedAppendsMax: 64,
        inflightBytesMax: raft.inflightBytesMax,
        uncommittedBytesMax: raft.uncommittedBytesMax,
        windowBytesMax: raft.windowBytesMax,
        pendingReadsMax: raft.pendingReadsMax,
      },
      {
        commitDelayMsMax: raft.commitDelayMsMax,
        commandBytesMax: 2 * api.bodyBytesMax + ENTRY_OVERHEAD_BYTES,
        admissionWaitMsMax: Math.round(ADMISSION_WAIT_FRACTION * api.operationTimeoutMs),
      },
    ),
    log: {
      segmentBytes: log.segmentBytes,
      trailingBytesMax: raft.trailingBytesMax,
      markIdleMs: log.markIdleMs,
      freeSpaceFloorBytes: log.freeSpaceFloorBytes,
      ballastBytes: log.ballastBytes,
    },
    store: {
      ...DEFAULT_STORE_CONFIG,
      flushIntervalMs: store.flushIntervalMs,
      overlayBytesMax: store.overlayBytesMax,
      flushBytes: Math.ceil(store.overlayBytesMax / 4),
      scrubBytesMax: store.scrubBytesPerSecond,
    },
    scheduler: {
      ...DEFAULT_SCHEDULER_CONFIG,
      ...scheduler,
      ...config.targets,
      ...callLimitsOf(config),
      commitEachResult: transactions.commitEachResult,
      retryIntervalMsMax: transactions.retryIntervalMsMax,
      purgeIntervalMs: retention.purgeIntervalMs,
      purgeBatchMax: retention.purgeBatchMax,
      gidRetentionMs: retention.gidMs,
    },
    alerts: alertsConfig(config),
    coordinator: {
      openOperationsMax: api.inflightRequestsMax,
      waitLeaderMs: api.operationTimeoutMs,
      retryMs: RETRY_MS,
      waitGraceMs: WAIT_GRACE_MS,
      requestTimeoutMs: transactions.requestTimeoutMs,
      readTimeoutMs: api.operationTimeoutMs,
      shedsLoad: api.admissionControl,
    },
  };
}

function zonesOf({ node, cluster }: Config): Zones {
  return { zone: node.zone, preferredZone: cluster.preferredLeaderZone };
}

function alertsConfig({ alerts, transactions }: Config): AlertsConfig {
  return {
    retryLimit: alerts.retryLimit,
    intervalMsMax: transactions.retryIntervalMsMax,
    updateIntervalMs: alerts.updateIntervalMs,
    quietMs: alerts.quietMs,
    inflightMax: alerts.inflightMax,
    attemptsMax: alerts.attemptsMax,
    retryDelayMs: alerts.retryDelayMs,
  };
}

/**
 * How long a request to a service may be delayed before it is sent, as a fraction of the election
 * timeout. A leader may call services for 0.8 of the shortest election timeout after an
 * acknowledged heartbeat (its dispatch lease), and the delay must fit in the remaining 0.2.
 */
const SEND_DELAY_FRACTION = 0.15;

function sendDelayMsMaxOf({ raft }: Config): number {
  return Math.ceil(SEND_DELAY_FRACTION * raft.electionTimeoutMs);
}

export function participantsConfig(config: Config, certificates: Certificates): ParticipantsConfig {
  const { participants } = config;
  return {
    ...DEFAULT_PARTICIPANTS_CONFIG,
    sendDelayMsMax: sendDelayMsMaxOf(config),
    inflightTotalMax: participants.callsMax,
    responseBytesMax: participants.answerBytesMax,
    keepAliveMs: participants.keepAliveMs,
    trustAnyPage: config.compat.trustAnyPage,
    addressRefreshMs: participants.addressRefreshMs,
    grpcIdleMs: participants.grpcIdleMs,
    grpcTls: certificates.participants?.material.pem,
    // dtm's IS_DOCKER variable is set inside a container whose host runs the services
    // (docs/internals/protocol.md §4.2).
    dockerHost: isDocker(),
  };
}

/** dtm reads this variable, too. */
export function isDocker(): boolean {
  return (process.env['IS_DOCKER'] ?? '') !== '';
}

function callLimitsOf({ participants }: Config): Partial<SchedulerConfig> {
  const { callsMax, circuitFailuresMax, circuitDelayMsMin, circuitDelayMsMax } = participants;
  const callsPerTargetMax = participants.connectionsPerTargetMax;
  return { callsPerTargetMax, callsMax, circuitFailuresMax, circuitDelayMsMin, circuitDelayMsMax };
}
