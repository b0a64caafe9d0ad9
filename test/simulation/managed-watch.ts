// The check MANAGED: each change that a leader begins by itself is justified by the list that it
// has applied at that moment, and by what the members have told it (members/plan.ts).

import { AUDIT_LOG, type Declaration } from '../../src/engine/admin/index.ts';
import type { PlanTiming } from '../../src/engine/members/index.ts';
import type { LocalReplica } from '../../src/engine/replica/index.ts';
import { type Member, type MembersChange, membersOf } from '../../src/raft/index.ts';
import type { ReplicaHost } from './replica-host.ts';
import { InvariantViolated } from './violation.ts';

export interface ManagedWorld {
  nowMs(): number;
  fail(error: unknown): void;
  /** A leader is about to take a step. */
  began(host: ReplicaHost): void;
  changed(name: string, leaving: readonly number[]): void;
}

interface Seen {
  readonly state: string;
  readonly sinceMs: number;
}

/** Clocks drift, and the leader reads its own a moment after this one. */
const EARLY = 0.9;

export class ManagedWatch {
  readonly #timing: PlanTiming;
  readonly #world: ManagedWorld;
  readonly #demotedAtMs = new Map<number, number>();

  constructor(timing: PlanTiming, world: ManagedWorld) {
    this.#timing = timing;
    this.#world = world;
  }

  opened(host: ReplicaHost, replica: LocalReplica): void {
    const { members, raft, admin, management } = replica;
    const seen = new Map<number, Seen>();
    let stepCount = 0;
    const pollStatus = members.pollStatus.bind(members);
    members.pollStatus = async (ids) => {
      const isForPlan = stepCount === 0;
      const described = await pollStatus(ids);
      for (const { id, state } of isForPlan ? described : []) {
        if (seen.get(id)?.state !== state) seen.set(id, { state, sinceMs: this.#world.nowMs() });
      }
      return described;
    };
    const step = members.step.bind(members);
    members.step = (...request) => {
      stepCount += 1;
      this.#world.began(host);
      return step(...request).finally(() => (stepCount -= 1));
    };
    const change = raft.members.change.bind(raft.members);
    raft.members.change = (request) => {
      if (raft.members.assess(request).accepted)
        this.#guard(() => this.#check(replica, request, seen));
      return change(request);
    };
    let earlier = management.declaration;
    admin.watch({ name: 'membership' }, () => {
      this.#guard(() => this.#checkReplacements(earlier, management.declaration));
      earlier = management.declaration;
    });
  }

  #guard(check: () => void): void {
    try {
      check();
    } catch (error) {
      this.#world.fail(error);
    }
  }

  #checkReplacements(before: Declaration, after: Declaration): void {
    if (before.generation !== after.generation) return;
    for (const { address, birthId, timeMs } of after.replacements) {
      const last = before.replacements.find((one) => one.address === address);
      if (last === undefined || last.birthId === birthId) continue;
      const apartMs = timeMs - last.timeMs;
      demand(
        apartMs >= EARLY * this.#timing.replaceIntervalMs,
        `${address} is replaced again after ${apartMs} ms`,
      );
    }
  }

  #check(replica: LocalReplica, change: MembersChange, seen: ReadonlyMap<number, Seen>): void {
    const { add, promote, demote, remove } = change;
    const { addresses, generation, replacements } = replica.management.declaration;
    const { current } = replica.raft.members.view();
    const members = membersOf(current);
    const memberOf = (id: number): Member => members.find(({ nodeId }) => nodeId === id)!;
    const isDeclared = (id: number): boolean => addresses.includes(memberOf(id).address!);
    const hasBeen = (id: number, state: string, forMs = 0): boolean =>
      seen.get(id)?.state === state && this.#world.nowMs() - seen.get(id)!.sinceMs >= EARLY * forMs;
    const must = (isTrue: boolean, flaw: string): void =>
      demand(isTrue, `${flaw}: ${JSON.stringify({ change, addresses, current, seen: [...seen] })}`);
    const isReplaced = (id: number): boolean =>
      hasBeen(id, 'unreachable', this.#timing.replaceAfterMs) &&
      replacements.some(
        ({ address, birthId }) =>
          address === memberOf(id).address && birthId !== memberOf(id).birthId,
      );

    must(addresses.length > 0, 'management is off');
    const subject = add[0]?.address ?? memberOf([...promote, ...demote, ...remove][0]!).address!;
    must(isAudited(replica, subject, generation), 'the step is not in the audit log');
    for (const { address } of add) {
      must(addresses.includes(address!), 'a node that is not declared is added');
      const there = members.filter((member) => member.address === address);
      must(
        there.every(({ nodeId }) => isReplaced(nodeId)),
        'a member is replaced too early',
      );
    }
    for (const id of promote) {
      must(isDeclared(id), 'a learner that is not declared gets a vote');
      must(hasBeen(id, 'well', this.#timing.promoteAfterMs), 'a learner is promoted too early');
    }
    for (const id of [...demote, ...remove]) {
      const isVoter = current.voters.includes(id);
      const isSwapped = promote.some((other) => memberOf(other).address === memberOf(id).address);
      if (isDeclared(id)) {
        must(isVoter ? isSwapped : isReplaced(id), 'a declared member leaves without a successor');
      } else if (remove.includes(id) && !hasBeen(id, 'unreachable')) {
        const drainedMs = this.#world.nowMs() - (this.#demotedAtMs.get(id) ?? 0);
        must(!isVoter && drainedMs >= EARLY * this.#timing.removeAfterMs, 'no time to drain');
      }
      if (isVoter && hasBeen(id, 'well') && !isSwapped) {
        const served = current.voters.map((voter) => memberOf(voter).address);
        must(
          addresses.every((address) => served.includes(address)),
          'a healthy voter leaves while a declared address has none',
        );
      }
    }
    const leaving = [...demote, ...remove];
    const after = [...current.voters.filter((id) => !leaving.includes(id)), ...promote];
    must(after.length >= Math.min(current.voters.length, addresses.length), 'too few voters');
    const toleranceOf = (voters: readonly number[]): number =>
      voters.filter((id) => hasBeen(id, 'well')).length - Math.floor(voters.length / 2) - 1;
    const ofList = Math.ceil(addresses.length / 2) - 1;
    must(
      toleranceOf(after) >= Math.min(toleranceOf(current.voters), ofList),
      'the tolerance drops',
    );

    // A demotion that fails is tried again, and only the first attempt is sure to precede it.
    for (const id of promote) this.#demotedAtMs.delete(id);
    for (const id of demote)
      if (!this.#demotedAtMs.has(id)) this.#demotedAtMs.set(id, this.#world.nowMs());
    const names = Object.entries({ add, promote, demote, remove }).filter(([, ids]) => ids.length);
    this.#world.changed(names.map(([name]) => name).join('+'), remove);
  }
}

function isAudited({ admin }: LocalReplica, address: string, generation: number): boolean {
  const { first, last } = AUDIT_LOG.bounds(admin.state);
  for (let seq = last; seq >= first; seq -= 1) {
    const record = AUDIT_LOG.get(admin.state, seq);
    const after = record?.after as { generation?: number } | null;
    if (record?.subject === address && after?.generation === generation) return true;
  }
  return false;
}

function demand(isTrue: boolean, message: string): void {
  if (!isTrue) throw new InvariantViolated('MANAGED', message);
}
