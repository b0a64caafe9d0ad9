// The leader's replication targets. A removed node learns of its removal from the log, so it gets
// entries for a while longer, without counting in any quorum.

import type { LeaderState } from '../leader-state.ts';
import { memberIds, wasRemoved } from '../membership.ts';
import { Progress } from '../replication/progress.ts';
import type { CoreState } from '../state.ts';
import type { NodeId } from '../types.ts';
import { MEMBERS_MAX } from './plan.ts';

/** A removed peer gets entries for this many election timeouts. It never confirms its removal. */
const REMOVED_PEER_TIMEOUTS = 10;

/** Called by a new leader, and for a new configuration. */
export function trackMembers(state: CoreState, leader: LeaderState): void {
  const { current, previous } = state.configurations;
  for (const id of memberIds(current)) track(state, leader, id);
  for (const id of memberIds(previous ?? current)) trackRemovedPeer(state, leader, id);
}

/** Keeps replicating to the node for a while, if it was removed. */
export function trackRemovedPeer(state: CoreState, leader: LeaderState, id: NodeId): void {
  if (id === state.nodeId || !wasRemoved(state.configuration, id)) return;
  const { removedPeers } = leader;
  if (removedPeers.has(id)) return;
  if (removedPeers.size >= MEMBERS_MAX) {
    forget(leader, id);
    return;
  }
  removedPeers.set(id, state.nowMs + REMOVED_PEER_TIMEOUTS * state.config.electionTimeoutMs);
  track(state, leader, id);
}

export function expireRemovedPeers(state: CoreState, leader: LeaderState): void {
  for (const [id, untilMs] of leader.removedPeers) if (state.nowMs >= untilMs) forget(leader, id);
}

function track(state: CoreState, leader: LeaderState, id: NodeId): void {
  if (id === state.nodeId || leader.progress.has(id)) return;
  const peer = new Progress(id, state.boots.get(id), state);
  leader.progress.set(id, peer);
  leader.peers = [...leader.peers, peer].sort((left, right) => left.nodeId - right.nodeId);
}

function forget(leader: LeaderState, id: NodeId): void {
  leader.removedPeers.delete(id);
  leader.progress.delete(id);
  leader.peers = leader.peers.filter((peer) => peer.nodeId !== id);
}
