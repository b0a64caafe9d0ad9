// What the operator of a simulated cluster asks for next.
//
// Invariant: at least `votersMin` voters stay, whichever requests succeed and however late.

import type { MembershipRequest } from '../../src/engine/members/index.ts';
import { type Configuration, isMember, type Member, membersOf } from '../../src/raft/index.ts';
import type { Prng } from './prng.ts';

/** More would only make the runs slower. */
const MEMBERS_MAX = 6;
const KINDS = [
  'add',
  'add',
  'replace',
  'replace',
  'remove',
  'remove',
  'demote',
  'promote',
  'move',
  'lead',
  'resign',
] as const;

export class MembershipRequests {
  readonly #random: Prng;
  readonly #votersMin: number;
  /** A request that takes their vote may still be on its way. */
  readonly #leaving = new Set<number>();
  /** By the birth id of a new node: whom it is to replace. */
  readonly #predecessors = new Map<string, number>();
  #nameCount = 0;

  constructor(random: Prng, votersMin: number) {
    this.#random = random;
    this.#votersMin = votersMin;
  }

  /** It may well be one that is refused, or fulfilled already. */
  draw(configuration: Configuration, leaderId: number | undefined): MembershipRequest {
    const random = this.#random;
    const members = membersOf(configuration);
    const leader = members.find(({ nodeId }) => nodeId === leaderId);
    const subject = leader !== undefined && random.chance(0.3) ? leader : random.pick(members);
    const id = subject.nodeId;
    const kind = random.pick(KINDS);
    switch (kind) {
      case 'add':
      case 'replace':
        if (members.length >= MEMBERS_MAX) break;
        if (kind === 'add') return this.#add(random.chance(0.3));
        if (!configuration.learners.includes(id)) return this.replace(id);
        if (!this.#mayLeave(configuration, subject)) break;
        this.#leaving.add(id);
        return { ...this.#add(true), replaces: id };
      case 'remove':
      case 'demote':
        if (!this.#mayLeave(configuration, subject)) break;
        this.#leaving.add(id);
        return { kind, id, acceptsNoTolerance: random.chance(0.7) };
      case 'promote':
        return { kind, id: configuration.learners[0] ?? id };
      case 'move':
        return { kind, id, address: `moved${++this.#nameCount}:1` };
      case 'lead':
      case 'resign':
        return { kind, id };
    }
    return this.draw(configuration, leaderId);
  }

  /** By a voter. */
  replace(id: number, address?: string): MembershipRequest {
    const request = this.#add(false);
    this.#predecessors.set(request.birthId, id);
    return { ...request, address: address ?? request.address, replaces: id };
  }

  #add(asLearner: boolean): Extract<MembershipRequest, { kind: 'add' }> {
    const birthId = `new${++this.#nameCount}`;
    return { kind: 'add', birthId, address: `${birthId}:1`, asLearner };
  }

  #mayLeave(configuration: Configuration, { nodeId, birthId }: Member): boolean {
    // The cluster itself must keep its last voter.
    if (this.#votersMin === 1) return true;
    const predecessor = this.#predecessors.get(birthId);
    if (predecessor !== undefined && isMember(configuration, predecessor)) return false;
    const staying = configuration.voters.filter((id) => id !== nodeId && !this.#leaving.has(id));
    return staying.length >= this.#votersMin;
  }
}
