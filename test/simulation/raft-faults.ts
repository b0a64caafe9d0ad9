// The faults of a run of consensus cores (raft-sim.ts): kills, damage, pauses, partitions and
// clock jumps.

import { type Partition, randomPartition } from './partitions.ts';
import type { Prng } from './prng.ts';
import type { RaftHost } from './raft-host.ts';
import type { RaftOptions } from './raft-options.ts';
import type { SimNetwork } from './sim-network.ts';
import type { Trace } from './trace.ts';
import type { VirtualTime } from './virtual-time.ts';

interface FaultWorld {
  readonly options: RaftOptions;
  readonly time: VirtualTime;
  readonly trace: Trace;
  readonly network: SimNetwork;
  readonly hosts: readonly RaftHost[];
  readonly stats: Record<'kills' | 'partitions' | 'damaged' | 'pauses', number>;
  leader(): RaftHost | undefined;
}

export class RaftFaults {
  /** Once it is false, no new fault begins, and what `every` repeats ends. */
  isActive = true;
  /** Until then nothing is proposed. */
  quietUntilMs = 0;
  readonly #world: FaultWorld;

  constructor(world: FaultWorld) {
    this.#world = world;
  }

  /** How many nodes may fail in every configuration of this run. */
  get tolerance(): number {
    const { nodes, members } = this.#world.options;
    return Math.floor((Math.min(nodes, members?.votersMin ?? nodes) - 1) / 2);
  }

