// The replica of a rehearsal's node: the real engine, alone and in memory.
//
// Invariant: it serves only gids that begin with the rehearsal's secret. Its ports are chosen by the
// system, so a real client can reach one by accident, and must not be told that its work was accepted.

import { setImmediate as nextTurn } from 'node:timers/promises';
import { systemClock, systemRandom } from '../../../base/system.ts';
import { formatDirectory } from '../../../engine/log/index.ts';
import { gidsOf } from '../../../engine/machine/index.ts';
import type { Coordinator } from '../../../engine/operations/index.ts';
import { LocalReplica } from '../../../engine/replica/index.ts';
import type { ParticipantCaller } from '../../../engine/targets/index.ts';
import { liveReplicaConfig } from '../engine-config.ts';
import { NO_PEERS, soleIdentity } from '../in-memory/alone.ts';
import { MemoryFiles, MemoryKv } from '../in-memory/storage.ts';
import { observersOf, participantCaller } from '../replica.ts';
import type { Replica, ReplicaPorts } from '../replica-port.ts';
import { ReplicaStatus } from '../status.ts';

const IDENTITY = soleIdentity('rehearsal');
const REFUSAL = {
  kind: 'refused',
  code: 'STARTING',
  message: 'this port belongs to no cluster; ask another node',
  retryAfterMs: 1000,
} as const;

/** It shows the node no engine, so /v1 and the features treat it as not yet open. */
export class StandInReplica implements Replica {
  readonly status: ReplicaStatus;
  readonly cluster = undefined;
  readonly #ports: ReplicaPorts;
  readonly #secret: string;
  readonly #caller: ParticipantCaller;
  readonly #files = new MemoryFiles(nextTurn);
  #replica: LocalReplica | undefined;

  constructor(ports: ReplicaPorts, secret: string) {
    this.#ports = ports;
    this.#secret = secret;
    this.#caller = participantCaller(ports, () => IDENTITY.clusterId, { dockerHost: false });
    this.status = new ReplicaStatus(IDENTITY.nodeId, systemClock, this.#caller);
  }

  async claim(): Promise<void> {
    const { node, log } = this.#ports.config;
    await formatDirectory(this.#files, node.dataDir, IDENTITY, { segmentBytes: log.segmentBytes });
  }

  async open(): Promise<Coordinator> {
    const { settings, logger, fatal, features } = this.#ports;
    const { transactionLog, observers, raftObserver } = observersOf(
      this.#ports,
      () => this.#replica,
    );
    const replica = await LocalReplica.open(
      {
        files: this.#files,
        kvOpener: { open: () => Promise.resolve(new MemoryKv()) },
        clock: systemClock,
        random: systemRandom,
        fatal,
        logger: logger.of('storage'),
        loggerOf: (module) => logger.of(module),
        connect: () => NO_PEERS,
        caller: this.#caller,
        raftObserver,
        features,
        observers,
      },
      liveReplicaConfig(settings),
    );
    this.#replica = replica;
    replica.start();
    return transactionLog.ofRequests(onlyFor(this.#secret, replica.coordinator));
  }

  handOverLeadership(): Promise<void> {
    return Promise.resolve();
  }

  async stop(): Promise<void> {
    await this.#replica?.stop();
    await this.#caller.close();
    this.#ports.egress.close();
  }
}

function onlyFor(secret: string, inner: Coordinator): Coordinator {
  const refuse = (): Promise<typeof REFUSAL> => Promise.resolve(REFUSAL);
  return {
    execute: (request, timeoutMs) =>
      gidsOf(request)[0]?.startsWith(secret) === true
        ? inner.execute(request, timeoutMs)
        : refuse(),
    // These two only follow an operation.
    waitResult: (gid) => inner.waitResult(gid),
    readBack: (gid) => inner.readBack(gid),
    query: refuse,
    list: refuse,
    topics: refuse,
    dueLaterThan: refuse,
  };
}
