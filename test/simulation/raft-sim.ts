// A cluster of consensus cores in a simulated world, from a seed: faults for a while, then none.
//
// Owns: the life of one run: building the world, injecting faults, offering work, then the
// liveness phase in which everything must come together again. Contains no randomness of its own.
//
// Sources: docs/internals/testing.md §The simulator; TigerBeetle's safety-then-liveness phases.

import type { Configuration } from '../../src/raft/core/index.ts';
import { describeOptions } from './options.ts';
import { Prng } from './prng.ts';
import { RaftCheckers } from './raft-checkers.ts';
import { RaftDisk } from './raft-disk.ts';
import { RaftFaults } from './raft-faults.ts';
import { RaftHost } from './raft-host.ts';
import { EMPTY_MACHINE, encodeCommand } from './raft-machine.ts';
import { drawChange } from './raft-operator.ts';
import { drawRaftOptions, type RaftOptions } from './raft-options.ts';
import type { RunRequest, RunResult } from './run-result.ts';
import { SimProcess } from './sim-clock.ts';
import { SimNetwork } from './sim-network.ts';
import { Trace } from './trace.ts';
import { InvariantViolated } from './violation.ts';
import { VirtualTime } from './virtual-time.ts';

/** What elections, restarts and installs may take after the last fault. */
const LIVENESS_MS = 60_000;
/** A window of one entry costs a round trip, a write and a read for each, and now and then more. */
const ENTRY_TIMEOUT_FACTOR = 3;

type Fate = 'pending' | 'committed' | 'lost' | 'unknown';

class RaftSimulation {
  readonly #random: Prng;
  readonly #options: RaftOptions;
  readonly #time = new VirtualTime();
  readonly #trace: Trace;
  readonly #network: SimNetwork;
  readonly #hosts: RaftHost[] = [];
  readonly #checkers: RaftCheckers;
  readonly #voters: readonly number[];
  readonly #firstConfiguration: Configuration;
  readonly #memberRandom: Prng;
  readonly #fates = new Map<string, Fate>();
  #nextCommand = 1;
  readonly #faults: RaftFaults;
  readonly stats = {
    committed: 0,
    reads: 0,
    kills: 0,
    partitions: 0,
    damaged: 0,
    pauses: 0,
    configurations: 0,
  };

