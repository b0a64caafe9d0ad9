// Compares the declared addresses with a configuration. Pure.

import {
  type Configuration,
  type Member,
  membersOf,
  type NodeId,
  VOTERS_MAX,
} from '../../raft/index.ts';
import { uselessAddress } from './next-step.ts';
import type { MembershipRequest } from './types.ts';

const DECLARED_MIN = 3;

/** An address at which the cluster is not yet as declared. */
export interface Pending {
  readonly address: string;
  /** False means that the member at this address is to be removed. */
  readonly isDeclared: boolean;
  readonly reason: string;
}

/** A declared address, and the members that are recorded there. */
export interface Seat {
  readonly address: string;
  /** The newest member at the address. */
  readonly holder: Member | undefined;
  /** A voter that keeps its vote until `current`, a learner, is promoted in its place. */
  readonly predecessor: Member | undefined;
}

export interface Seating {
  readonly seats: readonly Seat[];
  /** The members that belong to no declared address. */
  readonly surplus: readonly Member[];
}

/** DNS names ignore letter case and a final dot. */
function keyOf(address = ''): string {
  return address.toLowerCase().replace('.:', ':');
}

function isDeclared(addresses: readonly string[], address: string | undefined): boolean {
  return addresses.some((one) => keyOf(one) === keyOf(address));
}

export function seatingOf(addresses: readonly string[], configuration: Configuration): Seating {
  const { voters } = configuration;
  const members = membersOf(configuration);
  const seats = addresses.map((address): Seat => {
    const there = members.filter((member) => keyOf(member.address) === keyOf(address));
    const holder = there.at(-1);
    const isTakingOver = holder !== undefined && !voters.includes(holder.nodeId);
    const voter = there.findLast(({ nodeId }) => voters.includes(nodeId));
    return { address, holder, predecessor: isTakingOver ? voter : undefined };
  });
  const isSeated = (member: Member): boolean =>
    seats.some(({ holder, predecessor }) => member === holder || member === predecessor);
  return { seats, surplus: members.filter((member) => !isSeated(member)) };
}

export function hasVoter({ holder }: Seat, voters: readonly NodeId[]): boolean {
  return holder !== undefined && voters.includes(holder.nodeId);
}

/**
 * Returns the differences that the configuration alone shows. The leader's plan has the reasons.
 */
export function differencesOf(
  addresses: readonly string[],
  configuration: Configuration,
): readonly Pending[] {
  if (addresses.length === 0) return [];
  const { seats, surplus } = seatingOf(addresses, configuration);
  return [
    ...seats
      .filter((seat) => !hasVoter(seat, configuration.voters))
      .map(({ address, holder }) => ({
        address,
        isDeclared: true,
        reason: holder === undefined ? 'it has no member' : `node ${holder.nodeId} is a learner`,
      })),
    ...surplus.map(({ nodeId, address = '' }) => ({
      address,
      isDeclared: false,
      reason: `node ${nodeId} is to be removed`,
    })),
  ];
}

/** Validates a list of well-formed addresses, and returns the error if there is one. */
export function problemOfList(addresses: readonly string[]): string | undefined {
  if (addresses.length < DECLARED_MIN || addresses.length > VOTERS_MAX) {
    return `declare ${DECLARED_MIN} to ${VOTERS_MAX} addresses, not ${addresses.length}`;
  }
  const keys = addresses.map(keyOf);
  const twice = addresses.find((address, at) => keys.indexOf(keyOf(address)) < at);
  return twice === undefined ? uselessAddress(addresses) : `${twice} is named twice`;
}

/** Returns why the reconciler would undo an operator's request, if it would. */
export function conflictOf(
  request: MembershipRequest,
  addresses: readonly string[],
): string | undefined {
  if (addresses.length === 0) return undefined;
  if (request.kind === 'demote' || (request.kind === 'add' && request.asLearner)) {
    return 'every declared address gets a voter';
  }
  const isPlacing = request.kind === 'add' || request.kind === 'move';
  if (!isPlacing || isDeclared(addresses, request.address)) return undefined;
  return `${request.address} is not declared`;
}
