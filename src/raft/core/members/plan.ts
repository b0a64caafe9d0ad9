// The configurations that a membership change passes through, and whether it is valid. Pure.
//
// Invariants
//   N1. A node joins as a learner. The voters change only through a joint configuration
//       (thesis §4.3).
//   N2. Every new node has a higher id than all before it, so no id is used twice. For that,
//       `members` keeps the node with the highest id also after its removal.

import { ascending, clusterVersionOf, highestId, isMember, memberIds } from '../membership.ts';
import { toleranceOf } from '../quorum.ts';
import type {
  Amendment,
  ChangeRefusal,
  Configuration,
  FailureTolerance,
  Member,
  MembersChange,
  NodeId,
} from '../types.ts';

export const VOTERS_MAX = 9;
export const MEMBERS_MAX = 16;

/** Validates the change, regardless of which nodes are up. `current` must not be joint. */
export function validateChange(
  current: Configuration,
  change: MembersChange,
): ChangeRefusal | undefined {
  const { add, promote, demote, remove } = change;
  const added = add.map((member) => member.nodeId);
  const moved = [...promote, ...demote, ...remove];
  if (added.length + moved.length === 0) return 'empty';
  if (hasDuplicates(moved) || hasDuplicates([...added, ...demote, ...remove])) return 'malformed';
  if (!added.every(isCount) || !isCount(change.catchUpMsMax)) return 'malformed';
  if (added.some((id) => isMember(current, id))) return 'alreadyMember';
  if (added.some((id) => id <= highestId(current))) return 'idTooLow';
  const grown = withLearners(current, add);
  if (hasDuplicates(grown.members.map((member) => member.birthId))) return 'alreadyMember';
  if (!moved.every((id) => isMember(grown, id))) return 'notMember';
  if (!promote.every((id) => grown.learners.includes(id))) return 'notLearner';
  if (!demote.every((id) => current.voters.includes(id))) return 'notVoter';
  const voters = votersAfter(current, change);
  if (voters.length === 0) return 'noVoters';
  if (voters.length > VOTERS_MAX || memberIds(grown).length > MEMBERS_MAX) return 'tooMany';
  return undefined;
}

export function toleranceBeforeAndAfter(
  current: Configuration,
  change: MembersChange,
  isHealthy: (id: NodeId) => boolean,
): FailureTolerance {
  return {
    before: toleranceOf(current.voters, isHealthy),
    after: toleranceOf(votersAfter(current, change), isHealthy),
  };
}

/**
 * The minimum failure tolerance (how many more voters may fail) after a change: a fault-tolerant
 * cluster must stay so.
 */
export function toleranceNeeded(change: MembersChange, before: number): number {
  return before > 0 && !change.acceptsNoTolerance ? 1 : 0;
}

export function changesVoters(current: Configuration, change: MembersChange): boolean {
  const { promote, demote, remove } = change;
  return promote.length + demote.length > 0 || remove.some((id) => current.voters.includes(id));
}

export function withLearners(current: Configuration, add: readonly Member[]): Configuration {
  const added = [...add].sort((left, right) => left.nodeId - right.nodeId);
  return withoutFormerMembers({
    ...current,
    learners: [...current.learners, ...added.map((member) => member.nodeId)],
    members: [...current.members, ...added],
  });
}

/** Promotes, demotes and removes. The result is joint if the voters change (N1). */
export function withNewRoles(current: Configuration, change: MembersChange): Configuration {
  return withoutFormerMembers({
    ...current,
    voters: votersAfter(current, change),
    outgoing: changesVoters(current, change) ? current.voters : [],
    learners: without(current.learners, [...change.promote, ...change.remove]),
    learnersNext: [...change.demote],
  });
}

export function afterJoint(joint: Configuration): Configuration {
  return withoutFormerMembers({
    ...joint,
    outgoing: [],
    learners: ascending([...joint.learners, ...joint.learnersNext]),
    learnersNext: [],
  });
}

export function amended(current: Configuration, { version, addresses }: Amendment): Configuration {
  const members = current.members.map((member) => {
    const address = addresses.get(member.nodeId);
    return address === undefined ? member : { ...member, address };
  });
  return { ...current, members, version: Math.max(version ?? 1, clusterVersionOf(current)) };
}

function votersAfter(current: Configuration, change: MembersChange): readonly NodeId[] {
  const staying = without(current.voters, [...change.demote, ...change.remove]);
  return ascending([...staying, ...change.promote]);
}

/** Forgets the nodes that have no role, except the one with the highest id (N2). */
function withoutFormerMembers(configuration: Configuration): Configuration {
  const kept = [...memberIds(configuration), highestId(configuration)];
  const members = configuration.members.filter((member) => kept.includes(member.nodeId));
  return { ...configuration, members };
}

function without(ids: readonly NodeId[], others: readonly NodeId[]): readonly NodeId[] {
  return ids.filter((id) => !others.includes(id));
}

function hasDuplicates(values: readonly unknown[]): boolean {
  return new Set(values).size < values.length;
}

function isCount(value: number): boolean {
  return Number.isSafeInteger(value) && value > 0;
}
