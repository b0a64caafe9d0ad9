// Elections: pre-vote, vote, stickiness.
//
// Invariants
//   E1. A pre-vote changes neither the term nor the vote of its receiver, and nothing at all while
//       the receiver has a leader (thesis §9.6).
//   E2. A candidate requests votes, and counts its own, only once its term and vote are durable.
//   E3. Leader stickiness: a node that has had contact with a leader within the election timeout
//       neither votes for another node nor campaigns. Stickiness is time-based, so a new term
//       does not end it. There are two exceptions: a leadership transfer (thesis §4.2.3, §6.4.1),
//       and a refused connection to the leader's port, which shows that its process is gone.
//   E4. After a restart, a node may have forgotten such a contact. So it neither votes nor
//       campaigns for one election timeout.
//   E5. A recovering node (one that may have lost acknowledged entries) neither votes nor
//       campaigns. A node that is installing a snapshot or is not a voter never campaigns. But an
//       outgoing voter campaigns until it knows that the end of the joint configuration is
//       committed, because it may be the only one with that entry (thesis §4.2.2).

import { becomeFollower } from './become-follower.ts';
import { becomeLeader } from './leader.ts';
import { isSoleVoter, isVoter, voterIds } from './membership.ts';
import { tally } from './quorum.ts';
import { failForwardedReads } from './read-index.ts';
import type { Ballot, CoreState } from './state.ts';
import type {
  LogIndex,
  NodeId,
  PreVote,
  PreVoteResponse,
  RequestVote,
  RequestVoteResponse,
  Term,
  TimeoutNow,
} from './types.ts';

/** Called on the first event after a start. The node waits one timeout before campaigning. */
export function initElectionTimer(state: CoreState): void {
  state.drawElectionTimeout();
  state.armElectionTimer();
  if (isSoleVoter(state.configuration, state.nodeId) && !mayHaveOtherLeader(state)) {
    // This is the only voter, so there is no leader to wait for.
    state.electionDeadlineMs = state.nowMs;
  } else if (state.bootId > 1 && state.term > 0) {
    // After a restart, assume recent contact with a leader (E4). In its first boot, or before any
    // term, a node cannot have had any.
    state.stickySinceMs = state.nowMs;
  }
}

/**
 * Whether another node may be leading: a learner in this log may have been promoted by an entry
 * that has not reached this disk.
 */
function mayHaveOtherLeader(state: CoreState): boolean {
  return state.configuration.learners.length > 0 && state.term > 0 && state.vote !== state.nodeId;
}

export function onElectionTimeout(state: CoreState): void {
  if (state.nowMs < state.electionDeadlineMs) return;
  if (state.role === 'candidate') state.failedElections += 1;
  if (!mayCampaign(state)) {
    becomeFollower(state, state.term, undefined);
    return;
  }
  // A higher term may have brought the deadline forward, but leader stickiness still holds.
  if (isSticky(state, state.nodeId)) {
    state.electionDeadlineMs = (state.stickySinceMs ?? 0) + state.config.electionTimeoutMs;
    return;
  }
  startPreVote(state);
}

/**
 * `peer` refused a connection, so its process is gone. If it was the leader, stickiness ends (E3).
 */
export function onRefused(state: CoreState, peer: NodeId): void {
  if (state.stickyLeaderId === peer) state.stickySinceMs = undefined;
  if (state.role !== 'follower' || state.leaderId !== peer) return;
  // Adds jitter with more than three voters: `breakTie` resolves two simultaneous candidates, but
  // more could split the vote.
  const delayMsMax = voterIds(state.configuration).length > 3 ? state.config.refusedDelayMsMax : 0;
  const atMs = state.nowMs + state.random() * delayMsMax;
  state.electionDeadlineMs = Math.min(state.electionDeadlineMs, atMs);
}

function mayVote(state: CoreState): boolean {
  return !state.recovering;
}

