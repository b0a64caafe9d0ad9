// Plans how the leader reconciles the Raft members with the declaration: the list of addresses at
// which the operator wants a voter. An empty node is one without data, which waits to join. Pure.
//
// Invariants
//   ML1. A member at a declared address is removed only for an empty node at that address. Being
//        unreachable is never enough.
//   ML2. A voter that is replaced keeps its vote until its successor takes it, in one change.
//   ML3. There are never fewer voters than declared addresses, unless there already were.
//   ML4. No step lowers the failure tolerance, except to what the declared list has when all its
//        members are healthy.
//   ML5. A learner gets a vote only after it has been healthy for a while.
//   ML6. An address is given to a new node at most once in `replaceIntervalMs`.
//   ML7. A live member loses its vote some time before it is removed. It reports not ready
//        meanwhile, so its clients leave while it can still serve them.

import {
  type Configuration,
  MEMBERS_MAX,
  type Member,
  memberIds,
  membersOf,
  type NodeId,
  toleranceOf,
  VOTERS_MAX,
} from '../../raft/index.ts';
import type { Declaration } from '../admin/index.ts';
import { assignmentOf, hasVoter, type MembersAtAddress, type PendingAddress } from './declared.ts';
import type { MemberDescription, MembershipRequest, ProbeResult } from './types.ts';

export interface PlanTiming {
  readonly promoteAfterMs: number;
  readonly replaceAfterMs: number;
  readonly replaceIntervalMs: number;
  readonly removeAfterMs: number;
}

/** With the default election timeout: 10 s, 30 s, an hour and 15 s. */
export function timingFor(electionTimeoutMs: number): PlanTiming {
  return {
    promoteAfterMs: 10 * electionTimeoutMs,
    replaceAfterMs: 30 * electionTimeoutMs,
    replaceIntervalMs: 3_600_000,
    removeAfterMs: 15 * electionTimeoutMs,
  };
}

export interface MemberView {
  /** `well` means healthy. */
  readonly state: MemberDescription['state'];
  /** How long this leader has seen the member in this state. */
  readonly stateMs: number;
  /** How long the member has been a voter, or a learner, under the current declaration. */
  readonly roleMs: number;
}

export interface PlanContext {
  /** The configuration is committed, and not joint. */
  readonly configuration: Configuration;
  readonly declaration: Declaration;
  readonly leaderId: NodeId;
  /** Cluster time: the clock of the Raft log's timestamps. */
  readonly nowMs: number;
  readonly timing: PlanTiming;
  readonly viewOf: (id: NodeId) => MemberView;
  /** The result of probing a declared address, and for how long it has been the same. */
  readonly probeResultAt: (
    address: string,
  ) => (ProbeResult & { readonly forMs: number }) | undefined;
}

export interface PlannedStep {
  /** The action's name in the audit log. */
  readonly action: string;
  readonly request: MembershipRequest;
  /**
   * The birth id (the random id of its data directory) of the empty node that replaces a member.
   */
  readonly replacedBy?: string;
}

export interface PlanItem extends PendingAddress {
  /** The step is absent while the item has to wait. */
  readonly step?: PlannedStep;
}

type PlanDecision = Pick<PlanItem, 'reason' | 'step'>;

/** Each step is safe by itself in this situation. Only one may be taken before the next plan. */
export function plan(context: PlanContext): readonly PlanItem[] {
  const { configuration, declaration, leaderId, viewOf } = context;
  const { slots, surplus } = assignmentOf(declaration.addresses, configuration);
  // Dead members are removed first, which can only raise the tolerance. The leader is removed last,
  // so that leadership is transferred only once.
  const rankOf = ({ nodeId }: Member): number =>
    viewOf(nodeId).state === 'well' ? 1 + Number(nodeId === leaderId) : 0;
  const leaving = surplus.toSorted((a, b) => rankOf(a) - rankOf(b) || b.nodeId - a.nodeId);
  return [
    ...slots.flatMap((slot) => {
      const move = planSlot(context, slot, leaving);
      return move === undefined ? [] : { address: slot.address, isDeclared: true, ...move };
    }),
    ...leaving.map((member) => ({
      address: member.address ?? '',
      isDeclared: false,
      ...planSurplus(context, member, slots),
    })),
  ];
}

/** Plans for one declared address. Returns undefined if it has a voter that responds. */
function planSlot(
  context: PlanContext,
  slot: MembersAtAddress,
  leaving: readonly Member[],
): PlanDecision | undefined {
  const { current } = slot;
  if (current === undefined || context.viewOf(current.nodeId).state === 'unreachable') {
    return planNewMember(context, slot);
  }
  if (hasVoter(slot, context.configuration.voters)) return undefined;
  return promotion(context, current, slot.predecessor, leaving);
}

