// What a node does when it is demoted or removed (Ongaro's Raft thesis, §4.2.2).
//
// Invariants
//   X1. A leader that is no longer a voter leads until the configuration that says so is committed.
//       Then it transfers leadership, and steps down after an election timeout even if nobody has
//       taken over.
//   X2. A node reports its removal only when that is committed, because until then the others may
//       need it. It reports it once per boot, and not while it leads.

import { becomeFollower } from '../become-follower.ts';
import { broadcastRound } from '../heartbeat.ts';
import { startTransfer } from '../leader.ts';
import type { LeaderState } from '../leader-state.ts';
import { isVoter, wasRemoved } from '../membership.ts';
import type { CoreState } from '../state.ts';

/** Advances this node's demotion or removal, if there is one. Called after every Raft event. */
export function handleDemotionOrRemoval(state: CoreState): void {
  if (isVoter(state.configuration, state.nodeId)) return;
  if (state.leader !== undefined) stepDown(state, state.leader);
  if (state.leader !== undefined || state.isRemoved) return;
  if (!wasRemoved(state.configurations.at(state.commitIndex), state.nodeId)) return;
  state.isRemoved = true;
  state.outbox.emit({ kind: 'removed' });
}

function stepDown(state: CoreState, leader: LeaderState): void {
  if (state.commitIndex < state.configurations.currentIndex) return;
  if (leader.stepsDownAtMs === undefined) {
    leader.stepsDownAtMs = state.nowMs + state.config.electionTimeoutMs;
    // Sends heartbeats now, so that followers learn of the commit while there is still a leader.
    broadcastRound(state, leader);
    if (state.transfer === undefined) startTransfer(state, leader, undefined);
  } else if (state.nowMs >= leader.stepsDownAtMs) {
    becomeFollower(state, state.term, undefined);
  }
}
