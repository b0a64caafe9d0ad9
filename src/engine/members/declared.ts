// For managed membership: compares the declared addresses, at which the operator wants voters, with
// the current Raft configuration. Pure.

import {
  type Configuration,
  type Member,
  membersOf,
  type NodeId,
  VOTERS_MAX,
} from '../../raft/index.ts';
import { unreachableAddressError } from './next-step.ts';
import type { MembershipRequest } from './types.ts';

const DECLARED_MIN = 3;

/** An address at which the cluster is not yet as declared. */
export interface PendingAddress {
  readonly address: string;
  /** False means that the member at this address is to be removed. */
  readonly isDeclared: boolean;
  readonly reason: string;
}

/** A declared address, and the members that are recorded there. */
export interface MembersAtAddress {
  readonly address: string;
  /** The newest member at the address. */
  readonly current: Member | undefined;
  /** A voter that keeps its vote until `current`, a learner, is promoted in its place. */
  readonly predecessor: Member | undefined;
}

/** The members, grouped by declared address: `slots` has one item for each address. */
export interface Assignment {
  readonly slots: readonly MembersAtAddress[];
  /** The members at an undeclared address, or superseded at a declared one. */
  readonly surplus: readonly Member[];
}

/** DNS names ignore letter case and a final dot. */
function keyOf(address = ''): string {
  return address.toLowerCase().replace('.:', ':');
}

function isDeclared(addresses: readonly string[], address: string | undefined): boolean {
  return addresses.some((declared) => keyOf(declared) === keyOf(address));
}

export function assignmentOf(
  addresses: readonly string[],
  configuration: Configuration,
): Assignment {
  const { voters } = configuration;
  const members = membersOf(configuration);
  const slots = addresses.map((address): MembersAtAddress => {
    const membersAtAddress = members.filter((member) => keyOf(member.address) === keyOf(address));
    const current = membersAtAddress.at(-1);
    const isTakingOver = current !== undefined && !voters.includes(current.nodeId);
    const voter = membersAtAddress.findLast(({ nodeId }) => voters.includes(nodeId));
    return { address, current, predecessor: isTakingOver ? voter : undefined };
  });
  const isAssigned = (member: Member): boolean =>
    slots.some(({ current, predecessor }) => member === current || member === predecessor);
  return { slots, surplus: members.filter((member) => !isAssigned(member)) };
}

export function hasVoter({ current }: MembersAtAddress, voters: readonly NodeId[]): boolean {
  return current !== undefined && voters.includes(current.nodeId);
}

/**
 * Returns the differences that the Raft configuration alone shows. Why they remain is known only to
 * the leader's plan (plan.ts).
 */
export function differencesOf(
  addresses: readonly string[],
  configuration: Configuration,
): readonly PendingAddress[] {
  if (addresses.length === 0) return [];
  const { slots, surplus } = assignmentOf(addresses, configuration);
  return [
    ...slots
      .filter((slot) => !hasVoter(slot, configuration.voters))
      .map(({ address, current }) => ({
        address,
        isDeclared: true,
        reason: current === undefined ? 'it has no member' : `node ${current.nodeId} is a learner`,
      })),
    ...surplus.map(({ nodeId, address = '' }) => ({
      address,
      isDeclared: false,
      reason: `node ${nodeId} is to be removed`,
    })),
  ];
}

/** Validates a list of well-formed addresses, and returns the error if there is one. */
export function validateAddressList(addresses: readonly string[]): string | undefined {
  if (addresses.length < DECLARED_MIN || addresses.length > VOTERS_MAX) {
    return `declare ${DECLARED_MIN} to ${VOTERS_MAX} addresses, not ${addresses.length}`;
  }
  const keys = addresses.map(keyOf);
  const duplicate = addresses.find((address, at) => keys.indexOf(keyOf(address)) < at);
  return duplicate === undefined
    ? unreachableAddressError(addresses)
    : `${duplicate} is named twice`;
}

/**
 * Returns why the reconciler (the leader's loop that enforces the declared addresses) would undo an
 * operator's request, if it would.
 */
export function conflictOf(
  request: MembershipRequest,
  addresses: readonly string[],
): string | undefined {
  if (addresses.length === 0) return undefined;
  if (request.kind === 'demote' || (request.kind === 'add' && request.asLearner)) {
    return 'every declared address gets a voter';
  }
  const setsAddress = request.kind === 'add' || request.kind === 'move';
  if (!setsAddress || isDeclared(addresses, request.address)) return undefined;
  return `${request.address} is not declared`;
}