function planNewMember(context: PlanContext, { address, current }: MembersAtAddress): PlanDecision {
  const { configuration, probeResultAt } = context;
  const found = probeResultAt(address);
  if (found?.kind !== 'empty') {
    const who =
      current === undefined ? 'it has no member' : `node ${current.nodeId} is unreachable`;
    return { reason: found === undefined ? who : `${who}: ${found.reason}` };
  }
  const { birthId } = found;
  const known = membersOf(configuration).find((member) => member.birthId === birthId);
  if (known !== undefined) {
    return {
      reason: `its empty node was added as node ${known.nodeId}, and has not joined yet; if it ran before, empty its directory`,
    };
  }
  if (current !== undefined) return replacement(context, address, current, found);
  if (memberIds(configuration).length >= MEMBERS_MAX) {
    return { reason: `its empty node waits, because the cluster has ${MEMBERS_MAX} members` };
  }
  const request = { kind: 'add', address, birthId, asLearner: true } as const;
  return {
    reason: 'its empty node is added as a learner',
    step: { action: 'member.add', request },
  };
}

function replacement(
  { configuration, declaration, nowMs, timing, viewOf }: PlanContext,
  address: string,
  { nodeId: id }: Member,
  { birthId, forMs }: { readonly birthId: string; readonly forMs: number },
): PlanDecision {
  const lost = `node ${id} has lost its data`;
  if (Math.min(forMs, viewOf(id).stateMs) < timing.replaceAfterMs) {
    return { reason: `${lost}, and is replaced after ${seconds(timing.replaceAfterMs)}` };
  }
  const last = declaration.replacements.find((one) => one.address === address);
  if (last !== undefined && last.birthId !== birthId) {
    const remainingMs = last.timeMs + timing.replaceIntervalMs - nowMs;
    if (remainingMs > 0) {
      const when = `in ${Math.ceil(remainingMs / 60_000)} min, or by "assent member replace ${id}"`;
      return { reason: `${lost} soon after the last replacement, and is replaced ${when}` };
    }
  }
  // The first step of this `add` only adds a learner (leader-steps.ts).
  const request: MembershipRequest = configuration.voters.includes(id)
    ? { kind: 'add', address, birthId, asLearner: false, replaces: id }
    : { kind: 'remove', id, acceptsNoTolerance: false };
  const step = { action: 'member.replace', request, replacedBy: birthId };
  return { reason: `${lost}, and is being replaced`, step };
}

function promotion(
  { configuration: { voters }, timing, viewOf }: PlanContext,
  { nodeId: id, birthId, address = '' }: Member,
  predecessor: Member | undefined,
  leaving: readonly Member[],
): PlanDecision {
  const { state, stateMs } = viewOf(id);
  if (state !== 'well') return { reason: `node ${id} is catching up` };
  if (stateMs < timing.promoteAfterMs) {
    return { reason: `node ${id} is promoted after ${seconds(timing.promoteAfterMs)} of health` };
  }
  // With the maximum number of voters, a learner can be promoted only by swapping out a voter.
  const isFull = voters.length >= VOTERS_MAX;
  const swapped = isFull ? leaving.find(({ nodeId }) => voters.includes(nodeId)) : undefined;
  const replaces = (predecessor ?? swapped)?.nodeId;
  if (replaces === undefined) {
    const request = { kind: 'promote', id } as const;
    return { reason: `node ${id} is being promoted`, step: { action: 'member.promote', request } };
  }
  const request = { kind: 'add', id, address, birthId, asLearner: false, replaces } as const;
  const reason = `node ${id} takes the vote of node ${replaces}`;
  return { reason, step: { action: 'member.promote', request } };
}

function planSurplus(
  context: PlanContext,
  { nodeId: id }: Member,
  slots: readonly MembersAtAddress[],
): PlanDecision {
  const { configuration, timing, viewOf } = context;
  const { state, roleMs } = viewOf(id);
  const isVoter = configuration.voters.includes(id);
  const blocker = isVoter ? demotionBlocker(context, id, slots) : undefined;
  if (blocker !== undefined) return { reason: `node ${id} keeps its vote ${blocker}` };
  const isLive = state !== 'unreachable';
  if (isLive && !isVoter && roleMs < timing.removeAfterMs) {
    return { reason: `node ${id} drains its clients for ${seconds(timing.removeAfterMs)}` };
  }
  const kind = isLive && isVoter ? 'demote' : 'remove';
  const step = {
    action: `member.${kind}`,
    request: { kind, id, acceptsNoTolerance: false },
  } as const;
  return { reason: `node ${id} is being ${kind}d`, step };
}

function demotionBlocker(
  { configuration: { voters }, viewOf }: PlanContext,
  id: NodeId,
  slots: readonly MembersAtAddress[],
): string | undefined {
  const isHealthy = (one: NodeId): boolean => viewOf(one).state === 'well';
  // A healthy voter waits until every declared address has a voter, in case one is mistyped. Such
  // an address is unreachable, or resolves to this very member.
  const isAwaited = isHealthy(id) && !slots.every((slot) => hasVoter(slot, voters));
  if (voters.length <= slots.length || isAwaited) return 'until every declared address has a voter';
  const declaredTolerance = Math.floor((slots.length - 1) / 2);
  const needed = Math.min(toleranceOf(voters, isHealthy), declaredTolerance);
  const staying = voters.filter((one) => one !== id);
  if (toleranceOf(staying, isHealthy) >= needed) return undefined;
  return 'until the other voters are healthy, so that the failure tolerance does not drop';
}

function seconds(ms: number): string {
  return `${Math.ceil(ms / 1_000)} s`;
}
