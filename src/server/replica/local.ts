// The replica of this process: the engine's parts on real disks, sockets and clocks.
//
// Owns: which port is served by what, and the status that health, metrics and operators read.

import {
  allowAllEgress,
  type Coordinator,
  GrpcCaller,
  HttpCaller,
  type Identity,
  identityOf,
  JsonRpcCaller,
  LevelKvOpener,
  LocalReplica,
  NameLookups,
  NodeFiles,
  type ParticipantCaller,
  ProtocolCaller,
  type ReplicaSelf,
} from '../../engine/index.ts';
import { CLUSTER_VERSION_MAX, type RaftObserver } from '../../raft/index.ts';
import { type Config, ConfigError } from '../config/index.ts';
import { listening } from '../listening.ts';
import type { Metrics } from '../metrics/index.ts';
import { ObservedCaller } from '../metrics/observed-caller.ts';
import { PeerNetwork, type PeerObserver } from '../peer/index.ts';
import { systemClock, systemRandom, withFlushDelay } from '../system-ports.ts';
import { type AlertWebHook, alertWebHook } from './alert-web-hook.ts';
import { participantsConfig, replicaConfig } from './config.ts';
import { DataDirectoryClaim } from './data-directory-claim.ts';
import { areTheNodesOf, nodesOf } from './format.ts';
import type { Replica, ReplicaFactory, ReplicaPorts } from './index.ts';
import { ReplicaStatus } from './status.ts';
import { StuckTransactions } from './stuck-transactions.ts';

const PEER_KEYS = { host: 'listen.peerHost', port: 'listen.peerPort' } as const;

/** Two processes with one identity would vote twice. */
class ForeignDataError extends Error {
  override readonly name = 'ForeignDataError';
  readonly code = 'DATA_REFUSED';
}

class ProcessReplica implements Replica {
  readonly status: ReplicaStatus;
  readonly #ports: ReplicaPorts;
  readonly #caller: ParticipantCaller;
  readonly #webHook: AlertWebHook | undefined;
  #network: PeerNetwork | undefined;
  #replica: LocalReplica | undefined;
  #claim: DataDirectoryClaim | undefined;

