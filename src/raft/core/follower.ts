// The follower: accepts the leader's entries, commit index and snapshots, and recovers lost
// entries.
//
// Invariants
//   F1. The log is truncated only from the first entry that really conflicts. So a delayed, shorter
//       append never removes acknowledged entries (paper §5.3).
//   F2. commitIndex never exceeds the leader's commit index, nor the last index that the message
//       proves to match the leader's log.
//   F3. Entries are acknowledged only when all of them are durable here.
//   F4. A recovering node (one that may have lost acknowledged entries) may vote again once its log
//       is durable up to a commit index that it obtained with a ReadIndexRequest. That index is no
//       older than this process, and comes from a leader that has committed an entry of its own
//       term. So it covers everything that this node may ever have acknowledged.

import { assertThat } from './assert.ts';
import { becomeFollower } from './become-follower.ts';
import { checkAgainstCommitted, checkAppend } from './divergence.ts';
import { entryBytes } from './log/window.ts';
import { isMember } from './membership.ts';
import { repeatForwardedReads } from './read-index.ts';
import type { CoreState } from './state.ts';
import { noteEndedTransfers } from './transfer.ts';
import type {
  AppendEntries,
  BootId,
  Entry,
  Heartbeat,
  LogIndex,
  NodeId,
  ReadIndexResponse,
  SnapshotMeta,
  Term,
} from './types.ts';

// ------------------------------------------------------------------------------------- the leader

/**
 * On a message from the current leader: follows it, and helps elect no other node for an election
 * timeout (leader stickiness).
 */
function follow(state: CoreState, leaderId: NodeId): void {
  assertThat(state.role !== 'leader', () => `node ${leaderId} also leads term ${state.term}`);
  assertThat(
    state.leaderId === undefined || state.leaderId === leaderId,
    () => `nodes ${String(state.leaderId)} and ${leaderId} lead term ${state.term}`,
  );
  if (state.role !== 'follower' || state.leaderId !== leaderId) {
    becomeFollower(state, state.term, leaderId);
  } else {
    state.armElectionTimer();
  }
  state.stickyLeaderId = leaderId;
  state.stickySinceMs = state.nowMs;
}

export function onHeartbeat(state: CoreState, message: Heartbeat): void {
  follow(state, message.from);
  noteEndedTransfers(state, message);
  // By Log Matching, an entry with this index and term proves the whole prefix. A leader that has
  // not noticed this node's restart may announce more than this log still has (F2).
  const { commitIndex, commitTerm } = message;
  checkAgainstCommitted(state, commitIndex, commitTerm);
  if (commitIndex > state.commitIndex && state.termIndex.termAt(commitIndex) === commitTerm) {
    state.commitTo(commitIndex);
  }
  respondToHeartbeat(state, message);
  repeatForwardedReads(state);
  continueRecovery(state);
}

function respondToHeartbeat(state: CoreState, message: Heartbeat): void {
  state.reply({
    kind: 'heartbeatResponse',
    ...state.header(message.from),
    round: message.round,
    wallMs: state.now.wallMs,
    ...(state.lowSpaceSinceMs !== undefined && { isSpaceLow: true }),
    ...(state.recovering && { recovering: true }),
  });
}

export function onAppendEntries(state: CoreState, message: AppendEntries): void {
  follow(state, message.from);
  // The log is about to be replaced, and a write that is queued now would come after the snapshot.
  // When the snapshot is acknowledged, the leader learns where to continue.
  if (state.installing !== undefined) return;
  const { entries, prevLogIndex, prevLogTerm } = message;
  assertContiguous(entries, prevLogIndex);
  checkAppend(state, message);
  const coveredIndex = prevLogIndex + entries.length;
  if (coveredIndex <= state.commitIndex) {
    // Late or duplicate. Every leader has all that is committed here (paper §5.4.3).
    acknowledge(state, message, state.commitIndex);
    return;
  }
  const isKnown = prevLogIndex <= state.commitIndex;
  if (!isKnown && state.termIndex.termAt(prevLogIndex) !== prevLogTerm) {
    rejectAppend(state, message);
    return;
  }
  appendMissing(state, entries);
  state.commitTo(Math.max(state.commitIndex, Math.min(message.commitIndex, coveredIndex)));
  acknowledge(state, message, coveredIndex);
  continueRecovery(state);
}