function mayCampaign(state: CoreState): boolean {
  if (state.installing !== undefined || !mayVote(state)) return false;
  const { current, currentIndex, previous } = state.configurations;
  if (isVoter(current, state.nodeId)) return true;
  return currentIndex > state.commitIndex && previous?.outgoing.includes(state.nodeId) === true;
}

// ---------------------------------------------------------------------------------- campaigning

function startPreVote(state: CoreState): void {
  state.role = 'preCandidate';
  state.leaderId = undefined;
  failForwardedReads(state);
  state.ballotRound += 1;
  state.ballot = newBallot(state.ballotRound, [state.nodeId]);
  state.electionDeadlineMs = state.nowMs + state.drawRetryDelay();
  state.reportRole();
  for (const to of voterIds(state.configuration)) {
    if (to === state.nodeId) continue;
    state.send({
      kind: 'preVote',
      ...state.header(to),
      term: state.term + 1,
      round: state.ballotRound,
      lastLogIndex: state.lastIndex,
      lastLogTerm: state.termIndex.lastTerm,
    });
  }
  countBallot(state);
}

function newBallot(round: number, granted: readonly NodeId[]): Ballot {
  return {
    round,
    granted: new Set(granted),
    refused: new Set(),
    sentAtMs: undefined,
    clocks: new Map(),
  };
}

/** Becomes a candidate in the next term. Requests and its own vote wait for the disk (E2). */
function startElection(state: CoreState, transferId: number): void {
  state.setHardState(state.term + 1, state.nodeId);
  state.role = 'candidate';
  state.leaderId = undefined;
  failForwardedReads(state);
  state.ballot = newBallot(0, []);
  // A split vote is retried soon. The timeout grows exponentially, for voters with slow disks.
  const backoffFactor = 2 ** Math.min(state.failedElections, BACKOFF_DOUBLINGS_MAX);
  const delayMs = Math.min(state.drawRetryDelay() * backoffFactor, state.electionTimeoutMs);
  state.electionDeadlineMs = state.nowMs + delayMs;
  state.reportRole();
  for (const to of voterIds(state.configuration)) {
    if (to === state.nodeId) continue;
    state.outbox.sendAfterPersist({
      kind: 'requestVote',
      ...state.header(to),
      lastLogIndex: state.lastIndex,
      lastLogTerm: state.termIndex.lastTerm,
      transferId,
    });
  }
}

/** A write completed: a candidate may count its own vote. */
export function onOwnVoteDurable(state: CoreState): void {
  if (state.role !== 'candidate' || state.ballot === undefined) return;
  const { term, vote } = state.writes.durableHardState;
  if (term !== state.term || vote !== state.nodeId || state.ballot.granted.has(vote)) return;
  state.ballot.granted.add(vote);
  state.ballot.sentAtMs = state.nowMs;
  countBallot(state);
}

/** Campaigns without pre-vote, overriding stickiness, unless the transfer was cancelled. */
export function onTimeoutNow(state: CoreState, message: TimeoutNow): void {
  if (state.role !== 'follower' || state.leaderId !== message.from) return;
  const { endedTransfers } = state;
  if (endedTransfers?.term !== state.term) return;
  if (message.transferId <= endedTransfers.transferId) return;
  if (mayCampaign(state)) startElection(state, message.transferId);
}

export function onPreVoteResponse(state: CoreState, message: PreVoteResponse): void {
  const { ballot } = state;
  if (state.role !== 'preCandidate' || ballot?.round !== message.round) return;
  if (message.granted && message.term !== state.term + 1) return;
  (message.granted ? ballot.granted : ballot.refused).add(message.from);
  countBallot(state);
}

export function onRequestVoteResponse(state: CoreState, message: RequestVoteResponse): void {
  if (state.role !== 'candidate' || state.ballot === undefined) return;
  const { granted, refused, clocks } = state.ballot;
  (message.granted ? granted : refused).add(message.from);
  const { from, wallMs } = message;
  if (wallMs !== undefined) clocks.set(from, { wallMs, receivedAt: state.now });
  countBallot(state);
}

