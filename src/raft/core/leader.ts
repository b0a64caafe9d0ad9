// The leader: appends entries, tracks their replication, commits them, and maintains its
// leadership. It stamps entries with cluster time (cluster-time.ts). Followers that the commit
// quorum does not need ("spares", chosen by a periodic race) get entries in batches
// (replication/spares.ts).
//
// Invariants
//   L1. Only entries of the current term are committed by counting replicas. Earlier ones are
//       committed indirectly (paper §5.4.2, Figure 8).
//   L2. The leader counts itself only for entries that it has on disk.
//   L3. Check-quorum: a leader steps down if no majority has responded for an election timeout
//       (thesis §6.2).
//   L4. Nothing is appended during a leadership transfer.

import { assertThat } from './assert.ts';
import { becomeFollower } from './become-follower.ts';
import { ClusterClock, lowerMedian } from './cluster-time.ts';
import { broadcastRound, confirmRounds } from './heartbeat.ts';
import { requestTransferIfUnhealthy } from './leader-health.ts';
import { type LeaderState, PendingReads, RoundTimes, UncommittedBytes } from './leader-state.ts';
import { entryBytes } from './log/window.ts';
import { expireRemovedPeers, trackMembers } from './members/peers.ts';
import { isVoter } from './membership.ts';
import { quorumValue } from './quorum.ts';
import { addRead, failReads, wantsRound } from './read-index.ts';
import type { Progress } from './replication/progress.ts';
import {
  pacingDeadlineMs,
  pushCommit,
  replicateTo,
  replicateToAll,
  resume,
  sendEmptyAppend,
} from './replication/replicate.ts';
import {
  decideRace,
  endSparing,
  noteClients,
  replicateNewEntry,
  sparingDeadlineMs,
} from './replication/spares.ts';
import type { CoreState } from './state.ts';
import { beginTransfer, continueTransfer, endTransfer, expireTransfer } from './transfer.ts';
import type {
  AppendEntriesResponse,
  Entry,
  EntryOffer,
  HeartbeatResponse,
  LogIndex,
  LogTimeMs,
  NodeId,
  ProposeResult,
  ReadIndexRequest,
} from './types.ts';

/**
 * The dispatch lease, as a fraction of the election timeout: how long a heartbeat round that a
 * quorum has confirmed allows calls to services.
 */
export const LEASE_FRACTION = 0.8;

/** Becomes the leader of the current term, and appends the no-op (paper §8). */
export function becomeLeader(state: CoreState): void {
  assertThat(state.role === 'candidate' && state.vote === state.nodeId, 'only winners lead');
  endTransfer(state, false);
  state.role = 'leader';
  state.leaderId = state.nodeId;
  state.failedElections = 0;
  const leader = newLeaderState(state);
  trackMembers(state, leader);
  sampleVoterClocks(state, leader);
  state.ballot = undefined;
  state.leader = leader;
  state.endedTransfers = { term: state.term, transferId: state.lastTransferId };
  state.reportRole();
  leader.clock.evaluate(state.configuration, state.nodeId, state.now);
  appendOwn(state, leader, {
    kind: 'noop',
    index: state.lastIndex + 1,
    term: state.term,
    timeMs: nextTimeMs(state, leader),
  });
  broadcastRound(state, leader);
  replicateToAll(state, leader);
}

function newLeaderState(state: CoreState): LeaderState {
  return {
    peers: [],
    progress: new Map(),
    removedPeers: new Map(),
    stepsDownAtMs: undefined,
    ownTermIndex: state.lastIndex + 1,
    firstRound: state.round + 1,
    confirmedRound: 0,
    roundTimes: new RoundTimes(),
    heartbeatDeadlineMs: state.nowMs + state.config.heartbeatIntervalMs,
    checkQuorumDeadlineMs: state.nowMs + state.config.electionTimeoutMs,
    leaseStartMs: undefined,
    leaseFromRound: 0,
    race: undefined,
    reads: new PendingReads(),
    uncommitted: new UncommittedBytes(state.lastIndex + 1),
    clock: newClock(state),
    suspectSinceMs: undefined,
    diskStall: undefined,
    commitIndexAtHeartbeat: state.commitIndex,
  };
}

