// Linearizable reads (ReadIndex, Ongaro's Raft thesis §6.4). A round is a numbered broadcast of
// heartbeats, with which the leader confirms that it still leads.
//
// Invariants
//   D1. A read is confirmed by a round that was sent after the read arrived, and that a majority
//       has acknowledged. Round numbers are never reused.
//   D2. A read's index is at least the commit index at its arrival. The leader must have committed
//       an entry of its own term.
//   D3. Every read ends once: it is ready, or it has failed. It fails if this node stops leading.
//   D4. At most `pendingReadsMax` reads wait.

import type { LeaderState, RemoteRead } from './leader-state.ts';
import type { CoreState, ForwardedRequest } from './state.ts';
import type { LogIndex, ReadIndexRequest, ReadIndexResponse } from './types.ts';

// ------------------------------------------------------------------------------------ leader

/** Adds a read of this node or of another one. Returns whether a round should be sent for it. */
export function addRead(
  state: CoreState,
  leader: LeaderState,
  read: number | RemoteRead,
): 'startRound' | 'wait' {
  const { reads } = leader;
  if (state.transfer !== undefined || reads.count >= state.config.pendingReadsMax) {
    completeRead(state, read, undefined);
    return 'wait';
  }
  reads.count += 1;
  if (typeof read === 'number') reads.local.push(read);
  else reads.remote.push(read);
  return wantsRound(state, leader) ? 'startRound' : 'wait';
}

/**
 * Whether to start a round: reads wait, no round is in progress for earlier reads, and the leader
 * has committed an entry of its own term (D2).
 */
export function wantsRound(state: CoreState, leader: LeaderState): boolean {
  const { reads } = leader;
  if (reads.local.length + reads.remote.length === 0 || reads.batches.length > 0) return false;
  return state.commitIndex >= leader.ownTermIndex;
}

/** Attaches all waiting reads to the round that is being sent (D1). */
export function attachReads(state: CoreState, leader: LeaderState): void {
  const { reads } = leader;
  if (reads.local.length + reads.remote.length === 0) return;
  if (state.commitIndex < leader.ownTermIndex) return;
  reads.batches.push({
    round: state.round,
    index: state.commitIndex,
    local: reads.local,
    remote: reads.remote,
  });
  reads.local = [];
  reads.remote = [];
}

/** Completes every read whose round is confirmed. */
export function confirmReads(state: CoreState, leader: LeaderState): void {
  const { reads } = leader;
  while (reads.batches.length > 0) {
    const batch = reads.batches[0];
    if (batch === undefined || batch.round > leader.confirmedRound) return;
    reads.batches.shift();
    reads.count -= batch.local.length + batch.remote.length;
    if (batch.local.length > 0) {
      state.outbox.emit({ kind: 'readReady', readIds: batch.local, index: batch.index });
    }
    for (const read of batch.remote) respond(state, read, batch.index);
  }
}

/** Fails all reads, because this node stops leading (D3). */
export function failReads(state: CoreState, leader: LeaderState): void {
  const { reads } = leader;
  const local = [...reads.batches.flatMap((batch) => batch.local), ...reads.local];
  const remote = [...reads.batches.flatMap((batch) => batch.remote), ...reads.remote];
  reads.local = [];
  reads.remote = [];
  reads.batches = [];
  reads.count = 0;
  if (local.length > 0) state.outbox.emit({ kind: 'readFailed', readIds: local });
  for (const read of remote) respond(state, read, undefined);
}

/** Completes one read at once, or fails it when `index` is undefined. */
function completeRead(
  state: CoreState,
  read: number | RemoteRead,
  index: LogIndex | undefined,
): void {
  if (typeof read !== 'number') respond(state, read, index);
  else if (index === undefined) state.outbox.emit({ kind: 'readFailed', readIds: [read] });
  else state.outbox.emit({ kind: 'readReady', readIds: [read], index });
}

function respond(state: CoreState, read: RemoteRead, index: LogIndex | undefined): void {
  state.reply({
    kind: 'readIndexResponse',
    ...state.header(read.from),
    requestId: read.requestId,
    index,
  });
}

/** A node that does not lead cannot confirm a read, so it refuses at once. */
export function refuseReadRequest(state: CoreState, message: ReadIndexRequest): void {
  respond(state, message, undefined);
}

// ---------------------------------------------------------------------------------- follower

export function forwardRead(state: CoreState, readId: number): void {
  const { forwarded } = state;
  if (state.leaderId === undefined || forwarded.count >= state.config.pendingReadsMax) {
    state.outbox.emit({ kind: 'readFailed', readIds: [readId] });
    return;
  }
  forwarded.queued.push(readId);
  if (forwarded.request === undefined) sendQueued(state);
}

export function onReadIndexResponse(state: CoreState, message: ReadIndexResponse): void {
  const { forwarded } = state;
  const request = forwarded.request;
  if (request?.requestId !== message.requestId) return;
  forwarded.request = undefined;
  const { readIds } = request;
  if (message.index === undefined) state.outbox.emit({ kind: 'readFailed', readIds });
  else state.outbox.emit({ kind: 'readReady', readIds, index: message.index });
  if (forwarded.queued.length > 0) sendQueued(state);
}

/**
 * Resends an overdue request with the same id, so that a response to any copy counts: if responses
 * are slow, only the first ones arrive in time.
 */
export function repeatForwardedReads(state: CoreState): void {
  const { request } = state.forwarded;
  if (request === undefined) return;
  if (state.nowMs - request.sentAtMs < 2 * state.config.heartbeatIntervalMs) return;
  sendRequest(state, { ...request, sentAtMs: state.nowMs });
}

/** Fails the reads whose request got no response within an election timeout. */
export function expireForwardedReads(state: CoreState): void {
  const { request } = state.forwarded;
  if (request === undefined || state.nowMs < request.deadlineMs) return;
  state.forwarded.request = undefined;
  state.outbox.emit({ kind: 'readFailed', readIds: request.readIds });
  if (state.forwarded.queued.length > 0) sendQueued(state);
}

/** Fails all forwarded reads, because the leader has changed or is unknown. */
export function failForwardedReads(state: CoreState): void {
  const { forwarded } = state;
  if (forwarded.count === 0) return;
  const readIds = [...(forwarded.request?.readIds ?? []), ...forwarded.queued];
  forwarded.request = undefined;
  forwarded.queued = [];
  state.outbox.emit({ kind: 'readFailed', readIds });
}

function sendQueued(state: CoreState): void {
  const readIds = state.forwarded.queued;
  state.forwarded.queued = [];
  sendRequest(state, {
    requestId: state.nextRequestId(),
    readIds,
    sentAtMs: state.nowMs,
    deadlineMs: state.nowMs + state.config.electionTimeoutMs,
  });
}

function sendRequest(state: CoreState, request: ForwardedRequest): void {
  if (state.leaderId === undefined) return;
  state.forwarded.request = request;
  const { requestId } = request;
  state.send({ kind: 'readIndexRequest', ...state.header(state.leaderId), requestId });
}