  every(meanMs: number | undefined, random: Prng, run: () => void): void {
    if (meanMs === undefined) {
      return;
    }
    const next = (): void => {
      this.#world.time.after(random.exponential(meanMs), () => {
        if (this.isActive) {
          run();
          next();
        }
      });
    };
    next();
  }

  inject(random: Prng): void {
    const { config, faults } = this.#world.options;
    const victim = (): RaftHost =>
      random.chance(0.5)
        ? (this.#world.leader() ?? random.pick(this.#world.hosts))
        : random.pick(this.#world.hosts);
    this.every(faults.killMeanMs, random, () => this.#kill(victim(), false, random));
    this.every(faults.powerCutMeanMs, random, () => this.#kill(victim(), true, random));
    this.every(faults.allKilledMeanMs, random, () => {
      for (const host of this.#world.hosts) {
        this.#kill(host, random.chance(0.7), random);
      }
    });
    this.every(faults.pauseMeanMs, random, () =>
      this.#pause(victim(), () => random.between(10, faults.pauseMaxMs)),
    );
    this.every(faults.partitionMeanMs, random, () => this.#partition(random));
    this.every(faults.wallJumpMeanMs, random, () => {
      random.pick(this.#world.hosts).process.wallOffsetMs = Math.round(
        random.between(-faults.wallJumpMaxMs, faults.wallJumpMaxMs),
      );
    });
    const transfers = random.split('transfers');
    this.every(faults.transferMeanMs, random, () => {
      const to = random.chance(0.3) ? undefined : random.pick(this.#world.hosts).nodeId;
      const leader = this.#world.leader();
      leader?.step({ kind: 'transferLeadership', to });
      const target = leader?.core?.status(leader.now).transferTo;
      // TimeoutNow lies unread until the transfer has just expired.
      if (target !== undefined && transfers.chance(0.3)) {
        const timeouts = transfers.between(1, 1.4);
        this.#pause(this.#world.hosts[target - 1]!, () => timeouts * config.electionTimeoutMs);
      }
    });
    const rivals = random.split('rivals');
    if (rivals.chance(0.2)) this.every(8_000, rivals, () => this.#makeRival(rivals));
    this.every(200, random, () => {
      for (const host of this.#world.hosts) {
        if (random.chance(0.5)) {
          host.flush();
        }
        const entries = host.disk.lastIndex - host.disk.base.index;
        if (entries > this.#world.options.compactEveryEntries && !host.process.paused) {
          host.compact(this.#world.options.trailingEntries);
        }
      }
    });
  }

  #kill(host: RaftHost, powerCut: boolean, random: Prng): void {
    if (!host.process.alive) {
      return;
    }
    this.#world.stats.kills++;
    host.kill(powerCut);
    const life = host.process.life;
    this.#world.time.after(random.between(0, this.#world.options.faults.downMaxMs), () => {
      if (!host.process.alive && host.process.life === life) {
        this.#maybeDamage(host, random);
        host.start();
      }
    });
  }

  /** Damage is confined to fewer nodes than could hold every copy of a committed entry. */
  #maybeDamage(host: RaftHost, random: Prng): void {
    const damaged = this.#world.hosts.filter((other) => other.disk.recovering).length;
    const bound = this.tolerance;
    const first = Math.max(host.disk.base.index, host.disk.flushed.appliedIndex) + 1;
    const { disk } = host;
    if (
      !random.chance(this.#world.options.faults.damageProbability) ||
      (!disk.recovering && damaged >= bound) ||
      disk.lastIndex < first
    ) {
      return;
    }
    this.#world.stats.damaged++;
    const index = Math.max(first, disk.lastIndex - random.int(8));
    this.#world.trace.add(this.#world.time.nowMs, host.nodeId, 'damage', `from=${index}`);
    disk.damage(index);
  }

  #pause(host: RaftHost, durationMs: () => number): void {
    if (!host.process.alive || host.process.paused) {
      return;
    }
    this.#world.stats.pauses++;
    const life = host.process.life;
    this.#world.trace.add(this.#world.time.nowMs, host.nodeId, 'pause', '');
    host.process.pause();
    this.#world.time.after(durationMs(), () => {
      if (host.process.life === life) {
        this.#world.trace.add(this.#world.time.nowMs, host.nodeId, 'resume', '');
        host.process.resume();
      }
    });
  }

  /**
   * A follower loses its link to the leader while nobody proposes anything. So its log stays complete, and only stickiness keeps it
   * from being elected during the leader's lease. Sometimes it also reads a TimeoutNow after that transfer has expired.
   */
  #makeRival(random: Prng): void {
    const leader = this.#world.leader();
    const rival = random.pick(this.#world.hosts);
    if (leader === undefined || rival === leader) return;
    const { electionTimeoutMs } = this.#world.options.config;
    const after = (timeouts: number, run: () => void): void => {
      this.#world.time.after(timeouts * electionTimeoutMs, () => {
        if (this.isActive) run();
      });
    };
    const links = [
      [leader.nodeId, rival.nodeId],
      [rival.nodeId, leader.nodeId],
    ] as const;
    this.#world.trace.add(this.#world.time.nowMs, rival.nodeId, 'rival', `of n${leader.nodeId}`);
    this.quietUntilMs = this.#world.time.nowMs + 2 * electionTimeoutMs;
    after(0.2, () => {
      if (random.chance(0.5) || this.#world.leader() !== leader) return;
      leader.step({ kind: 'transferLeadership', to: rival.nodeId });
      this.#pause(rival, () => 1.3 * electionTimeoutMs);
    });
    after(0.3, () => this.#cut({ kind: 'link', cuts: links }, 1.7 * electionTimeoutMs));
  }

  #partition(random: Prng): void {
    const ids = this.#world.hosts.map((host) => host.nodeId);
    const partition = randomPartition(random, ids, this.#world.leader()?.nodeId);
    this.#cut(partition, random.between(50, this.#world.options.faults.partitionMaxMs));
  }

  #cut({ kind, cuts }: Partition, durationMs: number): void {
    this.#world.stats.partitions++;
    this.#world.trace.add(
      this.#world.time.nowMs,
      0,
      'partition',
      `${kind} ${cuts.map((c) => c.join('>')).join(' ')}`,
    );
    for (const [from, to] of cuts) {
      this.#world.network.cut(from, to);
    }
    this.#world.time.after(durationMs, () => {
      for (const [from, to] of cuts) {
        this.#world.network.heal(from, to);
      }
      this.#world.trace.add(this.#world.time.nowMs, 0, 'mend', kind);
    });
  }

  /** A change is over in milliseconds, so faults at random times would seldom meet one. */
  maybeStrike(host: RaftHost, random: Prng): void {
    const { cutOffProbability, strikeProbability } = this.#world.options.members!;
    const mayCutOff = cutOffProbability > 0 && this.isActive && host === this.#world.leader();
    if (mayCutOff && random.chance(cutOffProbability)) {
      const cuts = this.#world.hosts.map((other) => [host.nodeId, other.nodeId] as const);
      this.#cut({ kind: 'cutOff', cuts }, 2 * this.#world.options.config.electionTimeoutMs);
    }
    if (!random.chance(strikeProbability)) {
      return;
    }
    this.#world.time.after(
      random.pick([0, 1, 3]) * this.#world.options.network.latencyMeanMs,
      () => {
        if (!this.isActive) {
          return;
        }
        const leader = this.#world.leader() ?? host;
        random.pick([
          () => this.#kill(random.pick([host, leader]), random.chance(0.5), random),
          () => this.#partition(random),
          () => this.#partition(random),
          () => leader.process.paused || leader.step({ kind: 'transferLeadership', to: undefined }),
        ])();
      },
    );
  }
}