  constructor(ports: ReplicaPorts) {
    this.#ports = ports;
    this.#caller = new ObservedCaller(participantCaller(ports.config), ports.metrics);
    this.#webHook = alertWebHook(ports.config);
    this.status = new ReplicaStatus(ports.config.node.id, systemClock, this.#caller);
  }

  async claim(): Promise<void> {
    const { dataDir } = this.#ports.config.node;
    requireOwnData(this.#ports.config, await identityOf(new NodeFiles(), dataDir));
    this.#claim = await DataDirectoryClaim.take(dataDir);
  }

  async open(): Promise<Coordinator> {
    const { config, logger, fatal, metrics } = this.#ports;
    const settings = replicaConfig(config);
    this.status.phase('auditingLog');
    const stuck = new StuckTransactions(systemClock, logger);
    const replica = await LocalReplica.open(
      {
        files: withFlushDelay(new NodeFiles(), config.log.injectedFlushDelayMs),
        kvOpener: new LevelKvOpener(settings.store),
        clock: systemClock,
        random: systemRandom,
        fatal,
        logger,
        connect: (self) => {
          const network = this.#connect(self);
          return { transport: network, forward: network };
        },
        caller: this.#caller,
        ...(this.#webHook === undefined ? {} : { alerts: this.#webHook }),
        callEnded: (ended) => stuck.callEnded(ended),
        raftObserver: observer(metrics),
        onApplied: (entry) => {
          // Every node applies; the one that leads has processed.
          const isLeader = this.#replica?.raft.leadership().isLeader === true;
          for (const { after } of entry.changes) {
            if (after === undefined) continue;
            stuck.changed(after);
            if (!isLeader) continue;
            const { type, status, createTimeMs, parked } = after.state;
            metrics.transactionProcessed(type, status !== 'failed', entry.timeMs - createTimeMs);
            if (parked?.atMs === entry.timeMs) metrics.transactionParked(type);
          }
        },
      },
      settings,
    );
    this.#replica = replica;
    const network = this.#network;
    if (network === undefined) throw new Error('the replica opened without a network');
    this.status.opened(replica, network);
    const { peerHost, peerPort } = config.listen;
    const peer = { host: peerHost, port: peerPort, keys: PEER_KEYS };
    await listening(peer, () => network.listen(), logger);
    replica.start();
    this.status.phase('running');
    return replica.coordinator;
  }

  async handOverLeadership(timeoutMs: number): Promise<void> {
    if (this.#replica === undefined) return;
    // Half of the time for the calls that run, the other half for the transfer.
    await within(timeoutMs, this.#replica.handOverLeadership(timeoutMs / 2));
  }

  async stop(timeoutMs: number): Promise<void> {
    await within(
      timeoutMs,
      (async () => {
        await this.#replica?.stop();
        await this.#caller.close();
        await this.#webHook?.close();
        await this.#network?.close();
        await this.#claim?.release();
      })(),
    );
  }

  #connect({ identity, bootId }: ReplicaSelf): PeerNetwork {
    const { config, logger, metrics } = this.#ports;
    const births = new Map(identity.voters.map(({ nodeId, birthId }) => [nodeId, birthId]));
    const network = new PeerNetwork({
      self: {
        nodeId: identity.nodeId,
        birthId: identity.birthId,
        clusterId: identity.clusterId,
        bootId,
        clusterVersionMax: CLUSTER_VERSION_MAX,
      },
      peers: config.cluster.peers
        .filter(({ id }) => id !== identity.nodeId)
        .map(({ id, host, port }) => {
          const birthId = births.get(id);
          return { nodeId: id, host, port, ...(birthId === undefined ? {} : { birthId }) };
        }),
      listen: { host: config.listen.peerHost, port: config.listen.peerPort },
      clock: systemClock,
      random: systemRandom,
      logger,
      observer: peerObserver(metrics),
    });
    this.#network = network;
    return network;
  }
}

/** @throws ForeignDataError, ConfigError */
function requireOwnData(config: Config, identity: Identity): void {
  if (identity.nodeId !== config.node.id) {
    throw new ForeignDataError(
      `${config.node.dataDir} belongs to node ${identity.nodeId}, this is node ${config.node.id} (node.id)`,
    );
  }
  const voterIds = identity.voters.map(({ nodeId }) => nodeId);
  if (!areTheNodesOf(config, voterIds)) {
    throw new ConfigError([
      `${config.node.dataDir} was formatted for the nodes ${voterIds.join(', ')}, but cluster.peers names ${nodesOf(config).join(', ')}`,
    ]);
  }
}

function participantCaller(config: Config): ParticipantCaller {
  // Shared, because its limits protect the threads of this process.
  const { lookup } = new NameLookups();
  const ports = { clock: systemClock, random: systemRandom, egress: allowAllEgress, lookup };
  const settings = participantsConfig(config);
  const http = new HttpCaller(ports, settings);
  return new ProtocolCaller({
    http,
    grpc: new GrpcCaller(ports, settings),
    'json-rpc': new JsonRpcCaller(http, systemRandom),
  });
}

function observer(metrics: Metrics): RaftObserver {
  return {
    persisted: ({ durationMs }) => metrics.logWritten(durationMs),
    gathered: (commands) => metrics.gathered(commands),
    committed: (durationMs) => metrics.committed(durationMs),
    applied: (_entries, durationMs) => metrics.applied(durationMs),
    timerLate: (latenessMs) => metrics.timerLate(latenessMs),
  };
}

function peerObserver(metrics: Metrics): PeerObserver {
  return {
    connected: () => undefined,
    disconnected: () => undefined,
    handshakeRefused: (code) => metrics.handshakeRefused(code),
    dropped: (_peer, lane) => metrics.peerMessageDropped(lane),
    protocolError: (code) => metrics.peerProtocolError(code),
  };
}

async function within(timeoutMs: number, work: Promise<unknown>): Promise<void> {
  await new Promise<void>((resolve, reject) => {
    const cancel = systemClock.after(timeoutMs, resolve);
    work.then(() => resolve(), reject).finally(cancel);
  });
}

export const localReplicas: ReplicaFactory = {
  create: (ports) => new ProcessReplica(ports),
};
