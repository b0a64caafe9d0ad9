// The operators of a simulated cluster: they upgrade it, change its members, and replace nodes that lost their disks.
//
// Owns: when they ask, at which node, and whether they ask again; what the server does for nodes that join or were
// removed; and what must be achieved once the faults are over. Does not own: what they ask for (membership-requests.ts), and
// whether the answers are true (members-watch.ts).
//
// Invariants
//   O1. Only one member at a time may have its disk damaged or wiped, and only where three voters always stay.
//   O2. No node goes back to the old program once somebody has asked to finalize the upgrade.

import { isDeepStrictEqual } from 'node:util';
import type {
  MembershipOutcome,
  MembershipRequest,
  ProbeResult,
} from '../../src/engine/members/index.ts';
import type { LocalReplica } from '../../src/engine/replica/index.ts';
import {
  CLUSTER_VERSION_MAX,
  type Configuration,
  clusterVersionOf,
  isJoint,
  isMember,
  type Member,
  memberIds,
  membersOf,
} from '../../src/raft/index.ts';
import { MembersWatch } from './members-watch.ts';
import { MembershipRequests } from './membership-requests.ts';
import { OLD_CLUSTER_VERSION, type OperatorOptions } from './options.ts';
import type { Prng } from './prng.ts';
import type { ReplicaFaults } from './replica-faults.ts';
import type { ReplicaHost } from './replica-host.ts';
import { InvariantViolated } from './violation.ts';
import type { VirtualTime } from './virtual-time.ts';

export interface OperatorWorld {
  readonly time: VirtualTime;
  readonly faults: ReplicaFaults;
  /** The machines in use. */
  readonly hosts: readonly ReplicaHost[];
  /** Formats and starts another machine. */
  join(member: Member): Promise<void>;
  /** Switches a machine off for ever. */
  retire(nodeId: number): void;
  note(nodeId: number, event: string, detail: string): void;
  fail(error: unknown): void;
}

/** Whoever changes the members during a run. */
export interface Operator {
  readonly stats: Readonly<Record<string, number>>;
  start(): void;
  /** The faults are over. */
  finish(): void;
  /** What has still to happen. */
  missing(): string | undefined;
  opened(host: ReplicaHost, replica: LocalReplica): void;
  /** What a leader finds at a declared address. */
  probe?(host: ReplicaHost, address: string): Promise<ProbeResult>;
}

export class ClusterOperator implements Operator {
  readonly stats: Record<string, number> = {};
  readonly #world: OperatorWorld;
  readonly #random: Prng;
  readonly #options: OperatorOptions;
  readonly #watch: MembersWatch;
  readonly #requests: MembershipRequests;
  readonly #wiped = new Set<number>();
  /** What is under way, in words. */
  readonly #tasks: string[] = [];
  #lastAnswer = '';
  #mayGoBack = true;
  #isQuiet = false;

  constructor(world: OperatorWorld, random: Prng, options: OperatorOptions, first: Configuration) {
    this.#world = world;
    this.#random = random;
    this.#options = options;
    this.#watch = new MembersWatch(first);
    this.#requests = new MembershipRequests(random.split('wishes'), options.votersMin);
    this.#chooseFragile();
  }

  start(): void {
    const { operators, wipeMeanMs } = this.#options;
    this.#launch('the upgrade', () => this.#upgrade());
    for (let i = 0; i < operators; i++) this.#launch('a wish', () => this.#requestRepeatedly());
    if (wipeMeanMs !== undefined)
      this.#launch('a wiped node', () => this.#wipeAgainAndAgain(wipeMeanMs));
  }