function newClock(state: CoreState): ClusterClock {
  const { lastTimeMs, lastCommands, now } = state;
  if (lastTimeMs === 0) return new ClusterClock(firstTimeMs(state), now, 'newCluster');
  if (lastCommands.atMs === undefined) {
    // A log with entries in the node's first boot was restored from a backup. An operator is
    // present, so it counts as a new cluster.
    return new ClusterClock(lastTimeMs, now, state.bootId === 1 ? 'newCluster' : 'outage');
  }
  // This process has measured the time without a leader, so no wall clock has to be trusted for it.
  const measuredMs = lastCommands.timeMs + (now.monotonicMs - lastCommands.atMs);
  return new ClusterClock(Math.max(lastTimeMs, measuredMs), now, 'measured');
}

/**
 * A new cluster starts at the median of the voters' clocks. Of two it takes the earlier: cluster
 * time can jump forward, but hours ahead would take days to correct.
 */
function firstTimeMs({ ballot, now }: CoreState): LogTimeMs {
  const others = [...(ballot?.clocks.values() ?? [])].map(({ wallMs }) => wallMs);
  return lowerMedian([now.wallMs, ...others]) ?? now.wallMs;
}

/**
 * Samples the voters' wall clocks from their votes, so that cluster time makes up for the
 * leaderless period before the first command. That command would otherwise look old on commit.
 */
function sampleVoterClocks(state: CoreState, leader: LeaderState): void {
  const { ballot } = state;
  if (ballot?.sentAtMs === undefined) return;
  for (const [nodeId, { wallMs, receivedAt }] of ballot.clocks) {
    leader.clock.sample(nodeId, wallMs, ballot.sentAtMs, receivedAt);
  }
}

/** Appends the entry that `offer.build` returns, or returns a refusal without calling it. */
export function propose(state: CoreState, offer: EntryOffer): ProposeResult {
  const { leader, leaderId, term } = state;
  if (leader === undefined) return { accepted: false, reason: 'notLeader', leaderId, term };
  if (state.transfer !== undefined) {
    return { accepted: false, reason: 'transferring', leaderId, term };
  }
  const pending = leader.uncommitted.bytes;
  if (pending > 0 && pending + offer.bytes > state.config.uncommittedBytesMax) {
    return { accepted: false, reason: 'overloaded', leaderId, term };
  }
  const jump = leader.clock.takeJump();
  const index = state.lastIndex + 1;
  const timeMs = nextTimeMs(state, leader);
  const { aheadOfWallMs, hasAgreedSinceElection, isUnsynchronized } = leader.clock;
  const isUnconfirmed = !hasAgreedSinceElection || isUnsynchronized;
  const wasAheadOfWall = leader.clock.takeWasAheadOfWall();
  const skew = leader.clock.skew(state.now);
  const at = { index, term, timeMs, aheadOfWallMs, isUnconfirmed, wasAheadOfWall, jump, skew };
  const commands = offer.build(at);
  assertThat(commands.length > 0, 'a commands entry has at least one command');
  appendOwn(state, leader, { kind: 'commands', index, term, timeMs, commands });
  replicateNewEntry(state, leader);
  return { accepted: true, term, index };
}

export function appendOwn(state: CoreState, leader: LeaderState, entry: Entry): void {
  const bytes = entryBytes(entry);
  state.append(entry, bytes);
  leader.race?.appendedAtMs.push(state.nowMs);
  // Only commands are limited. The leader's own entries are never refused or counted.
  leader.uncommitted.append(entry.index, entry.kind === 'commands' ? bytes : 0);
}

export function nextTimeMs(state: CoreState, leader: LeaderState): LogTimeMs {
  return Math.max(state.lastTimeMs, leader.clock.readWithoutJump(state.now));
}

// ------------------------------------------------------------------------------------ counting

/** Commits what a majority has on disk. */
export function advanceCommit(state: CoreState, leader: LeaderState): void {
  const index = quorumValue(state.configuration, (id) =>
    id === state.nodeId ? state.writes.durableIndex : (leader.progress.get(id)?.matchIndex ?? 0),
  );
  if (index <= state.commitIndex) return;
  if (state.termIndex.termAt(index) !== state.term) return;
  if (!state.commitTo(index)) return;
  leader.uncommitted.commitTo(index);
  if (wantsRound(state, leader)) broadcastRound(state, leader);
}

