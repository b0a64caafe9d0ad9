// The cluster configurations in the log. One takes effect when it is appended (Raft thesis §4.1),
// so the older ones are kept for as long as a log truncation could remove it again.
//
// Invariants: indexes increase. The first configuration is the one with which the log begins, and
// is never truncated.

import { assertThat, defined } from './assert.ts';
import type { Configuration, LogIndex, Member, NodeId } from './types.ts';

/**
 * The highest cluster version that this release supports. The cluster version in the configuration
 * selects which formats may be written to disk, so nodes can be downgraded until it is raised.
 * docs/internals/formats.md lists what each version enables.
 */
export const CLUSTER_VERSION_MAX = 20;

/**
 * The cluster version of the previous release, whose nodes can run beside this one's. A cluster below
 * it opens its data, and changes nothing until its upgrade is finalized.
 */
export const CLUSTER_VERSION_MIN = 20;

export function clusterVersionOf({ version = 1 }: Pick<Configuration, 'version'>): number {
  return version;
}

/** The entries of `members` that are voters or learners. */
export function membersOf(configuration: Configuration): readonly Member[] {
  return configuration.members.filter(({ nodeId }) => isMember(configuration, nodeId));
}

/** Whether `id` has a vote, in either half of a joint configuration. */
export function isVoter(configuration: Configuration, id: NodeId): boolean {
  return configuration.voters.includes(id) || configuration.outgoing.includes(id);
}

export function isMember(configuration: Configuration, id: NodeId): boolean {
  return memberIds(configuration).includes(id);
}

export function isJoint(configuration: Configuration): boolean {
  return configuration.outgoing.length > 0;
}

/**
 * The highest id that a member has ever had. `members` keeps that node even after its removal, so
 * that no id is reused (members/plan.ts).
 */
export function highestId(configuration: Configuration): NodeId {
  return configuration.members.at(-1)?.nodeId ?? 0;
}

/** Whether `id` was removed permanently. False for a new node in configurations that predate it. */
export function wasRemoved(configuration: Configuration, id: NodeId): boolean {
  return id <= highestId(configuration) && !isMember(configuration, id);
}

/** Whether `id` alone is a quorum. */
export function isSoleVoter(configuration: Configuration, id: NodeId): boolean {
  const voters = voterIds(configuration);
  return voters.length === 1 && voters[0] === id;
}

/** Everyone with a vote, ascending. */
export function voterIds(configuration: Configuration): readonly NodeId[] {
  return ascending([...configuration.voters, ...configuration.outgoing]);
}

/** Everyone who receives the log, ascending. */
export function memberIds(configuration: Configuration): readonly NodeId[] {
  const { voters, outgoing, learners, learnersNext } = configuration;
  return ascending([...voters, ...outgoing, ...learners, ...learnersNext]);
}

export function ascending(ids: readonly NodeId[]): readonly NodeId[] {
  return [...new Set(ids)].sort((left, right) => left - right);
}

interface IndexedConfiguration {
  readonly index: LogIndex;
  readonly configuration: Configuration;
}

export class ConfigurationHistory {
  #items: IndexedConfiguration[];
  #current: Configuration;

  constructor(base: IndexedConfiguration, later: readonly IndexedConfiguration[]) {
    this.#items = [base];
    this.#current = base.configuration;
    for (const item of later) this.append(item.index, item.configuration);
  }

  /** The configuration in force: the last one in the log, committed or not. */
  get current(): Configuration {
    return this.#current;
  }

  get currentIndex(): LogIndex {
    return this.#last().index;
  }

  /** The previous configuration, known at least until the current one is committed. */
  get previous(): Configuration | undefined {
    return this.#items.at(-2)?.configuration;
  }

  /** The configuration in force at `index`, or else the oldest one that is known. */
  at(index: LogIndex): Configuration {
    if (index >= this.#last().index) return this.#last().configuration;
    const item = this.#items.findLast((each) => each.index <= index) ?? this.#items[0];
    return defined(item, 'the configuration of the base').configuration;
  }

  append(index: LogIndex, configuration: Configuration): void {
    assertThat(index > this.#last().index, `configuration ${index} is older than the current one`);
    this.#items.push({ index, configuration });
    this.#current = configuration;
  }

  /** Drops the configurations at or above `index`. Returns whether the current one changed. */
  truncateFrom(index: LogIndex): boolean {
    const before = this.#items.length;
    while (this.#items.length > 1 && this.#last().index >= index) this.#items.pop();
    this.#current = this.#last().configuration;
    return this.#items.length !== before;
  }

  /** Forgets older configurations. `index` is committed, so they can never be in force again. */
  compactTo(index: LogIndex): void {
    let keepFrom = 0;
    for (const [position, item] of this.#items.entries()) {
      if (item.index <= index) keepFrom = position;
    }
    if (keepFrom > 0) this.#items = this.#items.slice(keepFrom);
  }

  /** Starts again from a snapshot. */
  resetTo(index: LogIndex, configuration: Configuration): void {
    this.#items = [{ index, configuration }];
    this.#current = configuration;
  }

  #last(): IndexedConfiguration {
    return defined(this.#items.at(-1), 'the configuration of the base');
  }
}
