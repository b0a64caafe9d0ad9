// The configurations that whole replicas have committed, and what operators are told about them.
//
// Owns: the check MEMBERS for whole replicas. The rules of joint consensus are checked where the cores can be
// seen (raft-member-checkers.ts).

import { isDeepStrictEqual } from 'node:util';
import type { MembershipRequest } from '../../src/engine/members/index.ts';
import {
  type Configuration,
  clusterVersionOf,
  highestId,
  isMember,
  type Member,
  memberIds,
  membersOf,
  wasRemoved,
} from '../../src/raft/index.ts';
import { InvariantViolated } from './violation.ts';

export class MembersWatch {
  readonly #history: Configuration[];
  readonly #mayLeave = new Set<number>();
  #commitIndex = 0;

  constructor(first: Configuration) {
    this.#history = [first];
  }

  get newest(): Configuration {
    return this.#history.at(-1)!;
  }

  /** What a node holds for committed. Returns whether it is the first to know. */
  committed(nodeId: number, commitIndex: number, next: Configuration): boolean {
    const last = this.newest;
    if (commitIndex < this.#commitIndex || isDeepStrictEqual(last, next)) return false;
    const flaw = commitIndex === this.#commitIndex ? 'one index has two' : this.#flawOf(last, next);
    demand(
      flaw === undefined,
      `n${nodeId} has ${JSON.stringify(next)} at ${commitIndex}, after ${JSON.stringify(last)}: ${flaw}`,
    );
    this.#commitIndex = commitIndex;
    this.#history.push(next);
    return true;
  }

  #flawOf(last: Configuration, next: Configuration): string | undefined {
    if (clusterVersionOf(next) < 2) return 'no configuration of version 1 may be written';
    if (highestId(next) < highestId(last)) return 'an id could be used again';
    if (memberIds(next).some((id) => wasRemoved(last, id))) return 'a removed node is back';
    if (membersOf(next).some(({ address }) => address === undefined))
      return 'an address is missing';
    const gone = memberIds(last).filter((id) => !isMember(next, id) && !this.#mayLeave.has(id));
    return gone.length > 0 ? `nobody asked to remove n${gone.join()}` : undefined;
  }

  /** Returns the check of the answer "done": it must have been true at some moment since the question. */
  asked(request: MembershipRequest): (id: number | undefined) => void {
    if (request.kind === 'remove') this.#mayLeave.add(request.id);
    if (request.kind === 'add' && request.replaces !== undefined)
      this.#mayLeave.add(request.replaces);
    const from = this.#history.length - 1;
    return (id) => {
      const wasTrue = this.#history.slice(from).some((configuration) => {
        const subject = membersOf(configuration).find(({ nodeId }) => nodeId === id);
        return configuration.outgoing.length === 0 && fulfils(configuration, request, subject);
      });
      demand(
        wasTrue,
        `${JSON.stringify(request)} is called done in ${JSON.stringify(this.newest)}`,
      );
    };
  }

  /** What the state of a node holds, and would give to another node in a snapshot. */
  applied(nodeId: number, index: number, configuration: Configuration): void {
    const isTrue = index < this.#commitIndex || isDeepStrictEqual(configuration, this.newest);
    demand(isTrue, `the state of n${nodeId} has ${JSON.stringify(configuration)} at ${index}`);
  }

  saysRemoved(nodeId: number): void {
    demand(wasRemoved(this.newest, nodeId), `n${nodeId} stops before its removal is committed`);
  }
}

function fulfils(
  configuration: Configuration,
  request: MembershipRequest,
  subject: Member | undefined,
): boolean {
  const { voters, learners } = configuration;
  switch (request.kind) {
    case 'add':
      if (subject?.birthId !== request.birthId) return false;
      if (request.replaces !== undefined && isMember(configuration, request.replaces)) return false;
      // Another operator may have promoted a learner meanwhile.
      return request.asLearner || voters.includes(subject.nodeId);
    case 'promote':
      return voters.includes(request.id);
    case 'demote':
      return learners.includes(request.id);
    case 'remove':
      return !isMember(configuration, request.id);
    case 'move':
      return subject?.address === request.address;
    case 'finalize':
      return configuration.version === request.clusterVersion;
    // Who leads is not in a configuration.
    case 'lead':
    case 'resign':
      return true;
  }
}

function demand(isTrue: boolean, message: string): void {
  if (!isTrue) throw new InvariantViolated('MEMBERS', message);
}
