// Whole replicas in a simulated world, from a seed: real consensus, log, store, state machine,
// scheduler and forwarding on simulated disks, network, clocks and banks.
//
// Owns: the life of one run, as raft-sim.ts does for the cores: faults for a while, then none, and
// then everything accepted must end (P4) and add up.
//
// Source: docs/internals/testing.md §The simulator.

import type { AppliedEntry } from '../../src/engine/commands/index.ts';
import { initialConfiguration } from '../../src/engine/log/identity.ts';
import { CLUSTER_VERSION_MAX, type Member } from '../../src/raft/index.ts';
import { OPENING_BALANCE } from './bank.ts';
import { DAY_MS } from './client.ts';
import { ClusterOperator, type Operator, type OperatorWorld } from './cluster-operator.ts';
import { describeMessage } from './describe-message.ts';
import { compareStates } from './equal-states.ts';
import type { LevelDefinition } from './feature.ts';
import { FEATURES } from './features.ts';
import { OWN_SCENARIOS } from './level-scenarios.ts';
import { ManagedOperator } from './managed-operator.ts';
import { describeOptions, type RepairOptions, type ReplicaOptions } from './options.ts';
import { Oracle } from './oracle.ts';
import { Prng } from './prng.ts';
import { Promises } from './promises.ts';
import { ReferenceState } from './reference-state.ts';
import { Repairer } from './repairer.ts';
import { foundersOf, identityOf } from './replica-bootstrap.ts';
import { ReplicaFaults } from './replica-faults.ts';
import { ReplicaHost } from './replica-host.ts';
import type { Level, RunRequest, RunResult } from './run-result.ts';
import type { Scenario } from './scenario.ts';
import { Backups } from './scenarios/backups.ts';
import { DeadService } from './scenarios/dead-service.ts';
import { HistoryDamage } from './scenarios/history-damage.ts';
import { HistoryWatch } from './scenarios/history-watch.ts';
import { Pauses } from './scenarios/pauses.ts';
import { Restores } from './scenarios/restores.ts';
import { RivalRuns } from './scenarios/rival-runs.ts';
import { StaleReads } from './scenarios/stale-reads.ts';
import { UnreadableDisks } from './scenarios/unreadable-disks.ts';
import { WrongClocks } from './scenarios/wrong-clocks.ts';
import { SimProcess } from './sim-clock.ts';
import { SimNetwork } from './sim-network.ts';
import { Participants } from './sim-participants.ts';
import { Trace } from './trace.ts';
import { InvariantViolated } from './violation.ts';
import { VirtualTime } from './virtual-time.ts';
import { Workload } from './workload.ts';

const LIVENESS_MS = 240_000;
/**
 * How long wrong clocks can delay a message with a date. If they hid an outage, cluster time catches
 * up after 15 minutes (cluster-time.ts). The scheduler rechecks a date within 10 (driver.ts).
 */
const WRONG_CLOCKS_DELAY_MS = 15 * 60_000;
type ReplicaLevel = Required<Pick<LevelDefinition, 'name' | 'drawOptions'>>;

class ReplicaSimulation {
  readonly options: ReplicaOptions;
  readonly time = new VirtualTime();
  readonly #random: Prng;
  readonly #trace: Trace;
  readonly #network: SimNetwork;
  readonly #oracle: Oracle;
  readonly #reference = new ReferenceState();
  readonly #participants: Participants;
  readonly #workload: Workload;
  /** The machines in use. Faults, clients and operators see every change of this list. */
  readonly #hosts: ReplicaHost[] = [];
  readonly #promises = new Promises();
  readonly #faults: ReplicaFaults;
  readonly #operator: Operator | undefined;
  readonly #repairer: Repairer | undefined;
  readonly #scenarios: readonly Scenario[];
  #failure: Error | undefined;

