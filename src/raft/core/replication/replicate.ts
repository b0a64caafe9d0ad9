// Replicates the log to one follower.
//
// Invariants
//   R1. Entries of an append are contiguous and follow prevLogIndex.
//   R2. At most inflightAppendsMax + pacedAppendsMax appends with inflightBytesMax bytes are in
//       flight. One append with one entry is always allowed, however large it is.
//
// There is no per-peer send queue. Entries are always taken from the log.
//
// Sources: paper §5.3; thesis §10.2.1.

import { assertThat } from '../assert.ts';
import type { LeaderState } from '../leader-state.ts';
import { entryBytes } from '../log/window.ts';
import { isMember } from '../membership.ts';
import type { CoreState } from '../state.ts';
import type { Entry, LogIndex, MonotonicMs, SnapshotMeta } from '../types.ts';
import { appendSpacingMs } from './pipeline.ts';
import type { Progress } from './progress.ts';

export function replicateToAll(state: CoreState, leader: LeaderState): void {
  for (const peer of leader.peers) replicateTo(state, peer);
}

/** Sends the entries that the peer lacks, as far as flow control allows (R2). */
export function replicateTo(state: CoreState, peer: Progress): void {
  peer.pacedUntilMs = Number.POSITIVE_INFINITY;
  if (peer.state === 'probe') {
    if (!peer.paused) sendProbe(state, peer);
    return;
  }
  if (peer.state === 'snapshot') return;
  const dueIndex = peer.sparedAfterIndex ?? state.lastIndex;
  while (peer.fetchId === undefined && peer.nextIndex <= dueIndex) {
    const { inflightBytesMax } = state.config;
    const { count, bytes } = peer.inflights;
    if (count > 0 && bytes >= inflightBytesMax) return;
    const spacingMs = appendSpacingMs(state.config, count, peer.roundTrip.ms);
    if (spacingMs > 0 && state.nowMs < peer.appendedAtMs + spacingMs) {
      peer.pacedUntilMs = peer.appendedAtMs + spacingMs;
      return;
    }
    if (state.termIndex.termAt(peer.nextIndex - 1) === undefined) {
      needSnapshot(state, peer);
      return;
    }
    if (peer.nextIndex < state.window.firstIndex) {
      fetchFor(state, peer);
      return;
    }
    const to = packTo(state, peer.nextIndex, appendBudgetBytes(state, peer));
    // One entry may exceed the append limit, but not while others are in flight.
    if (count > 0 && state.window.sizeAt(peer.nextIndex) > inflightBytesMax - bytes) return;
    sendEntries(state, peer, state.window.slice(peer.nextIndex, to) ?? []);
  }
}

/** When the next append that is delayed by pacing (pipeline.ts) is due; Infinity if none is. */
export function pacingDeadlineMs(leader: LeaderState): MonotonicMs {
  let deadlineMs = Number.POSITIVE_INFINITY;
  for (const peer of leader.peers) deadlineMs = Math.min(deadlineMs, peer.pacedUntilMs);
  return deadlineMs;
}

/**
 * Sends an empty append with the commit index. A rejection shows that earlier appends were lost.
 */
export function sendEmptyAppend(state: CoreState, peer: Progress): void {
  if (peer.state === 'snapshot') return;
  if (state.termIndex.termAt(peer.nextIndex - 1) === undefined) needSnapshot(state, peer);
  else sendEntries(state, peer, []);
}

/** Sends the commit index at once to peers whose clients wait for it. */
export function pushCommit(state: CoreState, leader: LeaderState): void {
  for (const peer of leader.peers) {
    if (peer.notifyFromIndex === 0 || state.commitIndex < peer.notifyFromIndex) continue;
    const reachable = Math.min(state.commitIndex, peer.nextIndex - 1);
    if (peer.state === 'replicate' && peer.commitSent < reachable) sendEmptyAppend(state, peer);
    const isServed = state.commitIndex >= peer.notifyToIndex;
    peer.notifyFromIndex = isServed ? 0 : state.commitIndex + 1;
    if (isServed) peer.notifyToIndex = 0;
  }
}

/** On a heartbeat response, retries everything that waited for a response. */
export function resume(state: CoreState, peer: Progress): void {
  if (peer.state === 'snapshot') return;
  if (peer.state === 'probe') {
    peer.paused = false;
    replicateTo(state, peer);
    return;
  }
  replicateTo(state, peer);
  // Sent entries may be lost silently. An empty append reveals that: the peer then rejects it.
  if (peer.matchIndex < (peer.sparedAfterIndex ?? state.lastIndex)) sendEmptyAppend(state, peer);
}

/** Sends a peer the entries that were read from disk for it. A stale read is ignored. */
export function onFetched(
  state: CoreState,
  leader: LeaderState,
  fetchId: number,
  entries: readonly Entry[],
): void {
  const peer = leader.peers.find((candidate) => candidate.fetchId === fetchId);
  if (peer === undefined) return;
  peer.fetchId = undefined;
  const first = entries[0];
  if (first === undefined) {
    needSnapshot(state, peer);
    return;
  }
  if (first.index === peer.nextIndex && state.termIndex.termAt(first.index - 1) !== undefined) {
    const sendable = sendablePrefix(state, peer, entries);
    // Other appends must be acknowledged first. Then the entries are read again.
    if (sendable.length === 0) return;
    sendEntries(state, peer, sendable);
  }
  replicateTo(state, peer);
}