  constructor(request: RunRequest, trace: Trace) {
    this.#random = new Prng(request.seed);
    this.#options = drawRaftOptions(this.#random.split('options'), request.nodes);
    this.#trace = trace;
    this.#network = new SimNetwork(
      this.#time,
      this.#random.split('network'),
      this.#options.network,
    );
    this.#faults = new RaftFaults({
      options: this.#options,
      time: this.#time,
      trace,
      network: this.#network,
      hosts: this.#hosts,
      stats: this.stats,
      leader: () => this.#leader(),
    });
    const ids = Array.from(
      { length: this.#options.nodes + this.#options.learners },
      (_, i) => i + 1,
    );
    this.#voters = ids.slice(0, this.#options.nodes);
    const configuration: Configuration = {
      voters: this.#voters,
      outgoing: [],
      learners: ids.slice(this.#options.nodes),
      learnersNext: [],
      members: ids.map((nodeId) => ({ nodeId, birthId: `birth${nodeId}` })),
    };
    this.#checkers = new RaftCheckers(this.#options.config, configuration, () => this.#hosts);
    this.#firstConfiguration = configuration;
    this.#memberRandom = this.#random.split('members');
    for (const nodeId of ids) {
      this.#addHost(nodeId);
    }
  }

  get options(): RaftOptions {
    return this.#options;
  }

  get virtualMs(): number {
    return this.#time.nowMs;
  }

  get events(): number {
    return this.#time.executed;
  }

  run(): void {
    for (const host of this.#hosts) {
      host.start();
    }
    this.#faults.inject(this.#random.split('faults'));
    this.#offerWork();
    this.#changeMembers();
    this.#time.runUntil(this.#options.durationMs);
    this.#heal();
    this.#awaitLiveness();
    this.stats.configurations = this.#checkers.members.committedCount;
  }

  /** One line per node, for the report of a failure. */
  table(): string[] {
    return this.#hosts.map((host) => {
      const status = host.core?.status(host.now);
      const disk = `disk term=${host.disk.hardState.term} vote=${host.disk.hardState.vote ?? '-'} base=${host.disk.base.index} last=${host.disk.lastIndex}${host.disk.recovering ? ' recovering' : ''}`;
      if (status === undefined) {
        return `n${host.nodeId}  down  ${disk}`;
      }
      const paused = host.process.paused ? ' paused' : '';
      return `n${host.nodeId}  ${status.role}${paused} term=${status.term} leader=${status.leaderId ?? '-'} commit=${status.commitIndex} applied=${status.appliedIndex} last=${status.lastIndex} durable=${status.durableIndex}  ${disk}`;
    });
  }

  #addHost(nodeId: number): RaftHost {
    const process = new SimProcess(
      nodeId,
      this.#time,
      this.#random.split(`process${nodeId}`),
      this.#options.clockSkewMax,
    );
    const host = new RaftHost(
      {
        time: this.#time,
        network: this.#network,
        trace: this.#trace,
        checkers: this.#checkers,
        config: this.#options.config,
        disk: this.#options.disk,
        applyMeanMs: this.#options.applyMeanMs,
        host: (id) => this.#hosts[id - 1],
        appendedConfiguration: (by) => this.#faults.maybeStrike(by, this.#memberRandom),
        removed: (removed) => this.#maybeStop(removed),
      },
      process,
      new RaftDisk(this.#firstConfiguration, EMPTY_MACHINE),
      this.#random.split(`host${nodeId}`),
    );
    this.#hosts.push(host);
    this.#network.attach(process, {
      unreachable: (peer) => host.step({ kind: 'unreachable', peer }),
      refused: (peer) => {
        this.#trace.add(this.#time.nowMs, nodeId, 'refused', `by n${peer}`);
        host.step({ kind: 'refused', peer });
      },
    });
    return host;
  }

  // ----------------------------------------------------------------------------------- members

  #changeMembers(): void {
    const { members } = this.#options;
    if (members === undefined) {
      return;
    }
    const random = this.#memberRandom;
    this.#faults.every(members.changeMeanMs, random, () => {
      const host = random.chance(0.8) ? this.#leader() : random.pick(this.#hosts);
      if (host?.core === undefined || host.process.paused) {
        return;
      }
      const { configuration } = host.core.status(host.now);
      const change = drawChange(random, configuration, members.votersMin);
      for (const { nodeId } of change.add) {
        if (nodeId > this.#hosts.length) {
          this.#addHost(nodeId).start();
        }
      }
      host.changeMembers(change);
    });
  }

  /** Most removed nodes stop for good. The others run on, and must do no harm. */
  #maybeStop(host: RaftHost): void {
    if (this.#memberRandom.chance(0.7)) {
      host.process.afterTrue(0, () => host.kill(false));
    }
  }

  // ---------------------------------------------------------------------------------- workload

  #leader(): RaftHost | undefined {
    let leader: RaftHost | undefined;
    let term = -1;
    for (const host of this.#hosts) {
      const status = host.core?.status(host.now);
      if (status?.role === 'leader' && status.term > term) {
        leader = host;
        term = status.term;
      }
    }
    return leader;
  }

  #offerWork(): void {
    const random = this.#random.split('workload');
    this.#faults.every(this.#options.proposeMeanMs, random, () => {
      if (this.#time.nowMs < this.#faults.quietUntilMs) return;
      const host = random.chance(0.8)
        ? (this.#leader() ?? random.pick(this.#hosts))
        : random.pick(this.#hosts);
      this.#propose(host, random);
    });
    this.#faults.every(this.#options.readMeanMs, random, () =>
      this.#read(random.pick(this.#hosts)),
    );
  }

  #propose(host: RaftHost, random: Prng): void {
    if (host.process.paused || host.core === undefined) {
      return;
    }
    const id = `c${this.#nextCommand++}`;
    const size = 12 + random.int(this.#options.commandBytesMax);
    this.#fates.set(id, 'pending');
    const index = host.propose(encodeCommand(id, size), (fate) => {
      this.#fates.set(id, fate);
      if (fate === 'committed') {
        this.stats.committed++;
      }
    });
    if (index === undefined) {
      this.#fates.set(id, 'lost');
    }
  }

  #read(host: RaftHost, then?: () => void): void {
    if (host.process.paused || host.core === undefined) {
      return;
    }
    const floor = this.#checkers.highestCommitted;
    host.read((index) => {
      if (index === undefined) {
        return;
      }
      this.stats.reads++;
      if (index < floor) {
        throw new InvariantViolated(
          'I14',
          `n${host.nodeId} serves a read at ${index}; ${floor} was committed before it began`,
        );
      }
      then?.();
    });
  }

  // ---------------------------------------------------------------------------------- liveness

  #heal(): void {
    this.#faults.isActive = false;
    this.#network.faulty = false;
    this.#network.healAll();
    this.#trace.add(this.#time.nowMs, 0, 'heal', '');
    const random = this.#random.split('heal');
    // A minority may stay away for ever, unless a quorum needs it to heal damage.
    let spare = random.chance(0.3) ? this.#faults.tolerance : 0;
    if (this.#hosts.some((host) => host.disk.recovering)) {
      spare = 0;
    }
    for (const host of this.#hosts) {
      host.process.resume();
      if (host.process.alive || this.#checkers.members.wasRemoved(host.nodeId)) {
        continue;
      }
      if (spare > 0 && this.#voters.includes(host.nodeId)) {
        spare--;
        host.process.life++;
      } else {
        host.start();
      }
    }
  }

  /** I16: after the faults stop, the cluster serves, and all who live become equal. */
  #awaitLiveness(): void {
    const random = this.#random.split('liveness');
    const deadlineMs = this.#time.nowMs + LIVENESS_MS + this.#backlogMs();
    const proof = { committed: false, read: false };
    // Half of the time under a new leader that is offered nothing: its own no-op has to do.
    if (random.chance(0.5)) {
      const leader = this.#leader();
      leader?.kill(false);
      leader?.start();
    }
    while (!isDone(proof, 'read') || !this.#converged()) {
      this.#requireTime(deadlineMs, proof.read ? 'the nodes do not become equal' : 'no read');
      this.#read(random.pick(this.#alive()), () => {
        proof.read = true;
      });
      this.#time.runUntil(this.#time.nowMs + 100);
    }
    while (!isDone(proof, 'committed')) {
      this.#requireTime(deadlineMs, 'no new command is committed');
      const id = `live${this.#nextCommand++}`;
      this.#leader()?.propose(encodeCommand(id, 12), (fate) => {
        proof.committed ||= fate === 'committed';
      });
      this.#time.runUntil(this.#time.nowMs + 100 + random.int(50));
    }
    while (!this.#converged()) {
      this.#requireTime(deadlineMs, 'the nodes do not become equal again');
      this.#time.runUntil(this.#time.nowMs + 100);
    }
    this.#checkFates();
  }

  /**
   * Work may have been offered faster than the drawn disks, network and windows can replicate it:
   * how long the node that is furthest behind may take for what it lacks.
   */
  #backlogMs(): number {
    const alive = this.#alive();
    const last = Math.max(...alive.map((host) => host.lastIndex));
    const entries = last - Math.min(...alive.map((host) => host.machine.appliedIndex));
    const { applyMeanMs, disk, network } = this.#options;
    const entryMs = 2 * network.latencyMeanMs + 2 * disk.writeMeanMs + applyMeanMs;
    return entries * entryMs * ENTRY_TIMEOUT_FACTOR;
  }

  /** The members that run. */
  #alive(): RaftHost[] {
    const { members } = this.#checkers;
    return this.#hosts.filter((host) => host.process.alive && members.isMember(host.nodeId));
  }

  #converged(): boolean {
    const alive = this.#alive();
    const statuses = alive.map((host) => host.core!.status(host.now));
    const leader = statuses.find((status) => status.role === 'leader');
    return (
      leader !== undefined &&
      leader.configuration.outgoing.length === 0 &&
      leader.configuration.voters.includes(leader.nodeId) &&
      !this.#checkers.members.isChanging(leader.nodeId) &&
      alive.every((host, i) => {
        const status = statuses[i]!;
        return (
          status.leaderId === leader.nodeId &&
          status.term === leader.term &&
          status.lastIndex === leader.lastIndex &&
          host.machine.appliedIndex === leader.lastIndex &&
          host.machine.hash === alive[0]!.machine.hash &&
          !status.recovering
        );
      })
    );
  }

  #requireTime(deadlineMs: number, message: string): void {
    if (this.#time.nowMs > deadlineMs) {
      throw new InvariantViolated('I16', `${message} in time`);
    }
  }

  /** I17: acknowledged means applied once; refused or overwritten means never applied. */
  #checkFates(): void {
    const times = new Map<string, number>();
    for (let at = this.#alive()[0]!.machine.commands; at !== undefined; at = at.rest) {
      times.set(at.id, (times.get(at.id) ?? 0) + 1);
    }
    for (const [id, fate] of this.#fates) {
      const count = times.get(id) ?? 0;
      if (count > 1 || (fate === 'committed' && count !== 1) || (fate === 'lost' && count !== 0)) {
        throw new InvariantViolated('I17', `command ${id} (${fate}) is applied ${count} times`);
      }
    }
  }
}

/** Flags are raised by callbacks, which the compiler cannot see. */
function isDone<K extends string>(proof: Readonly<Record<K, boolean>>, what: K): boolean {
  return proof[what];
}

export function runRaftSimulation(request: RunRequest): RunResult {
  const trace = new Trace(request.print);
  const simulation = new RaftSimulation(request, trace);
  let failure: RunResult['failure'];
  try {
    simulation.run();
  } catch (error) {
    failure = {
      invariant: error instanceof InvariantViolated ? error.invariant : 'EXCEPTION',
      message: error instanceof Error ? (error.stack ?? error.message) : String(error),
      table: simulation.table(),
      lastEvents: trace.last(),
    };
  }
  return {
    seed: request.seed,
    options: describeOptions(simulation.options),
    hash: trace.hash(),
    events: simulation.events,
    virtualMs: simulation.virtualMs,
    stats: simulation.stats,
    failure,
  };
}