function countBallot(state: CoreState): void {
  const { ballot } = state;
  if (ballot === undefined) return;
  switch (tally(state.configuration, ballot.granted, ballot.refused)) {
    case 'undecided':
      return;
    case 'won':
      if (state.role === 'preCandidate') startElection(state, 0);
      else becomeLeader(state);
      return;
    case 'lost':
      if (state.role === 'candidate') state.failedElections += 1;
      retryLater(state, state.term);
  }
}

/** Steps down after a lost election, and schedules an early retry. */
export function retryLater(state: CoreState, term: Term): void {
  becomeFollower(state, term, undefined);
  state.electionDeadlineMs = state.nowMs + state.drawRetryDelay();
}

// ------------------------------------------------------------------------------------- granting

/** Whether leader stickiness forbids this node to vote for `candidate` (E3, E4). */
export function isSticky(state: CoreState, candidate: NodeId): boolean {
  if (state.role === 'leader') return true;
  if (state.stickySinceMs === undefined || state.stickyLeaderId === candidate) return false;
  // Computes the deadline with the same sum as the timer. A floating-point difference could round
  // down at the deadline, and the timer would then fire in a loop.
  return state.nowMs < state.stickySinceMs + state.config.electionTimeoutMs;
}

export function onPreVote(state: CoreState, message: PreVote): void {
  const granted =
    message.term > state.term &&
    mayVote(state) &&
    !isSticky(state, message.from) &&
    isUpToDate(state, message.lastLogIndex, message.lastLogTerm);
  const response = {
    kind: 'preVoteResponse' as const,
    ...state.header(message.from),
    granted,
    round: message.round,
  };
  if (granted) state.send({ ...response, term: message.term });
  else state.reply(response);
  if (message.term > state.term) breakTie(state, message, granted);
}

/**
 * Breaks the tie between two pre-candidates: the more up-to-date log wins, then the lower id.
 * Otherwise both could vote for themselves, or both wait.
 */
function breakTie(state: CoreState, request: PreVote, granted: boolean): void {
  if (state.role !== 'preCandidate') return;
  if (granted) {
    const isEqual =
      request.lastLogIndex === state.lastIndex && request.lastLogTerm === state.termIndex.lastTerm;
    if (!isEqual || request.from < state.nodeId) retryLater(state, state.term);
    return;
  }
  // Retries at once if the sender's log is behind and it has refused our pre-vote. It did so while
  // it followed the old leader, and its own request shows that it no longer does.
  const isBehind = !isUpToDate(state, request.lastLogIndex, request.lastLogTerm);
  if (isBehind && state.ballot?.refused.has(request.from) === true) startPreVote(state);
}

/** Handles a request of the current term. */
export function onRequestVote(state: CoreState, message: RequestVote): void {
  const granted =
    state.role === 'follower' &&
    mayVote(state) &&
    (state.vote === undefined || state.vote === message.from) &&
    (state.leaderId === undefined || state.vote === message.from) &&
    isUpToDate(state, message.lastLogIndex, message.lastLogTerm);
  if (!granted) {
    refuseVote(state, message);
    return;
  }
  if (state.vote === undefined) state.setHardState(state.term, message.from);
  state.armElectionTimer();
  state.outbox.sendAfterPersist({
    kind: 'requestVoteResponse',
    ...state.header(message.from),
    granted: true,
    wallMs: state.now.wallMs,
  });
}

export function refuseVote(state: CoreState, message: RequestVote): void {
  state.reply({ kind: 'requestVoteResponse', ...state.header(message.from), granted: false });
}

/** The later last term wins, and with equal terms the longer log (paper §5.4.1). */
function isUpToDate(state: CoreState, lastLogIndex: LogIndex, lastLogTerm: Term): boolean {
  const ownTerm = state.termIndex.lastTerm;
  if (lastLogTerm !== ownTerm) return lastLogTerm > ownTerm;
  return lastLogIndex >= state.lastIndex;
}

/** After this many doublings, the election timeout is the limit anyway. */
const BACKOFF_DOUBLINGS_MAX = 6;