/** The prefix of `entries` that may be sent now, by the same limits as for cached entries. */
function sendablePrefix(
  state: CoreState,
  peer: Progress,
  entries: readonly Entry[],
): readonly Entry[] {
  const bytesMax = appendBudgetBytes(state, peer);
  const firstEntryBytesMax =
    peer.inflights.count === 0
      ? Number.POSITIVE_INFINITY
      : state.config.inflightBytesMax - peer.inflights.bytes;
  let bytes = 0;
  let count = 0;
  for (const entry of entries) {
    assertThat(
      state.termIndex.termAt(entry.index) === entry.term,
      `entry ${entry.index} on disk has term ${entry.term}`,
    );
    bytes += entryBytes(entry);
    if (bytes > (count === 0 ? firstEntryBytesMax : bytesMax)) break;
    count += 1;
  }
  return entries.slice(0, count);
}

/** Bytes that the next append to `peer` may have, unless it is a single entry. */
function appendBudgetBytes(state: CoreState, peer: Progress): number {
  const { appendBytesMax, inflightBytesMax } = state.config;
  if (peer.inflights.count === 0) return appendBytesMax;
  return Math.min(appendBytesMax, inflightBytesMax - peer.inflights.bytes);
}

/** A snapshot has been sent. matchIndex changes only on the peer's acknowledgement. */
export function onSnapshotSent(
  state: CoreState,
  peer: Progress,
  meta: SnapshotMeta | undefined,
  ok: boolean,
): void {
  peer.streamingTo = undefined;
  if (peer.state !== 'snapshot') return;
  const next = ok && meta !== undefined ? meta.index + 1 : 0;
  peer.becomeProbe(Math.max(Math.min(next, state.lastIndex + 1), peer.matchIndex + 1));
  // Installed or failed: either way, wait for the response or the next heartbeat.
  peer.paused = true;
}

function sendProbe(state: CoreState, peer: Progress): void {
  if (state.termIndex.termAt(peer.nextIndex - 1) === undefined) {
    needSnapshot(state, peer);
    return;
  }
  const to = packTo(state, peer.nextIndex, state.config.appendBytesMax);
  sendEntries(state, peer, state.window.slice(peer.nextIndex, to) ?? []);
}

/**
 * The exclusive end of the cached entries that start at `from` and fit into `bytes`. The first
 * always counts, if it is cached.
 */
function packTo(state: CoreState, from: LogIndex, bytes: number): LogIndex {
  const { window } = state;
  if (from < window.firstIndex || from >= window.nextIndex) return from;
  let total = window.sizeAt(from);
  let to = from + 1;
  while (to < window.nextIndex) {
    total += window.sizeAt(to);
    if (total > bytes) break;
    to += 1;
  }
  return to;
}

function sendEntries(state: CoreState, peer: Progress, entries: readonly Entry[]): void {
  const prevLogIndex = peer.nextIndex - 1;
  const prevLogTerm = state.termIndex.termAt(prevLogIndex);
  const commitTerm = state.termIndex.termAt(state.commitIndex);
  assertThat(prevLogTerm !== undefined && commitTerm !== undefined, 'appends start inside the log');
  let bytes = 0;
  let expected = prevLogIndex;
  for (const entry of entries) {
    expected += 1;
    assertThat(entry.index === expected, () => `append leaves a hole at ${expected}`);
    bytes += state.window.sizeAt(entry.index) || entryBytes(entry);
  }
  state.send({
    kind: 'appendEntries',
    from: state.nodeId,
    to: peer.nodeId,
    term: state.term,
    fromBoot: state.bootId,
    prevLogIndex,
    prevLogTerm,
    entries,
    commitIndex: state.commitIndex,
    commitTerm,
  });
  peer.commitSent = Math.max(peer.commitSent, Math.min(state.commitIndex, expected));
  if (peer.state === 'probe') {
    peer.paused = true;
  } else if (entries.length > 0) {
    peer.nextIndex = expected + 1;
    peer.inflights.add(expected, bytes);
    peer.appendedAtMs = state.nowMs;
  }
}

function fetchFor(state: CoreState, peer: Progress): void {
  state.lastFetchId += 1;
  peer.fetchId = state.lastFetchId;
  state.outbox.emit({
    kind: 'fetch',
    fetchId: state.lastFetchId,
    from: peer.nextIndex,
    to: Math.min(state.window.firstIndex, state.lastIndex + 1),
    bytesMax: appendBudgetBytes(state, peer),
  });
}

function needSnapshot(state: CoreState, peer: Progress): void {
  // A node discards a snapshot that does not list it as a member. So a new member waits until its
  // configuration entry is applied here, and a removed member gets no snapshot.
  const applied = state.configurations.at(state.appliedIndex);
  if (!isMember(applied, peer.nodeId) || !isMember(state.configuration, peer.nodeId)) {
    peer.becomeProbe(peer.nextIndex);
    peer.paused = true;
    return;
  }
  peer.becomeSnapshot();
  if (peer.streamingTo !== undefined) return;
  const { bootId, nodeId } = peer;
  assertThat(bootId !== undefined, `node ${nodeId} has answered before it needs a snapshot`);
  peer.streamingTo = bootId;
  state.outbox.emit({ kind: 'sendSnapshot', to: nodeId, toBoot: bootId });
}