  constructor(request: RunRequest, { name: level, drawOptions }: ReplicaLevel, trace: Trace) {
    this.#random = new Prng(level === 'replica' ? request.seed : level + request.seed);
    this.options = drawOptions(this.#random.split('options'), request.nodes);
    this.#trace = trace;
    const { options, time } = this;
    this.#network = new SimNetwork(time, this.#random.split('network'), options.network);
    this.#participants = this.#makeParticipants();
    this.#oracle = new Oracle(
      (gid) => this.#participants.heldFor(gid),
      () => this.time.nowMs,
    );
    for (const founder of foundersOf(options)) {
      const host = this.#makeHost(founder);
      host.clusterVersionMax = options.operator?.firstVersion ?? CLUSTER_VERSION_MAX;
      this.#hosts.push(host);
    }
    this.#faults = new ReplicaFaults({
      time,
      network: this.#network,
      hosts: this.#hosts,
      options,
      random: this.#random,
      note: (nodeId, event, detail) => this.#note(nodeId, event, detail),
      fail: (error) => this.fail(error),
    });
    this.#workload = new Workload(
      {
        time,
        oracle: this.#oracle,
        participants: this.#participants,
        trace,
        nodes: this.#hosts,
        fail: (error) => this.fail(error),
      },
      this.#random.split('workload'),
      options.workload,
    );
    this.#operator = this.#makeOperator();
    this.#repairer = options.repair && this.#makeRepairer(options.repair);
    this.#scenarios = this.#makeScenarios(options.history?.like ?? level);
  }

  get stats(): Record<string, number> {
    return {
      ...this.#workload.stats,
      ...this.#oracle.stats,
      ...this.#faults.counts,
      ...this.#operator?.stats,
      ...this.#repairer?.stats,
      ...this.#reference.stats,
      ...Object.fromEntries(this.#scenarios.flatMap(({ stats }) => Object.entries(stats))),
    };
  }

  async run(): Promise<void> {
    for (const host of this.#hosts) {
      await host.format();
    }
    const { yesterdayMs = 0, history } = this.options;
    for (const host of this.#hosts) {
      host.isBeforeHistory = yesterdayMs > 0 && history?.beginsInTheMorning === true;
      host.start();
    }
    if (yesterdayMs > 0) await this.#liveYesterday(yesterdayMs);
    this.#faults.start();
    this.#operator?.start();
    for (const scenario of this.#scenarios) scenario.start();
    this.#workload.start();
    await this.#runFor(this.options.durationMs);
    this.#heal();
    await this.#awaitLiveness();
    this.#finish();
    await compareStates({
      time: this.time,
      hosts: this.#hosts,
      reference: this.#reference,
      runFor: (durationMs) => this.#runFor(durationMs),
      fail: (error) => this.fail(error),
    });
  }

  table(): string[] {
    return this.#hosts.map((host) => host.describe());
  }

  /**
   * Some work, and then a night in which the cluster is off. No client and no call outlives the evening, because a gid
   * that comes again after its retention is rightly taken for a new one.
   */
  async #liveYesterday(workMs: number): Promise<void> {
    this.#participants.faulty = false;
    this.#network.faulty = false;
    this.#workload.start();
    await this.#runFor(workMs);
    this.#workload.stop();
    await this.#awaitLiveness();
    for (const host of this.#hosts) host.kill(true);
    const morningMs = DAY_MS - this.#random.split('night').between(0, this.options.durationMs / 2);
    await this.#runFor(morningMs - this.time.nowMs);
    this.#participants.faulty = true;
    this.#network.faulty = true;
    for (const host of this.#hosts) {
      host.isBeforeHistory = false;
      host.start();
    }
  }

  #makeOperator(): Operator | undefined {
    const { operator, managed } = this.options;
    if (operator === undefined && managed === undefined) return undefined;
    const world: OperatorWorld = {
      time: this.time,
      faults: this.#faults,
      hosts: this.#hosts,
      join: async (member) => {
        const host = this.#makeHost(member);
        await host.format();
        this.#hosts.push(host);
        host.start();
      },
      retire: (nodeId) => {
        const at = this.#hosts.findIndex((host) => host.nodeId === nodeId);
        if (at >= 0) this.#hosts.splice(at, 1)[0]?.retire();
      },
      note: (nodeId, event, detail) => this.#note(nodeId, event, detail),
      fail: (error) => this.fail(error),
    };
    const random = this.#random.split('operator');
    const first = initialConfiguration(identityOf(foundersOf(this.options)[0]!, this.options));
    if (managed !== undefined) return new ManagedOperator(world, random, managed, first);
    return operator && new ClusterOperator(world, random, operator, first);
  }

  #makeRepairer(options: RepairOptions): Repairer {
    return new Repairer(
      {
        time: this.time,
        hosts: this.#hosts,
        participants: this.#participants,
        note: (nodeId, event, detail) => this.#note(nodeId, event, detail),
        fail: (error) => this.fail(error),
      },
      this.#random.split('repairer'),
      options,
    );
  }

  #makeScenarios(level: Level): readonly Scenario[] {
    const { integrity, alerts, scheduler, history } = this.options;
    const world = {
      time: this.time,
      hosts: this.#hosts,
      faults: this.#faults,
      participants: this.#participants,
      client: this.#workload.client,
      oracle: this.#oracle,
      reference: this.#reference,
      promises: this.#promises,
      mayForceStop: this.options.workload.forceStopProbability > 0,
      note: (nodeId: number, event: string, detail: string) => this.#note(nodeId, event, detail),
      fail: (error: unknown) => this.fail(error),
    };
    const random = (name: string): Prng => this.#random.split(name);
    const Own = OWN_SCENARIOS[level];
    return [
      integrity && new Backups(world, random('backups')),
      integrity?.staleReads && new StaleReads(world, random('stale reads')),
      integrity?.restores && new Restores(world, random('restores')),
      integrity?.wrongClocks && new WrongClocks(world, random('wrong clocks')),
      history && new HistoryWatch(world, random('history'), history),
      history && new HistoryDamage(world, random('history damage'), history),
      history?.unreadableMeanMs &&
        new UnreadableDisks(world, random('unreadable disks'), history.unreadableMeanMs),
      alerts && new RivalRuns(world, random('rival runs')),
      alerts && new Pauses(world, random('paused targets')),
      alerts && new DeadService(world, random('dead service'), scheduler?.unfinishedMax ?? 0),
      Own && new Own(world, random(level)),
      ...FEATURES.map((one) => one.scenario({ level, world, random, repairer: this.#repairer })),
    ].filter((scenario) => typeof scenario === 'object');
  }

  #host(nodeId: number): ReplicaHost | undefined {
    return this.#hosts.find((host) => host.nodeId === nodeId);
  }

  #makeParticipants(): Participants {
    const { options, time } = this;
    return new Participants(time, this.#random.split('banks'), options.participants, {
      written: (nodeId, call) => {
        this.#note(nodeId, 'call', `${call.op} ${call.gid}/${call.branchId}`);
        const host = this.#host(nodeId);
        const replica = host?.replica;
        const term = replica?.raft.leadership().term ?? 0;
        const logTimeMs = replica?.raft.logTimeNowMs() ?? 0;
        const appliedIndex = replica?.store.appliedIndex ?? 0;
        this.#guard(() => this.#oracle.written(call, { nodeId, term, logTimeMs, appliedIndex }));
        this.#guard(() => this.#promises.called(nodeId, term));
        this.#repairer?.called(call);
        for (const scenario of this.#scenarios)
          this.#guard(() => host && scenario.called?.(host, call));
      },
      ended: (nodeId, call) => this.#oracle.ended(nodeId, call),
      effect: (entry) => {
        this.#note(0, 'effect', `${entry.op} ${entry.gid}/${entry.branchId} ${entry.amount}`);
        this.#guard(() => this.#oracle.effect(entry));
        for (const scenario of this.#scenarios) scenario.effect?.(entry);
      },
      fail: (error) => this.fail(error),
    });
  }

  #makeHost(member: Member): ReplicaHost {
    const { nodeId } = member;
    const process = new SimProcess(
      nodeId,
      this.time,
      this.#random.split(`process${nodeId}`),
      this.options.clockSkewMax,
    );
    const host = new ReplicaHost(
      {
        time: this.time,
        network: this.#network,
        transport: {
          network: this.#network,
          damageProbability: this.options.chunkDamageProbability,
          peer: (id) => this.#host(id)?.transport,
          sent: (message) => {
            this.#promises.sent(message);
            this.#faults.sent(message);
          },
          received: (message) => this.#note(message.to, 'receive', describeMessage(message)),
        },
        trace: this.#trace,
        participants: this.#participants,
        options: this.options,
        applied: (at, entry) => this.#guard(() => this.#applied(at, entry)),
        executed: (entry, applied) => this.#reference.executed(entry, applied),
        opened: (at) => this.#opened(at),
        probe: (at, address) => this.#operator?.probe?.(at, address),
        featuresOf: (at) => this.#scenarios.flatMap((one) => one.featureAt?.(at) ?? []),
        alertSenderOf: (at) =>
          this.#scenarios.find((one) => one instanceof DeadService)?.senderAt(at),
        mayDiffer: () =>
          this.options.integrity?.staleReads === true && this.#hosts.some((one) => one.isHarmed),
        fail: (error) => this.fail(error),
      },
      process,
      this.#random.split(`host${nodeId}`),
      identityOf(member, this.options),
    );
    this.#network.attach(process, {
      unreachable: (peer) => host.transport?.receiver?.unreachable(peer),
      refused: (peer) => host.transport?.receiver?.refused(peer),
    });
    return host;
  }

  #applied(host: ReplicaHost, seen: AppliedEntry): void {
    const isFirst = seen.index > this.#reference.lastIndex;
    const entry = this.#reference.applied(seen, this.#oracle.lostGids);
    for (const change of entry.changes) {
      const status = change.after?.state.status ?? 'gone';
      if (change.before !== status) {
        this.#note(host.nodeId, 'applied', `${entry.index} ${change.gid} ${status}`);
      }
    }
    this.#oracle.applied(host.nodeId, entry);
    if (!isFirst) return;
    this.#repairer?.applied(entry);
    for (const scenario of this.#scenarios) scenario.applied?.(entry);
  }

  #opened(host: ReplicaHost): void {
    if (host.replica === undefined) return;
    const { raft } = host.replica;
    this.#operator?.opened(host, host.replica);
    this.#guard(() => this.#promises.opened(host.nodeId, raft.status()));
    raft.onRole(({ role, term, leaderId }) => {
      this.#note(host.nodeId, 'role', `${role} term=${term} leader=${leaderId ?? '-'}`);
      this.#guard(() => this.#promises.role(host.nodeId, role, term));
    });
  }

  // ---------------------------------------------------------------------------------- liveness

  #heal(): void {
    this.#participants.faulty = false;
    this.#workload.stop();
    this.#faults.heal();
    this.#operator?.finish();
  }

  /** P4: everything accepted ends, every client is answered, every replica is the same. */
  async #awaitLiveness(): Promise<void> {
    const livenessMs =
      LIVENESS_MS + (this.options.integrity?.wrongClocks ? WRONG_CLOCKS_DELAY_MS : 0);
    const deadlineMs = this.time.nowMs + livenessMs;
    for (;;) {
      await this.#runFor(500);
      const missing = this.#missing();
      if (missing === undefined) {
        return;
      }
      if (this.time.nowMs > deadlineMs) {
        throw new InvariantViolated(
          'P4',
          `after ${livenessMs / 1000} s without faults: ${missing}`,
        );
      }
    }
  }

  #missing(): string | undefined {
    const unrepaired =
      this.#scenarios.map((one) => one.missing?.()).find(Boolean) ?? this.#repairer?.missing();
    if (unrepaired !== undefined) return unrepaired;
    const unfinished = this.#oracle.unfinished();
    if (unfinished.length > 0) {
      return `unfinished: ${unfinished.slice(0, 5).join(', ')} (${unfinished.length})`;
    }
    if (this.#workload.working > 0) {
      return `${this.#workload.working} clients at work`;
    }
    const raft = this.#faults.leader()?.replica?.raft;
    const overdue = this.#oracle.overdue(raft ? raft.logTimeNowMs() - raft.aheadOfWallMs() : 0);
    // A jump of the clocks rightly postpones deletions. No outage counts while they are far behind cluster time.
    const isPostponed =
      this.options.integrity?.wrongClocks === true || (raft?.aheadOfWallMs() ?? 0) > 60_000;
    if (overdue.length > 0 && !isPostponed)
      return `kept beyond their retention: ${overdue.join(', ')}`;
    const undone =
      this.#operator?.missing() ?? this.#scenarios.map((one) => one.missingAtEnd?.()).find(Boolean);
    if (undone !== undefined) return undone;
    const replicas = this.#hosts.map((host) => host.replica);
    const first = replicas[0];
    const isEqual = replicas.every(
      (replica) =>
        replica !== undefined &&
        first !== undefined &&
        replica.store.appliedIndex === first.store.appliedIndex &&
        !replica.raft.leadership().recovering,
    );
    return isEqual ? undefined : `replicas differ: ${this.table().join(' | ')}`;
  }

  #finish(): void {
    this.#oracle.finish();
    const digests = this.#hosts.map((host) => host.replica?.store.apply.digest());
    if (new Set(digests).size !== 1) {
      throw new InvariantViolated('P3', `state digests differ: ${digests.join(' ')}`);
    }
    const { total } = this.#participants.bank;
    const expected = this.options.participants.accounts * OPENING_BALANCE;
    if (this.options.workload.forceStopProbability === 0 && total !== expected) {
      throw new InvariantViolated('MONEY', `the banks hold ${total}, not ${expected}`);
    }
  }

  async #runFor(durationMs: number): Promise<void> {
    await this.time.runUntilAsync(this.time.nowMs + durationMs, () => this.#failure !== undefined);
    if (this.#failure !== undefined) {
      throw this.#failure;
    }
  }

  #guard(check: () => void): void {
    try {
      check();
    } catch (error) {
      this.fail(error);
    }
  }

  /** The first failure ends the run. */
  fail(error: unknown): void {
    this.#failure ??= error instanceof Error ? error : new Error(String(error));
  }

  #note(nodeId: number, event: string, detail: string): void {
    this.#trace.add(this.time.nowMs, nodeId, event, detail);
  }
}

export async function runReplicaSimulation(
  request: RunRequest,
  level: ReplicaLevel,
): Promise<RunResult> {
  const trace = new Trace(request.print);
  const simulation = new ReplicaSimulation(request, level, trace);
  let failure: RunResult['failure'];
  // A promise that nobody awaits would end the process: here it ends the run.
  const lost = (reason: unknown): void => {
    simulation.fail(reason);
  };
  process.on('unhandledRejection', lost);
  try {
    await simulation.run();
  } catch (error) {
    failure = {
      invariant: error instanceof InvariantViolated ? error.invariant : 'EXCEPTION',
      message: error instanceof Error ? (error.stack ?? error.message) : String(error),
      table: simulation.table(),
      lastEvents: trace.last(),
    };
  } finally {
    process.off('unhandledRejection', lost);
  }
  return {
    seed: request.seed,
    options: describeOptions(simulation.options),
    hash: trace.hash(),
    events: simulation.time.executed,
    virtualMs: simulation.time.nowMs,
    stats: simulation.stats,
    failure,
  };
}
