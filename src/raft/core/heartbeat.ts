// Numbered heartbeat rounds. A round that a quorum acknowledges confirms leadership, for
// linearizable reads and for the dispatch lease (docs/reference/glossary.md).
//
// Invariants
//   H1. Round numbers increase for the life of the process. A response confirms only its own round.
//   H2. The lease starts when the confirmed round was *sent*. A node that has received the round
//       votes for no other node for an election timeout (thesis §6.4.1).
//   H3. A heartbeat never announces a commit index above what the other node is known to have.

import type { LeaderState } from './leader-state.ts';
import { quorumValue } from './quorum.ts';
import { attachReads, confirmReads, wantsRound } from './read-index.ts';
import type { Progress } from './replication/progress.ts';
import type { CoreState } from './state.ts';

/** Sends the next round to every node. It also serves the reads that wait. */
export function broadcastRound(state: CoreState, leader: LeaderState): void {
  state.round += 1;
  leader.roundTimes.record(state.round, state.nowMs);
  attachReads(state, leader);
  for (const peer of leader.peers) sendHeartbeat(state, peer);
  confirmRounds(state, leader);
}

/** Extends the lease and releases reads once a quorum has acknowledged a newer round. */
export function confirmRounds(state: CoreState, leader: LeaderState): void {
  const confirmed = quorumValue(state.configuration, (id) =>
    id === state.nodeId ? state.round : (leader.progress.get(id)?.ackedRound ?? 0),
  );
  if (confirmed <= leader.confirmedRound) return;
  leader.confirmedRound = confirmed;
  const sentAtMs = leader.roundTimes.sentAt(confirmed);
  if (sentAtMs !== undefined && confirmed >= leader.leaseFromRound) leader.leaseStartMs = sentAtMs;
  confirmReads(state, leader);
  if (wantsRound(state, leader)) broadcastRound(state, leader);
}

function sendHeartbeat(state: CoreState, peer: Progress): void {
  const known = Math.min(peer.matchIndex, state.commitIndex);
  const knownTerm = state.termIndex.termAt(known);
  state.send({
    kind: 'heartbeat',
    ...state.header(peer.nodeId),
    round: state.round,
    // The term of an index before the log's start is unknown. The receiver could not verify such an
    // index, so 0 is announced.
    commitIndex: knownTerm === undefined ? 0 : known,
    commitTerm: knownTerm ?? 0,
    endedTransferId: state.endedTransfers?.transferId ?? 0,
  });
}