/** The part of a commit that the network takes. 0 until a quorum has responded. */
export function quorumRoundTripMs(state: CoreState, leader: LeaderState): number {
  // Negated, because a quorum has reached the largest value, and the smallest is wanted.
  const ms = -quorumValue(state.configuration, (id) =>
    id === state.nodeId ? 0 : -(leader.progress.get(id)?.roundTrip.ms ?? Number.POSITIVE_INFINITY),
  );
  return Number.isFinite(ms) ? ms : 0;
}

/** A local write is durable, so the leader may count itself for more entries (L2). */
export function onOwnWriteDurable(state: CoreState, leader: LeaderState): void {
  advanceCommit(state, leader);
  pushCommit(state, leader);
}

// ---------------------------------------------------------------------------------- peer responses

export function onAppendResponse(
  state: CoreState,
  leader: LeaderState,
  message: AppendEntriesResponse,
): void {
  const peer = leader.progress.get(message.from);
  if (peer === undefined) return;
  if (message.toBoot !== state.bootId) return;
  noteContact(state, peer);
  const { result } = message;
  if (result.accepted) {
    onAccepted(state, leader, peer, result.matchIndex);
  } else {
    // Backtracks in one step to the last index at which the two logs can agree (paper §5.3, end).
    const { rejectedIndex, hintIndex, hintTerm } = result;
    const lastMatchIndex = state.termIndex.lastWithTermAtMost(hintIndex, hintTerm);
    peer.reject(rejectedIndex, lastMatchIndex ?? state.termIndex.baseIndex - 1);
  }
  replicateTo(state, peer);
  pushCommit(state, leader);
}

function onAccepted(
  state: CoreState,
  leader: LeaderState,
  peer: Progress,
  matchIndex: LogIndex,
): void {
  // The follower has committed entries that this log lacks. It stops itself once it detects that
  // (divergence.ts).
  if (matchIndex > state.lastIndex) return;
  const hasAdvanced = peer.acknowledge(matchIndex);
  // If the other node can continue from the log, it does not need the snapshot any more.
  const canContinue = peer.state === 'probe' || peer.matchIndex >= state.termIndex.baseIndex;
  if (peer.state !== 'replicate' && canContinue) peer.becomeReplicate();
  if (!hasAdvanced) return;
  decideRace(state, leader);
  advanceCommit(state, leader);
  continueTransfer(state, leader, peer);
}

export function onHeartbeatResponse(
  state: CoreState,
  leader: LeaderState,
  message: HeartbeatResponse,
): void {
  const peer = leader.progress.get(message.from);
  if (peer === undefined) return;
  noteContact(state, peer);
  const { round } = message;
  if (round >= leader.firstRound && round <= state.round) {
    if (round > peer.ackedRound) peer.ackedRound = round;
    peer.isSpaceLow = message.isSpaceLow === true;
    peer.isRecovering = message.recovering === true;
    const sentAtMs = leader.roundTimes.sentAt(round);
    if (sentAtMs !== undefined) {
      peer.roundTrip.sample(sentAtMs, state.nowMs);
      leader.clock.sample(peer.nodeId, message.wallMs, sentAtMs, state.now);
      if (!leader.clock.hasAgreedSinceElection) evaluateClock(state, leader);
    }
    confirmRounds(state, leader);
  }
  resume(state, peer);
}

function noteContact(state: CoreState, peer: Progress): void {
  peer.lastContactMs = state.nowMs;
  peer.hasResponded = true;
}

/** A peer has restarted, and may have lost entries that it had acknowledged. */
export function onPeerReboot(state: CoreState, leader: LeaderState, peerId: NodeId): void {
  const bootId = state.boots.get(peerId);
  const peer = leader.progress.get(peerId);
  if (peer === undefined || bootId === undefined) return;
  // On the first contact in this term, the peer has acknowledged nothing yet.
  if (peer.bootId === undefined) peer.bootId = bootId;
  else peer.rebooted(bootId, state.lastIndex);
}

