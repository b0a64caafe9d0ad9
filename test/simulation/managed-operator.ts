// The machines of a managed cluster, and an operator who only ever declares a list of them.
//
// Owns: what is at each address, lost disks and long outages, and what the server does for nodes
// that join or were removed. Does not own: whether the leader's steps are safe (managed-watch.ts).
//
// Invariant: only one machine has its disk damaged or wiped, so a majority always survives.

import { isDeepStrictEqual } from 'node:util';
import { declareMembers } from '../../src/engine/admin/index.ts';
import { CLUSTER_ACTOR } from '../../src/engine/commands/index.ts';
import type { ProbeResult } from '../../src/engine/members/index.ts';
import type { LocalReplica } from '../../src/engine/replica/index.ts';
import {
  CLUSTER_VERSION_MAX,
  type Configuration,
  isMember,
  type Member,
  memberIds,
  membersOf,
} from '../../src/raft/index.ts';
import type { Operator, OperatorWorld } from './cluster-operator.ts';
import type { ManagedOptions } from './managed-options.ts';
import { ManagedWatch } from './managed-watch.ts';
import { MembersWatch } from './members-watch.ts';
import type { Prng } from './prng.ts';
import { addressOf, type ReplicaHost } from './replica-host.ts';

/** A machine that is missing here is switched off and has no data. */
type Machine = { readonly nodeId: number } | { readonly birthId: string };

const ADDRESSES = [1, 2, 3, 4, 5, 6].map(addressOf);
/** Nothing ever answers there. */
const MISTYPED = 'mistyped:1';

export class ManagedOperator implements Operator {
  readonly stats: Record<string, number> = {};
  readonly #world: OperatorWorld;
  readonly #random: Prng;
  readonly #options: ManagedOptions;
  readonly #members: MembersWatch;
  readonly #watch: ManagedWatch;
  readonly #machines = new Map<string, Machine>();
  readonly #fragileAddress: string;
  #birthCount = 0;
  #taskCount = 0;
  #isQuiet = false;
  #lastList: readonly string[] = [];

