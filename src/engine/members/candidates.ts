// Chooses the voter that should take over from a leader outside `cluster.preferredLeaderZone`. The
// leader polls the voters periodically. Pure.
//
// Invariants
//   PZ1. A candidate is in the zone that its own settings prefer. As leader it has no reason to
//        transfer leadership again, so nodes with different settings cannot pass it back and forth.
//   PZ2. A candidate has been eligible at every poll for `eligibleMsMin`, without a restart.
//   PZ3. A candidate has stored and applied what the leader had applied at the previous poll.
//        This keeps the leadership transfer short, which matters because it blocks appends.

import {
  type BootId,
  CLOCK_AGREEMENT_MS,
  type LogIndex,
  type MonotonicMs,
  type NodeId,
} from '../../raft/index.ts';

/** An empty string means no zone. */
export interface Zones {
  readonly zone: string;
  readonly preferredZone: string;
}

/** A node's report of whether it could lead, sent at the leader's request. */
export interface Candidacy extends Zones {
  /** Changes with each restart of the node. */
  readonly bootId: BootId;
  readonly appliedIndex: LogIndex;
  /** Why it should not lead, as in "node 2 is stopping". The name is part of the peer RPC. */
  readonly unfitness?: string | undefined;
}

/** Another voter that has responded to the leader's poll. */
export interface Voter extends Candidacy {
  readonly id: NodeId;
  readonly matchIndex: LogIndex;
  readonly clockOffsetMs: number | undefined;
}

export interface Candidate {
  readonly id: NodeId;
  readonly bootId: BootId;
  readonly eligibleSinceMs: MonotonicMs;
}

export interface Poll {
  /** The zone that the leader's settings prefer. */
  readonly zone: string;
  readonly voters: readonly Voter[];
  /** The leader's applied index at the previous poll. */
  readonly previousAppliedIndex: LogIndex;
  readonly nowMs: MonotonicMs;
  readonly eligibleMsMin: number;
}

export type Choice = { readonly to: NodeId } | { readonly reason: string };

/** Returns the voters that are eligible now. `earlier` has the candidates of the previous poll. */
export function candidatesOf(poll: Poll, earlier: readonly Candidate[]): readonly Candidate[] {
  return poll.voters
    .filter((voter) => voter.zone === poll.zone && ineligibilityOf(voter, poll) === undefined)
    .map(
      ({ id, bootId }) =>
        earlier.find((candidate) => candidate.id === id && candidate.bootId === bootId) ?? {
          id,
          bootId,
          eligibleSinceMs: poll.nowMs,
        },
    );
}

/** Returns the candidate that has been eligible for longest, or why there is none. */
export function choose(poll: Poll, candidates: readonly Candidate[]): Choice {
  const [first] = candidates.toSorted((a, b) => a.eligibleSinceMs - b.eligibleSinceMs);
  if (first !== undefined) {
    if (poll.nowMs - first.eligibleSinceMs >= poll.eligibleMsMin) return { to: first.id };
    return {
      reason: `node ${first.id} must first stay healthy for ${poll.eligibleMsMin / 1_000} s`,
    };
  }
  const reasons = poll.voters
    .filter(({ zone }) => zone === poll.zone)
    .map((voter) => `node ${voter.id} ${ineligibilityOf(voter, poll) ?? ''}`);
  return { reason: reasons.join(', and ') || 'no voter of that zone responds' };
}

function ineligibilityOf(voter: Voter, { zone, previousAppliedIndex }: Poll): string | undefined {
  if (voter.preferredZone !== zone) return 'has another cluster.preferredLeaderZone';
  if (voter.unfitness !== undefined) return voter.unfitness;
  if (Math.min(voter.matchIndex, voter.appliedIndex) < previousAppliedIndex) return 'is behind';
  if (Math.abs(voter.clockOffsetMs ?? 0) > CLOCK_AGREEMENT_MS) return 'has a clock that differs';
  return undefined;
}