/** Sent messages may be lost, so probing restarts when the node responds. */
export function onPeerUnreachable(leader: LeaderState, peerId: NodeId): void {
  const peer = leader.progress.get(peerId);
  if (peer === undefined || peer.state === 'snapshot') return;
  if (peer.state === 'replicate') peer.becomeProbe(peer.matchIndex + 1);
  peer.paused = true;
}

/** A peer's clients wait for `index`, so the peer is notified as soon as that is committed. */
export function notifyOnCommit(
  state: CoreState,
  leader: LeaderState,
  peerId: NodeId,
  index: LogIndex,
): void {
  const peer = leader.progress.get(peerId);
  if (peer === undefined) return;
  noteClients(state, peer);
  if (index <= state.commitIndex) {
    const reachable = Math.min(state.commitIndex, peer.nextIndex - 1);
    if (peer.state === 'replicate' && peer.commitSent < reachable) sendEmptyAppend(state, peer);
    return;
  }
  peer.notifyFromIndex = peer.notifyFromIndex === 0 ? index : Math.min(peer.notifyFromIndex, index);
  peer.notifyToIndex = Math.max(peer.notifyToIndex, index);
}

// --------------------------------------------------------------------------------------- reads

export function readOnLeader(
  state: CoreState,
  leader: LeaderState,
  read: number | ReadIndexRequest,
): void {
  // The requesting node must apply everything that is committed before it responds to its client.
  if (typeof read !== 'number') notifyOnCommit(state, leader, read.from, state.commitIndex);
  if (addRead(state, leader, read) === 'startRound') broadcastRound(state, leader);
}

// ---------------------------------------------------------------------------------------- time

export function onLeaderTimeout(state: CoreState, leader: LeaderState): void {
  expireTransfer(state);
  if (state.nowMs >= leader.checkQuorumDeadlineMs && !hasQuorumContact(state, leader)) {
    becomeFollower(state, state.term, undefined);
    return;
  }
  if (state.nowMs >= sparingDeadlineMs(state, leader)) endSparing(state, leader);
  if (state.nowMs >= pacingDeadlineMs(leader)) replicateToAll(state, leader);
  if (state.nowMs < leader.heartbeatDeadlineMs) return;
  // Heartbeats have fixed times. If some were missed, they are skipped and not made up for.
  const interval = state.config.heartbeatIntervalMs;
  const missed = Math.floor((state.nowMs - leader.heartbeatDeadlineMs) / interval);
  leader.heartbeatDeadlineMs += (missed + 1) * interval;
  expireRemovedPeers(state, leader);
  evaluateClock(state, leader);
  broadcastRound(state, leader);
  requestTransferIfUnhealthy(state, leader);
}

/** Whether a quorum responded within an election timeout (L3). Schedules the next check. */
function hasQuorumContact(state: CoreState, leader: LeaderState): boolean {
  const contactMs = quorumValue(state.configuration, (id) =>
    id === state.nodeId
      ? state.nowMs
      : (leader.progress.get(id)?.lastContactMs ?? Number.NEGATIVE_INFINITY),
  );
  leader.checkQuorumDeadlineMs = Math.min(contactMs, state.nowMs) + state.config.electionTimeoutMs;
  return leader.checkQuorumDeadlineMs > state.nowMs;
}

/** When the dispatch lease ends. Services may be called only before then; 0 means no lease. */
export function leaseUntilMs(state: CoreState): number {
  // A leader that is no longer a voter has no lease: it may leave a single voter behind, which can
  // elect itself at once after a restart.
  if (!isVoter(state.configuration, state.nodeId)) return 0;
  const startMs = state.leader?.leaseStartMs;
  return startMs === undefined ? 0 : startMs + LEASE_FRACTION * state.config.electionTimeoutMs;
}

function evaluateClock(state: CoreState, leader: LeaderState): void {
  leader.clock.evaluate(state.configuration, state.nodeId, state.now);
  if (!leader.clock.suspect) leader.suspectSinceMs = undefined;
  else leader.suspectSinceMs ??= state.nowMs;
}

/** Transfers leadership to `to`, or to the most caught-up voter. Waiting reads fail. */
export function startTransfer(state: CoreState, leader: LeaderState, to: NodeId | undefined): void {
  endSparing(state, leader);
  beginTransfer(state, leader, to);
  if (state.transfer !== undefined) failReads(state, leader);
}
