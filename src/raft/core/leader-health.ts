// Detects a leader whose disk hangs or is full, or whose clock is wrong. It still sends heartbeats,
// so it must itself request a leadership transfer, which needs no write. The replica starts the
// transfer, because it first drains the running calls.
//
// Invariant: leadership only goes to a node that is known not to have the same problem, so that it
// does not rotate endlessly when all disks are slow or full.
//
// A node whose disk hangs cannot be elected again, because its own vote has to be on that disk. A
// node with a full disk can, because it may be the only one with the whole log. It then transfers
// leadership as soon as a peer reports free space.

import type { LeaderState } from './leader-state.ts';
import type { Progress } from './replication/progress.ts';
import type { CoreState } from './state.ts';
import { mostCaughtUp } from './transfer.ts';
import type { MonotonicMs, TransferReason } from './types.ts';

/**
 * In election timeouts: how long a problem must last, and the pause between two transfer attempts.
 * A log may briefly lack space while its next segment is created, and a wrong clock is not urgent.
 */
const TIMING: Readonly<Record<TransferReason, { readonly lasts: number; readonly pause: number }>> =
  {
    diskHangs: { lasts: 1, pause: 3 },
    diskFull: { lasts: 2, pause: 5 },
    wrongClock: { lasts: 1, pause: 30 },
  };

/** Called with every round of heartbeats. */
export function requestTransferIfUnhealthy(state: CoreState, leader: LeaderState): void {
  watchOwnDisk(state, leader);
  const earlierCommitIndex = leader.commitIndexAtHeartbeat;
  leader.commitIndexAtHeartbeat = state.commitIndex;
  if (state.transfer !== undefined) return;
  // The transfer's target must keep up with the log, because nothing is appended while the transfer
  // waits for it.
  const canTakeOver = (peer: Progress): boolean =>
    hasDiskSpace(peer) && peer.matchIndex >= earlierCommitIndex;
  const { configuration, nodeId, now, writes } = state;
  const problems: readonly Problem[] = [
    {
      reason: 'diskHangs',
      sinceMs: leader.diskStall?.sinceMs,
      isUnaffected: (peer) => peer.matchIndex > writes.durableIndex,
    },
    { reason: 'diskFull', sinceMs: state.lowSpaceSinceMs, isUnaffected: canTakeOver },
    {
      reason: 'wrongClock',
      sinceMs: leader.suspectSinceMs,
      isUnaffected: (peer) =>
        canTakeOver(peer) && leader.clock.agrees(peer.nodeId, now, configuration, nodeId),
    },
  ];
  for (const problem of problems) {
    const target = isDue(state, problem)
      ? mostCaughtUp(state, leader, problem.isUnaffected)
      : undefined;
    if (target === undefined) continue;
    state.lastTransferRequestMs[problem.reason] = state.nowMs;
    state.outbox.emit({ kind: 'transferLeadership', to: target.nodeId, reason: problem.reason });
    return;
  }
}

interface Problem {
  readonly reason: TransferReason;
  /** When the problem began; undefined if this node does not have it. */
  readonly sinceMs: MonotonicMs | undefined;
  readonly isUnaffected: (peer: Progress) => boolean;
}

function isDue(state: CoreState, { reason, sinceMs }: Problem): boolean {
  const { lasts, pause } = TIMING[reason];
  const { electionTimeoutMs } = state.config;
  if (sinceMs === undefined || state.nowMs - sinceMs < lasts * electionTimeoutMs) return false;
  const triedAtMs = state.lastTransferRequestMs[reason];
  return triedAtMs === undefined || state.nowMs - triedAtMs >= pause * electionTimeoutMs;
}

/** Only a heartbeat response reports a peer's disk space. */
function hasDiskSpace(peer: Progress): boolean {
  return peer.ackedRound > 0 && !peer.isSpaceLow;
}

/** Times a disk stall from when the others committed an entry without this node. */
function watchOwnDisk(state: CoreState, leader: LeaderState): void {
  const { durableIndex } = state.writes;
  if (state.commitIndex <= durableIndex) leader.diskStall = undefined;
  else if (leader.diskStall?.durableIndex !== durableIndex) {
    leader.diskStall = { durableIndex, sinceMs: state.nowMs };
  }
}