  /** The faults are over. Whatever they have left behind, it must still be possible to replace a voter. */
  finish(): void {
    this.#isQuiet = true;
    this.#launch('the last replacement', async () => {
      while (this.#tasks.length > 1) await this.#pause(200);
      await this.#replace(this.#random.pick(this.#watch.newest.voters));
    });
  }

  /** Undefined: nothing is under way, and exactly the members run and know who they are. */
  missing(): string | undefined {
    if (this.#tasks.length > 0) return `${this.#tasks.join(', ')}; last heard: ${this.#lastAnswer}`;
    const { newest } = this.#watch;
    const isKnown = this.#world.hosts.every(({ replica }) =>
      isDeepStrictEqual(replica?.raft.members.view(), { current: newest, committed: newest }),
    );
    return isKnown && !isJoint(newest)
      ? undefined
      : `the nodes do not rest in ${JSON.stringify(newest)}`;
  }

  opened(host: ReplicaHost, { raft, store }: LocalReplica): void {
    const { nodeId } = host;
    const look = (): void => {
      if (host.replica?.raft !== raft) return;
      try {
        const { current, committed } = raft.members.view();
        this.#checkVersion(nodeId, current);
        const before = this.#watch.newest;
        if (this.#watch.committed(nodeId, raft.status().commitIndex, committed))
          this.#changed(before);
        this.#watch.applied(nodeId, store.appliedIndex, store.apply.configuration);
      } catch (error) {
        this.#world.fail(error);
      }
    };
    look();
    raft.members.onView(() => {
      look();
      if (this.#random.chance(this.#options.strikeProbability))
        this.#world.faults.strike(host, this.#random);
    });
    raft.members.onRemoved(() =>
      this.#launch('a removed node', async () => {
        look();
        this.#watch.saysRemoved(nodeId);
        await this.#pause(this.#random.exponential(100));
        this.#world.retire(nodeId);
      }),
    );
  }

  // ---------------------------------------------------------------------------------- machines

  #changed(before: Configuration): void {
    const { newest } = this.#watch;
    const { voters, outgoing, learners } = newest;
    this.#world.note(0, 'members', JSON.stringify({ voters, outgoing, learners }));
    for (const member of membersOf(newest).filter(({ nodeId }) => !isMember(before, nodeId))) {
      this.#launch('a new node', async () => {
        await this.#pause(this.#random.exponential(200));
        if (isMember(this.#watch.newest, member.nodeId)) await this.#world.join(member);
      });
    }
    for (const id of memberIds(before).filter((id) => !isMember(newest, id))) {
      // One that has missed its removal runs on for a while, and must do no harm.
      this.#launch('a removed node', async () => {
        await this.#pause(this.#random.between(0, this.#isQuiet ? 500 : 10_000));
        this.#world.retire(id);
      });
      if (this.#world.faults.fragile.includes(id)) this.#chooseFragile();
    }
  }

  /** O1. */
  #chooseFragile(): void {
    const { voters } = this.#watch.newest;
    this.#world.faults.fragile = this.#options.votersMin < 3 ? [] : [this.#random.pick(voters)];
  }

  async #wipeAgainAndAgain(meanMs: number): Promise<void> {
    while (await this.#goesOnAfter(meanMs)) {
      const { newest } = this.#watch;
      const lost = membersOf(newest).find(({ nodeId }) =>
        this.#world.faults.fragile.includes(nodeId),
      );
      if (lost === undefined) continue;
      this.#count('wipes');
      this.#world.note(lost.nodeId, 'wiped', '');
      this.#wiped.add(lost.nodeId);
      this.#world.retire(lost.nodeId);
      do await this.#pause(this.#random.exponential(1_000));
      while (!this.#isFinalized);
      await this.#replace(lost.nodeId, lost.address);
    }
  }

  get #isFinalized(): boolean {
    return clusterVersionOf(this.#watch.newest) === CLUSTER_VERSION_MAX;
  }

  /** Node by node, sometimes back again, and with attempts to finalize that come too early. */
  async #upgrade(): Promise<void> {
    const random = this.#random;
    const { hosts } = this.#world;
    while (!this.#isFinalized) {
      await this.#pause(random.exponential(700));
      const old = hosts.filter((host) => host.clusterVersionMax < CLUSTER_VERSION_MAX);
      if (this.#mayGoBack && random.chance(0.15)) {
        this.#install(random.pick(hosts), OLD_CLUSTER_VERSION);
      } else if (old.length > 0 && (old.length === hosts.length || random.chance(0.5))) {
        this.#install(random.pick(old), CLUSTER_VERSION_MAX);
      } else {
        this.#mayGoBack = false;
        const acceptsUnreachable = this.#wiped.size > 0 && old.length === 0;
        await this.#ask({
          kind: 'finalize',
          clusterVersion: CLUSTER_VERSION_MAX,
          acceptsUnreachable,
        });
      }
    }
  }

  #install(host: ReplicaHost, clusterVersionMax: number): void {
    this.#count(clusterVersionMax < host.clusterVersionMax ? 'downgrades' : 'installs');
    this.#world.note(host.nodeId, 'program', `version=${clusterVersionMax}`);
    host.kill(false);
    host.clusterVersionMax = clusterVersionMax;
    host.restartAfter(this.#random.exponential(200));
  }

  #checkVersion(nodeId: number, configuration: Configuration): void {
    const version = clusterVersionOf(configuration);
    const old = this.#world.hosts.find((host) => host.clusterVersionMax < version);
    if (old === undefined) return;
    throw new InvariantViolated(
      'VERSION',
      `n${nodeId} has cluster version ${version} in its log, which n${old.nodeId} does not know`,
    );
  }

  // ---------------------------------------------------------------------------------- requests

  async #requestRepeatedly(): Promise<void> {
    while (await this.#goesOnAfter(this.#options.requestMeanMs)) {
      const request = this.#requests.draw(this.#watch.newest, this.#world.faults.leader()?.nodeId);
      for (;;) {
        const outcome = await this.#ask(request);
        if (outcome.kind !== 'unfinished' || this.#wiped.has(outcome.id ?? 0)) break;
        // Without faults, every request must be fulfilled or refused.
        if (!this.#isQuiet && this.#random.chance(0.3)) break;
      }
    }
  }

  /** Insists, with another machine if a different request has taken the first one away. */
  async #replace(id: number, address?: string): Promise<void> {
    let request = this.#requests.replace(id, address);
    while (isMember(this.#watch.newest, id)) {
      const outcome = await this.#ask(request);
      if (outcome.kind === 'rejected' && outcome.code !== 'CHANGE_UNSAFE')
        request = this.#requests.replace(id);
    }
  }

  /** One request to any node. */
  async #ask(request: MembershipRequest): Promise<MembershipOutcome> {
    await this.#pause(this.#random.exponential(50));
    const host = this.#random.pick(this.#world.hosts);
    const { nodeId, replica } = host;
    const unanswered = { kind: 'unfinished', message: 'no answer' } as const;
    if (replica === undefined || host.process.paused) return unanswered;
    this.#world.note(nodeId, 'wish', JSON.stringify(request));
    const checkDone = this.#watch.asked(request);
    const outcome = await Promise.race([
      replica.members.change(request, this.#random.pick([300, 3_000, 10_000])),
      host.death().then(() => unanswered),
    ]);
    this.#lastAnswer = `${JSON.stringify(request)} ${JSON.stringify(outcome)}`;
    this.#world.note(nodeId, 'outcome', this.#lastAnswer);
    if (outcome.kind === 'done') checkDone(outcome.id);
    const name = 'replaces' in request ? 'replace' : request.kind;
    this.#count(`${outcome.kind === 'done' ? name : 'wishes'}.${outcome.kind}`);
    return outcome;
  }

  #launch(task: string, flow: () => Promise<void>): void {
    this.#tasks.push(task);
    flow().then(
      () => this.#tasks.splice(this.#tasks.indexOf(task), 1),
      (error: unknown) => this.#world.fail(error),
    );
  }

  /** Waits for so long on average, and says whether there are still faults. */
  async #goesOnAfter(meanMs: number): Promise<boolean> {
    const untilMs = this.#world.time.nowMs + this.#random.exponential(meanMs);
    while (!this.#isQuiet && this.#world.time.nowMs < untilMs) await this.#pause(100);
    return !this.#isQuiet;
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
