// Spares are followers that the commit quorum does not need. They get entries in batches, because
// an append's cost hardly depends on its size. Periodically an entry is sent to all nodes as a
// race, and those outside the first quorum are spares until the next. To Raft, a spare is just a
// follower on a slow network.
//
// Example, with an entry per millisecond: node 2 wins the race for entry 100, and alone gets 101 to
// 174. The next race is 175, and node 3 gets 101 to 175 in one append.
//
// Invariants
//   SP1. No entry is withheld from a spare for longer than `BATCH_MS_MAX`, and no uncommitted one
//        for longer than `spareDelayMsMax`. So that is the longest that a commit waits because the
//        wrong follower was chosen.
//   SP2. A node whose clients have just waited for a commit or a read is no spare, and there are
//        none during a leadership transfer.

import type { LeaderState } from '../leader-state.ts';
import { hasQuorum } from '../quorum.ts';
import type { CoreState } from '../state.ts';
import type { MonotonicMs } from '../types.ts';
import type { Progress } from './progress.ts';
import { replicateTo, replicateToAll } from './replicate.ts';

const BATCH_MS_MAX = 100;
/** The next race comes before the deadline, so that the delayed entries travel with it. */
const RACE_INTERVAL_MS = 0.75 * BATCH_MS_MAX;
/** A node that had a client this recently will probably have another soon. */
const CLIENTS_REMEMBERED_MS = 100;

/** Sends the entry that the leader has just appended. */
export function replicateNewEntry(state: CoreState, leader: LeaderState): void {
  const { race } = leader;
  if (race !== undefined && state.nowMs < race.startedAtMs + RACE_INTERVAL_MS) {
    replicateToAll(state, leader);
    return;
  }
  endSparing(state, leader);
  if (state.config.spareDelayMsMax === 0) return;
  leader.race = {
    index: state.lastIndex,
    startedAtMs: state.nowMs,
    isDecided: false,
    appendedAtMs: [],
  };
}

/** A follower has acknowledged entries. If that decides the race, the slower ones become spares. */
export function decideRace(state: CoreState, leader: LeaderState): void {
  const { race } = leader;
  if (race === undefined || race.isDecided) return;
  // The leader always counts towards the quorum, because its next batch of proposals waits for its
  // own disk write anyway.
  race.isDecided = hasQuorum(
    state.configuration,
    (id) => id === state.nodeId || (leader.progress.get(id)?.matchIndex ?? 0) >= race.index,
  );
  if (!race.isDecided) return;
  for (const peer of leader.peers) {
    const hasClients = state.nowMs < peer.hadClientsAtMs + CLIENTS_REMEMBERED_MS;
    if (peer.matchIndex < race.index && !hasClients) peer.sparedAfterIndex = race.index;
  }
}

/** A client of this follower waits for a commit or a read (SP2). */
export function noteClients(state: CoreState, peer: Progress): void {
  peer.hadClientsAtMs = state.nowMs;
  if (peer.sparedAfterIndex === undefined) return;
  peer.sparedAfterIndex = undefined;
  replicateTo(state, peer);
}

/** When withheld entries must be sent (SP1); Infinity if there are none. */
export function sparingDeadlineMs(state: CoreState, { race }: LeaderState): MonotonicMs {
  if (race?.isDecided !== true || race.index === state.lastIndex) return Number.POSITIVE_INFINITY;
  const uncommittedSinceMs =
    race.appendedAtMs[Math.max(0, state.commitIndex - race.index)] ?? Number.POSITIVE_INFINITY;
  return Math.min(
    race.startedAtMs + BATCH_MS_MAX,
    uncommittedSinceMs + state.config.spareDelayMsMax,
  );
}

/** All followers get what was held back, and the next entry is a race. */
export function endSparing(state: CoreState, leader: LeaderState): void {
  leader.race = undefined;
  for (const peer of leader.peers) peer.sparedAfterIndex = undefined;
  replicateToAll(state, leader);
}