/** Skips present entries, truncates at the first conflict, and appends the rest (F1). */
function appendMissing(state: CoreState, entries: readonly Entry[]): void {
  let position = 0;
  for (const entry of entries) {
    const isInLog = state.termIndex.termAt(entry.index) === entry.term;
    const isCommitted = entry.index <= state.commitIndex;
    if (!isCommitted && !isInLog) break;
    position += 1;
  }
  const first = entries[position];
  if (first === undefined) return;
  if (first.index <= state.lastIndex) state.truncateFrom(first.index);
  for (const entry of position === 0 ? entries : entries.slice(position)) {
    state.append(entry, entryBytes(entry));
  }
}

/** Acknowledges up to `matchIndex`, holding the response back until that is durable (F3). */
function acknowledge(state: CoreState, message: AppendEntries, matchIndex: LogIndex): void {
  const response = {
    kind: 'appendEntriesResponse' as const,
    from: state.nodeId,
    to: message.from,
    term: state.term,
    fromBoot: state.bootId,
    toBoot: message.fromBoot,
    result: { accepted: true as const, matchIndex },
  };
  if (matchIndex <= state.writes.durableIndex) state.reply(response);
  else state.outbox.sendAfterPersist(response);
}

function rejectAppend(state: CoreState, message: AppendEntries): void {
  // Up to the commit index the logs are the same, so the search never goes below it.
  const from = Math.min(message.prevLogIndex, state.lastIndex);
  const lastMatchIndex = state.termIndex.lastWithTermAtMost(from, message.prevLogTerm) ?? 0;
  const hintIndex = Math.max(lastMatchIndex, state.commitIndex);
  sendRejection(state, message, hintIndex);
}

function sendRejection(state: CoreState, message: AppendEntries, hintIndex: LogIndex): void {
  const hintTerm = state.termIndex.termAt(hintIndex);
  assertThat(hintTerm !== undefined, `hint ${hintIndex} is not in the log`);
  state.reply({
    kind: 'appendEntriesResponse',
    ...state.header(message.from),
    toBoot: message.fromBoot,
    result: { accepted: false, rejectedIndex: message.prevLogIndex, hintIndex, hintTerm },
  });
}

/** The response tells a leader of an earlier term that there is a newer one. */
export function respondToStaleLeader(state: CoreState, message: AppendEntries | Heartbeat): void {
  if (message.kind === 'heartbeat') respondToHeartbeat(state, message);
  else sendRejection(state, message, state.commitIndex);
}

function assertContiguous(entries: readonly Entry[], prevLogIndex: LogIndex): void {
  let expected = prevLogIndex;
  for (const entry of entries) {
    expected += 1;
    assertThat(entry.index === expected, () => `received an append with a hole at ${expected}`);
  }
}

// -------------------------------------------------------------------------------------- snapshots

/** Installs or discards a snapshot that was received into a new state directory, one at a time. */
export function onSnapshotReceived(state: CoreState, from: NodeId, meta: SnapshotMeta): void {
  const known = state.termIndex.termAt(meta.index);
  const isWrong =
    state.role === 'leader' ||
    state.installing !== undefined ||
    !isMember(meta.configuration, state.nodeId) ||
    // The sender was deposed while it flushed the snapshot. This node must not have an entry of a
    // later term than its own.
    meta.term > state.term ||
    (meta.index <= state.commitIndex && known !== undefined && known !== meta.term);
  if (isWrong) {
    state.outbox.emit({ kind: 'discardSnapshot', meta });
    return;
  }
  if (meta.index <= state.commitIndex || known === meta.term) {
    // The snapshot is too old, or the log has all of it already.
    state.outbox.emit({ kind: 'discardSnapshot', meta });
    state.commitTo(meta.index);
    acknowledgeSnapshot(state, from, state.commitIndex);
    return;
  }
  if (state.role !== 'follower') becomeFollower(state, state.term, undefined);
  state.installing = meta;
  state.outbox.emit({ kind: 'installSnapshot', meta });
}

