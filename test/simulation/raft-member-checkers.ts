// What must hold of configurations: I10 and MEMBERS of docs/internals/testing.md, and whose majority I1 and I5 need.
//
// Owns: which configuration counts at each entry, and which ones are committed. It reads them from the logs
// and counts for itself, so that a mistake in the core is not repeated here.

import type {
  ChangeOutcome,
  Configuration,
  Entry,
  MembersChange,
  RaftStatus,
  RequestVoteResponse,
} from '../../src/raft/index.ts';
import type { RaftHost } from './raft-host.ts';
import { InvariantViolated } from './violation.ts';

interface Placed {
  readonly index: number;
  readonly configuration: Configuration;
  readonly previous: Placed | undefined;
}

export class MemberCheckers {
  /** All logs share the object of an entry. */
  readonly #inForce = new WeakMap<Entry, Placed>();
  #committed: Placed;
  /** By node: its configuration before the step that is being checked. */
  readonly #beforeStep = new Map<number, Configuration>();
  /** By term and candidate. */
  readonly #votes = new Map<string, number[]>();
  readonly #changes = new Map<number, MembersChange>();

  constructor(first: Configuration) {
    this.#committed = { index: 0, configuration: first, previous: undefined };
  }

  get committedCount(): number {
    return historyOf(this.#committed).length - 1;
  }

  isMember(nodeId: number): boolean {
    return idsOf(this.#committed).includes(nodeId);
  }

  wasRemoved(nodeId: number): boolean {
    return !this.isMember(nodeId) && historyOf(this.#committed).flatMap(idsOf).includes(nodeId);
  }

  isChanging(nodeId: number): boolean {
    return this.#changes.has(nodeId);
  }

  started(host: RaftHost): void {
    this.#changes.delete(host.nodeId);
  }

  /** Called before the entry is in the log of the host. The first host is the leader that made it. */
  appended(host: RaftHost, entry: Entry): void {
    if (this.#inForce.has(entry)) {
      return;
    }
    const previous = this.#at(host, host.lastIndex);
    if (entry.kind !== 'configuration') {
      this.#inForce.set(entry, previous);
      return;
    }
    const { index, configuration } = entry;
    this.#inForce.set(entry, { index, configuration, previous });
    const { commitIndex } = host.core!.status(host.now);
    if (commitIndex < previous.index || host.termAt(commitIndex) !== entry.term) {
      fail('I10', host, `appends configuration ${index} with only ${commitIndex} committed`);
    }
    if (!mayFollow(previous.configuration, configuration)) {
      const both = [previous.configuration, configuration].map(describeConfiguration);
      fail('I10', host, `goes from ${both.join(' to ')}`);
    }
  }

  stepped(host: RaftHost, status: RaftStatus): void {
    const { configuration } = this.#at(host, host.lastIndex);
    if (status.configuration !== configuration) {
      const both = [status.configuration, configuration].map(describeConfiguration);
      fail('I10', host, `uses ${both.join(', but its log says ')}`);
    }
    if (status.role !== 'leader' && this.isChanging(host.nodeId)) {
      fail('MEMBERS', host, 'has stopped leading, and its change has not ended');
    }
    this.#beforeStep.set(host.nodeId, configuration);
  }

  voted({ term, from, to }: RequestVoteResponse): void {
    const key = `${term}/${to}`;
    this.#votes.set(key, [...(this.#votes.get(key) ?? []), from]);
  }

  elected(host: RaftHost, term: number): void {
    const votes = [host.nodeId, ...(this.#votes.get(`${term}/${host.nodeId}`) ?? [])];
    const { configuration } = this.#at(host, host.lastIndex);
    if (!isQuorum(configuration, votes)) {
      fail('I1', host, `leads ${describeConfiguration(configuration)} by votes of ${votes.join()}`);
    }
  }

  /** In one step a leader can commit a configuration, append the next one, and commit more by that. */
  mayCommit(host: RaftHost, holders: readonly number[]): boolean {
    if (isQuorum(this.#beforeStep.get(host.nodeId)!, holders)) {
      return true;
    }
    const { configuration, previous } = this.#at(host, host.lastIndex);
    return (previous?.index ?? 0) <= this.#committed.index && isQuorum(configuration, holders);
  }

  committed(host: RaftHost, index: number): void {
    const placed = this.#at(host, index);
    if (placed.index > this.#committed.index) {
      this.#committed = placed;
    }
  }

  accepted(host: RaftHost, change: MembersChange): void {
    if (this.isChanging(host.nodeId)) {
      fail('MEMBERS', host, 'accepts a second change');
    }
    this.#changes.set(host.nodeId, change);
  }

  ended(host: RaftHost, outcome: ChangeOutcome): void {
    const change = this.#changes.get(host.nodeId) ?? fail('MEMBERS', host, 'ends a change twice');
    this.#changes.delete(host.nodeId);
    const placed = this.#at(host, host.commitIndex);
    const { voters, outgoing, learners } = placed.configuration;
    const isDone =
      outgoing.length === 0 &&
      change.add.every(({ nodeId }) => idsOf(placed).includes(nodeId)) &&
      change.promote.every((id) => voters.includes(id)) &&
      change.demote.every((id) => learners.includes(id)) &&
      change.remove.every((id) => !idsOf(placed).includes(id));
    if (outcome !== 'unknown' && isDone !== (outcome === 'done')) {
      fail('MEMBERS', host, `says ${outcome} with ${describeConfiguration(placed.configuration)}`);
    }
  }

  removed(host: RaftHost): void {
    if (!this.wasRemoved(host.nodeId)) {
      fail('MEMBERS', host, 'says that it is removed, which is not committed');
    }
  }

  #at(host: RaftHost, index: number): Placed {
    const entry = host.log[index - host.base.index - 1];
    return entry === undefined
      ? historyOf(this.#committed).find((placed) => placed.index <= index)!
      : this.#inForce.get(entry)!;
  }
}

export function describeConfiguration({ voters, outgoing, learners }: Configuration): string {
  return `voters=${voters.join()} outgoing=${outgoing.join()} learners=${learners.join()}`;
}

/** The newest first. */
function historyOf(placed: Placed): Placed[] {
  const history: Placed[] = [];
  for (let at: Placed | undefined = placed; at !== undefined; at = at.previous) {
    history.push(at);
  }
  return history;
}

function idsOf({ configuration }: Placed): number[] {
  return [...configuration.voters, ...configuration.outgoing, ...configuration.learners];
}

function isQuorum({ voters, outgoing }: Configuration, ids: readonly number[]): boolean {
  const isMajority = (of: readonly number[]): boolean =>
    of.filter((id) => ids.includes(id)).length > of.length / 2;
  return isMajority(voters) && (outgoing.length === 0 || isMajority(outgoing));
}

/** The voters change only by a joint configuration, and only learners become voters. */
function mayFollow(before: Configuration, after: Configuration): boolean {
  if (after.outgoing.length === 0) {
    return after.voters.join() === before.voters.join();
  }
  return (
    before.outgoing.length === 0 &&
    after.outgoing.join() === before.voters.join() &&
    after.voters.every((id) => before.voters.includes(id) || before.learners.includes(id))
  );
}

function fail(invariant: string, host: RaftHost, message: string): never {
  throw new InvariantViolated(invariant, `n${host.nodeId} ${message}`);
}