  constructor(world: OperatorWorld, random: Prng, options: ManagedOptions, first: Configuration) {
    this.#world = world;
    this.#random = random;
    this.#options = options;
    this.#members = new MembersWatch(first);
    this.#watch = new ManagedWatch(options.timing, {
      nowMs: () => world.time.nowMs,
      fail: (error) => world.fail(error),
      began: (host) => this.#strike(host),
      changed: (name, leaving) => {
        this.#count(`managed.${name}`);
        for (const id of leaving)
          this.#members.asked({ kind: 'remove', id, acceptsNoTolerance: false });
      },
    });
    for (const { nodeId, address } of first.members) this.#machines.set(address!, { nodeId });
    this.#fragileAddress = random.pick(first.members).address!;
    this.#markFragile();
  }

  start(): void {
    const { declareMeanMs, wipeMeanMs, outageMeanMs } = this.#options;
    for (const address of ADDRESSES) this.#startEmpty(address);
    this.#repeat(declareMeanMs, () => this.#declareAny());
    this.#repeat(wipeMeanMs, () => this.#wipe());
    this.#repeat(outageMeanMs, () => this.#switchOff());
  }

  /** The faults are over. Whatever they have left behind, the leader must reach one last list. */
  finish(): void {
    this.#isQuiet = true;
    this.#launch(async () => {
      while (this.#taskCount > 1) await this.#pause(200);
      this.#lastList = this.#random.shuffle(ADDRESSES).slice(0, this.#random.pick([3, 3, 5]));
      while (!(await this.#declare(this.#lastList))) await this.#pause(200);
    });
  }

  missing(): string | undefined {
    if (this.#taskCount > 0) return `${this.#taskCount} tasks of the operator`;
    const { newest } = this.#members;
    const addresses = membersOf(newest).map(({ address }) => address);
    const { hosts } = this.#world;
    const isReached =
      isDeepStrictEqual(addresses.toSorted(), this.#lastList.toSorted()) &&
      isDeepStrictEqual(memberIds(newest), newest.voters) &&
      hosts.length === addresses.length &&
      hosts.every(({ replica }) =>
        isDeepStrictEqual(replica?.raft.members.view(), { current: newest, committed: newest }),
      );
    return isReached ? undefined : `${this.#lastList.join()} is not ${JSON.stringify(newest)}`;
  }

  probe(host: ReplicaHost, address: string): Promise<ProbeResult> {
    const machine = this.#machines.get(address);
    const isLost = !this.#isQuiet && this.#random.chance(0.05);
    const found: ProbeResult =
      machine !== undefined && 'birthId' in machine && !isLost
        ? { kind: 'empty', ...machine, clusterVersionMax: CLUSTER_VERSION_MAX }
        : { kind: 'other', reason: 'no empty node answers' };
    const delayMs = this.#random.exponential(isLost ? 500 : 10);
    return new Promise((resolve) => host.process.clock().after(delayMs, () => resolve(found)));
  }

  opened(host: ReplicaHost, replica: LocalReplica): void {
    const { raft } = replica;
    const look = (): void => {
      if (host.replica !== replica) return;
      try {
        const before = this.#members.newest;
        const { committed } = raft.members.view();
        if (this.#members.committed(host.nodeId, raft.status().commitIndex, committed))
          this.#changed(before);
      } catch (error) {
        this.#world.fail(error);
      }
    };
    look();
    raft.members.onView(look);
    raft.members.onRemoved(() =>
      this.#launch(async () => {
        look();
        this.#members.saysRemoved(host.nodeId);
        await this.#pause(this.#random.exponential(100));
        this.#leave(host.nodeId);
      }),
    );
    this.#watch.opened(host, replica);
  }

  // ---------------------------------------------------------------------------------- machines

  #changed(before: Configuration): void {
    const { newest } = this.#members;
    const { voters, outgoing, learners } = newest;
    this.#world.note(0, 'members', JSON.stringify({ voters, outgoing, learners }));
    for (const member of membersOf(newest).filter(({ nodeId }) => !isMember(before, nodeId))) {
      this.#launch(() => this.#admit(member));
    }
    for (const id of memberIds(before).filter((id) => !isMember(newest, id))) {
      // One that has missed its removal hears of it from the others.
      this.#launch(async () => {
        await this.#pause(this.#random.between(0, this.#isQuiet ? 500 : 10_000));
        this.#leave(id);
      });
    }
  }

  async #admit(member: Member): Promise<void> {
    const { nodeId, birthId, address } = member;
    await this.#pause(this.#random.exponential(200));
    if (!isMember(this.#members.newest, nodeId)) return;
    if (!isDeepStrictEqual(this.#machines.get(address!), { birthId })) return;
    // While it formats, its disk is not wiped.
    this.#machines.set(address!, { nodeId: 0 });
    await this.#world.join(member);
    this.#machines.set(address!, { nodeId });
    this.#markFragile();
  }

  #markFragile(): void {
    const machine = this.#machines.get(this.#fragileAddress);
    this.#world.faults.fragile = machine && 'nodeId' in machine ? [machine.nodeId] : [];
  }

  /** Its machine comes back without its data. */
  #leave(nodeId: number): void {
    this.#world.retire(nodeId);
    for (const [address, machine] of this.#machines) {
      if (!isDeepStrictEqual(machine, { nodeId })) continue;
      this.#machines.delete(address);
      this.#startEmpty(address);
    }
  }

  #startEmpty(address: string): void {
    if (this.#machines.has(address)) return;
    this.#launch(async () => {
      await this.#pause(this.#random.exponential(this.#random.pick([100, 100, 5_000])));
      this.#machines.set(address, { birthId: `empty${++this.#birthCount}` });
    });
  }

  #wipe(): void {
    const machine = this.#machines.get(this.#fragileAddress);
    if (machine === undefined || isDeepStrictEqual(machine, { nodeId: 0 })) return;
    this.#count('wipes');
    this.#world.note(0, 'wiped', JSON.stringify(machine));
    if ('nodeId' in machine) this.#leave(machine.nodeId);
    else this.#machines.set(this.#fragileAddress, { birthId: `empty${++this.#birthCount}` });
  }

  #switchOff(): void {
    const host = this.#random.pick(this.#world.hosts);
    if (!host.process.alive) return;
    this.#count('outages');
    host.kill(true);
    host.restartAfter(this.#random.between(4_000, 15_000));
  }

  // ------------------------------------------------------------------------------------- lists

  #strike(host: ReplicaHost): void {
    if (this.#isQuiet || !this.#random.chance(this.#options.strikeProbability)) return;
    if (this.#random.chance(0.5)) this.#world.faults.strike(host, this.#random);
    else this.#declareAny(host);
  }

  #declareAny(at?: ReplicaHost): void {
    const random = this.#random;
    const present = membersOf(this.#members.newest).map(({ address }) => address!);
    const near = [...new Set([...random.shuffle(present), ...random.shuffle(ADDRESSES)])];
    const list = (random.chance(0.7) ? near : random.shuffle(ADDRESSES)).slice(
      0,
      random.pick([3, 3, 4, 5, 5]),
    );
    if (random.chance(0.15)) list[0] = MISTYPED;
    const addresses = random.chance(0.05) ? [] : list;
    this.#launch(async () => {
      await this.#declare(addresses, at);
    });
  }

  async #declare(
    addresses: readonly string[],
    host = this.#random.pick(this.#world.hosts),
  ): Promise<boolean> {
    const { replica, process, nodeId } = host;
    if (replica === undefined || process.paused) return false;
    this.#world.note(nodeId, 'declare', addresses.join());
    const { clusterId } = replica.identity;
    // A list that was given up for lost must not overtake the last one.
    const { generation } = replica.management.declaration;
    const input = { clusterId, addresses, generation };
    const outcome = await Promise.race([
      replica.admin.propose(declareMembers, input, { actor: CLUSTER_ACTOR }),
      host.death(),
    ]);
    if (outcome?.kind === 'done') this.#count('declarations');
    return outcome?.kind === 'done';
  }

  #repeat(meanMs: number, act: () => void): void {
    this.#world.time.after(this.#random.exponential(meanMs), () => {
      if (this.#isQuiet) return;
      act();
      this.#repeat(meanMs, act);
    });
  }

  #launch(flow: () => Promise<void>): void {
    this.#taskCount += 1;
    flow().then(
      () => (this.#taskCount -= 1),
      (error: unknown) => this.#world.fail(error),
    );
  }

  #pause(delayMs: number): Promise<void> {
    return new Promise((resolve) => {
      this.#world.time.after(delayMs, resolve);
    });
  }

  #count(what: string): void {
    this.stats[what] = (this.stats[what] ?? 0) + 1;
  }
}
