// Leadership transfer (thesis §3.10), on the side of the old leader.
//
// Invariants
//   T1. There is one transfer at a time. A second one to another node replaces the first.
//   T2. The dispatch lease (docs/reference/glossary.md) ends before TimeoutNow is sent, because from then on
//       another leader can be elected at any time. TimeoutNow may also arrive very late. So if a
//       transfer has failed, every later heartbeat announces its end, and a node that has
//       acknowledged such a heartbeat does not vote in that transfer's election. When a majority
//       has acknowledged one, the lease is valid again.
//   T3. Every transfer ends with exactly one `transferEnded`.

import type { LeaderState } from './leader-state.ts';
import { isVoter } from './membership.ts';
import type { Progress } from './replication/progress.ts';
import type { CoreState } from './state.ts';
import type { Heartbeat, NodeId, RequestVote } from './types.ts';

export function beginTransfer(state: CoreState, leader: LeaderState, to: NodeId | undefined): void {
  const target = to === undefined ? mostCaughtUp(state, leader) : leader.progress.get(to);
  if (target === undefined || !isVoter(state.configuration, target.nodeId)) {
    state.outbox.emit({ kind: 'transferEnded', ok: false });
    return;
  }
  if (state.transfer?.to === target.nodeId) return;
  endTransfer(state, false);
  state.lastTransferId += 1;
  state.transfer = {
    to: target.nodeId,
    transferId: state.lastTransferId,
    deadlineMs: state.nowMs + state.config.electionTimeoutMs,
    timeoutNowSent: false,
  };
  continueTransfer(state, leader, target);
}

/** Sends TimeoutNow as soon as the other node has the whole log. */
export function continueTransfer(state: CoreState, leader: LeaderState, target: Progress): void {
  const { transfer } = state;
  if (transfer?.to !== target.nodeId || transfer.timeoutNowSent) return;
  if (target.matchIndex < state.lastIndex) return;
  transfer.timeoutNowSent = true;
  leader.leaseStartMs = undefined;
  leader.leaseFromRound = Number.POSITIVE_INFINITY;
  const { transferId } = transfer;
  state.send({ kind: 'timeoutNow', ...state.header(target.nodeId), transferId });
}

/** Records the ended transfers that a heartbeat of the current term announces. */
export function noteEndedTransfers(state: CoreState, { endedTransferId }: Heartbeat): void {
  const { endedTransfers: known, term } = state;
  if (known?.term === term && known.transferId >= endedTransferId) return;
  state.endedTransfers = { term, transferId: endedTransferId };
}

/** Whether the leader has allowed its followers to elect this candidate (T2). */
export function isTransferElectionAllowed(state: CoreState, request: RequestVote): boolean {
  const { endedTransfers } = state;
  // After a restart, this node does not know which heartbeats it has acknowledged.
  if (request.transferId === 0 || endedTransfers === undefined) return false;
  const transferTerm = request.term - 1;
  return endedTransfers.term < transferTerm || request.transferId > endedTransfers.transferId;
}

/** Ends the transfer in progress, if any (T3). */
export function endTransfer(state: CoreState, ok: boolean): void {
  const { leader, transfer } = state;
  if (transfer === undefined) return;
  state.transfer = undefined;
  if (leader !== undefined && transfer.timeoutNowSent) {
    state.endedTransfers = { term: state.term, transferId: transfer.transferId };
    leader.leaseFromRound = state.round + 1;
  }
  state.outbox.emit({ kind: 'transferEnded', ok });
}

/** Gives up when an election timeout has passed, or when the target is no longer a voter. */
export function expireTransfer(state: CoreState): void {
  const { transfer } = state;
  if (transfer === undefined) return;
  const isAllowed = isVoter(state.configuration, transfer.to);
  if (!isAllowed || state.nowMs >= transfer.deadlineMs) endTransfer(state, false);
}

/**
 * The most caught-up voter that has responded within an election timeout and that `accept` allows.
 * Free disk space comes first, and the lowest id breaks ties.
 */
export function mostCaughtUp(
  state: CoreState,
  leader: LeaderState,
  accept: (peer: Progress) => boolean = () => true,
): Progress | undefined {
  let best: Progress | undefined;
  for (const peer of leader.peers) {
    if (!isVoter(state.configuration, peer.nodeId) || !accept(peer)) continue;
    if (!peer.hasResponded) continue;
    if (state.nowMs - peer.lastContactMs >= state.config.electionTimeoutMs) continue;
    if (best === undefined || isBetter(peer, best)) best = peer;
  }
  return best;
}

function isBetter(peer: Progress, other: Progress): boolean {
  return peer.isSpaceLow === other.isSpaceLow
    ? peer.matchIndex > other.matchIndex
    : other.isSpaceLow;
}