/** Starts the log after the snapshot, and keeps later entries if they still match. */
export function onSnapshotInstalled(state: CoreState, meta: SnapshotMeta): void {
  const expected = state.installing;
  assertThat(
    expected?.index === meta.index && expected.term === meta.term,
    `snapshot ${meta.index} was not being installed`,
  );
  state.installing = undefined;
  if (state.termIndex.termAt(meta.index) === meta.term) {
    state.termIndex.compactTo(meta.index);
    state.window.dropTo(meta.index);
    state.configurations.compactTo(meta.index);
  } else {
    state.termIndex.resetTo(meta.index, meta.term);
    state.window.resetTo(meta.index + 1);
    state.configurations.resetTo(meta.index, meta.configuration);
    state.writes.truncateFrom(meta.index + 1);
  }
  state.writes.installed(meta.index);
  state.lastTimeMs = Math.max(state.lastTimeMs, meta.timeMs);
  state.commitTo(meta.index);
  state.appliedIndex = meta.index;
  acknowledgeSnapshot(state, state.leaderId, meta.index);
  continueRecovery(state);
}

function acknowledgeSnapshot(state: CoreState, to: NodeId | undefined, matchIndex: LogIndex): void {
  const toBoot: BootId | undefined = to === undefined ? undefined : state.boots.get(to);
  if (to === undefined || toBoot === undefined) return;
  const response = {
    kind: 'appendEntriesResponse' as const,
    ...state.header(to),
    toBoot,
    result: { accepted: true as const, matchIndex },
  };
  if (matchIndex <= state.writes.durableIndex) state.reply(response);
  else state.outbox.sendAfterPersist(response);
}

/** The log on disk now begins after `index`. */
export function onCompacted(state: CoreState, index: LogIndex, term: Term): void {
  if (index <= state.termIndex.baseIndex) return;
  // The snapshot being installed has already moved the log's start. `onSnapshotInstalled` does the
  // rest.
  if (state.installing !== undefined && index >= state.installing.index) return;
  assertThat(index <= state.commitIndex, `compaction to ${index} beyond the commit`);
  assertThat(state.termIndex.termAt(index) === term, `compaction to ${index} at the wrong term`);
  state.termIndex.compactTo(index);
  state.window.dropTo(index);
  state.configurations.compactTo(index);
}

// ---------------------------------------------------------------------------------------- recovery

/** Requests and awaits proof that this node has all that it ever acknowledged (F4). */
export function continueRecovery(state: CoreState): void {
  if (!state.recovering) return;
  if (state.writes.recovered) {
    state.recovering = false;
    return;
  }
  const { recoveryIndex } = state;
  if (recoveryIndex === undefined) {
    requestRecoveryIndex(state);
    return;
  }
  if (state.isEndingRecovery) return;
  if (state.commitIndex < recoveryIndex || state.writes.durableIndex < recoveryIndex) return;
  state.isEndingRecovery = true;
  state.outbox.persistRecovered();
}

function requestRecoveryIndex(state: CoreState): void {
  if (state.leaderId === undefined || state.role !== 'follower') return;
  const pending = state.recoveryRequest;
  const { electionTimeoutMs } = state.config;
  if (pending !== undefined && state.nowMs - pending.sentAtMs < electionTimeoutMs) return;
  const requestId = state.nextRequestId();
  state.recoveryRequest = { requestId, sentAtMs: state.nowMs };
  state.send({ kind: 'readIndexRequest', ...state.header(state.leaderId), requestId });
}

/** Returns whether the response belongs to the ReadIndexRequest of a recovery. */
export function onRecoveryIndex(state: CoreState, message: ReadIndexResponse): boolean {
  if (state.recoveryRequest?.requestId !== message.requestId) return false;
  state.recoveryRequest = undefined;
  if (!state.recovering || message.index === undefined) return true;
  state.recoveryIndex = message.index;
  continueRecovery(state);
  return true;
}
