// Whole replicas in the simulator's world, without faults other than those that a test makes.

import { expect } from 'vitest';
import type { LocalReplica } from '../../../../src/engine/replica/index.ts';
import { definitionKey } from '../../../../src/engine/state/index.ts';
import { readTransaction } from '../../../../src/engine/store/index.ts';
import { CLUSTER_VERSION_MAX, type Message } from '../../../../src/raft/index.ts';
import { drawReplicaOptions, type ReplicaOptions } from '../../../simulation/options.ts';
import { Prng } from '../../../simulation/prng.ts';
import { addressOf, ReplicaHost, type ReplicaWorld } from '../../../simulation/replica-host.ts';
import { SimProcess } from '../../../simulation/sim-clock.ts';
import { SimNetwork } from '../../../simulation/sim-network.ts';
import { Participants } from '../../../simulation/sim-participants.ts';
import { Trace } from '../../../simulation/trace.ts';
import { InvariantViolated } from '../../../simulation/violation.ts';
import { VirtualTime } from '../../../simulation/virtual-time.ts';
import { DEFAULTS, sagaInput } from '../machine/fixtures.ts';

const ignore = (): void => undefined;

export class Cluster {
  /** After `start`, the first leader is the first of them. */
  readonly hosts: ReplicaHost[] = [];
  readonly network: SimNetwork;
  readonly participants: Participants;
  /** Appends with entries that have been sent. */
  appendCount = 0;
  readonly #time = new VirtualTime();
  readonly #errors: Error[] = [];

  constructor(nodes: number, trailingEntries = 1_000, more: Partial<ReplicaOptions> = {}) {
    const random = new Prng('1');
    const world = this.#world(random, {
      ...drawReplicaOptions(random, nodes),
      trailingEntries,
      segmentBytes: 8 * 1024,
      entryCommandsMax: 8,
      flushIntervalMs: 200,
      kvMeanMs: 0.1,
      comparison: { compareIntervalMs: 300, compareKeysMax: 30, scrubBytesMax: 1_000_000 },
      ...more,
    });
    this.network = world.network;
    this.participants = world.participants;
    const voters = Array.from({ length: nodes }, (_, at) => ({
      nodeId: at + 1,
      birthId: `b${at}`,
      address: addressOf(at + 1),
    }));
    for (const voter of voters) {
      const own = random.split(voter.birthId);
      const process = new SimProcess(voter.nodeId, this.#time, own, 0);
      const host = new ReplicaHost(world, process, own, {
        clusterId: 'c',
        version: CLUSTER_VERSION_MAX,
        voters,
        ...voter,
      });
      this.hosts.push(host);
      world.network.attach(process, {
        unreachable: (peer) => host.transport?.receiver?.unreachable(peer),
        refused: (peer) => host.transport?.receiver?.refused(peer),
      });
    }
  }

  async start(): Promise<this> {
    for (const host of this.hosts) await host.format();
    for (const host of this.hosts) host.start();
    await this.#time.runUntilAsync(3_000, () => false);
    const leads = (host: ReplicaHost): number => Number(host.replica?.raft.leadership().isLeader);
    this.hosts.sort((a, b) => leads(b) - leads(a));
    for (let at = 0; at < 50; at += 1) {
      const transaction = sagaInput(`g${at}`, 3);
      void this.replica(0).coordinator.execute(
        { kind: 'prepare', transaction, defaults: DEFAULTS },
        5_000,
      );
    }
    await this.run(3_000);
    return this;
  }

  replica(at: number): LocalReplica {
    return this.hosts[at]?.replica ?? expect.fail('the node is down');
  }

  /** Its digest is another one from now on, and what it stores stays the same. */
  spoilDigest(at: number): void {
    const { apply } = this.replica(at).store;
    const commit = apply.commitBatch.bind(apply);
    apply.commitBatch = (applied) => {
      apply.commitBatch = commit;
      apply.delete(definitionKey(`nobody${at}`));
      commit(applied);
    };
  }

  /** Fails if two nodes are ever down or recovering at once. Returns whether each node has restarted meanwhile. */
  async run(durationMs: number): Promise<readonly boolean[]> {
    const boots = this.hosts.map((_, at) => this.replica(at).bootId);
    const areTwoAway = (): boolean =>
      this.hosts.filter(({ replica }) => replica?.raft.leadership().recovering !== false).length >
      1;
    await this.#time.runUntilAsync(this.#time.nowMs + durationMs, areTwoAway);
    expect(areTwoAway()).toBe(false);
    // The simulator takes every difference for a violation. Here they are made on purpose.
    expect(this.#errors.filter((error) => !(error instanceof InvariantViolated))).toEqual([]);
    return boots.map((bootId, at) => this.replica(at).bootId > bootId);
  }

  /** Unlike `run`, it lets any node be down. */
  async pass(durationMs: number, isDone = (): boolean => false): Promise<void> {
    await this.#time.runUntilAsync(this.#time.nowMs + durationMs, isDone);
    expect(this.#errors.filter((error) => !(error instanceof InvariantViolated))).toEqual([]);
  }

  /** The errors that end a process for good within this time. */
  async failuresWithin(durationMs: number): Promise<readonly Error[]> {
    await this.#time.runUntilAsync(this.#time.nowMs + durationMs, () => false);
    return this.#errors.splice(0).filter((error) => !(error instanceof InvariantViolated));
  }

  /** Lets time pass until `promise` is settled. */
  async settled<T>(promise: Promise<T>): Promise<T> {
    let isSettled = false as boolean;
    const watched = promise.finally(() => (isSettled = true));
    watched.catch(ignore);
    await this.pass(60_000, () => isSettled);
    return isSettled ? watched : expect.fail('it never ended');
  }

  async statusOf(at: number, gid: string): Promise<string> {
    const transaction = await this.settled(readTransaction(this.replica(at).store.reader, gid));
    return transaction?.state.status ?? 'absent';
  }

  get nowMs(): number {
    return this.#time.nowMs;
  }

  wallMs(at: number): number {
    return this.hosts[at]?.process.clock().wallMs() ?? expect.fail('no such node');
  }

  digestCount(): number {
    return new Set(this.hosts.map(({ replica }) => replica?.store.apply.digest())).size;
  }

  #world(random: Prng, options: ReplicaOptions): ReplicaWorld {
    const time = this.#time;
    const network = new SimNetwork(time, random, options.network);
    network.faulty = false;
    const fail = (error: Error): void => void this.#errors.push(error);
    const peer = (id: number) => this.hosts.find(({ nodeId }) => nodeId === id)?.transport;
    const sent = (message: Message): void => {
      if (message.kind === 'appendEntries' && message.entries.length > 0) this.appendCount += 1;
    };
    const watch = { written: ignore, ended: ignore, effect: ignore, fail };
    return {
      time,
      network,
      options,
      transport: { network, damageProbability: 0, peer, sent, received: ignore },
      trace: new Trace(),
      participants: new Participants(time, random, options.participants, watch),
      applied: ignore,
      executed: ignore,
      opened: ignore,
      fail,
    };
  }
}
