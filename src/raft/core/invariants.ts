// Asserts the invariants of one node's Raft core. `checkAlways` is cheap and runs in production;
// `checkAll` is for tests. The simulator checks the invariants between nodes.

import { assertThat } from './assert.ts';
import { entryBytes } from './log/window.ts';
import { isVoter, memberIds } from './membership.ts';
import type { CoreState } from './state.ts';
import type { LogIndex, Term } from './types.ts';

/** Values that may never decrease, as they were after the last step. */
export interface HighWaterMarks {
  term: Term;
  commitIndex: LogIndex;
}

export function checkAlways(state: CoreState, marks: HighWaterMarks): void {
  const { termIndex, writes, commitIndex } = state;
  assertThat(state.term >= marks.term, 'term never decreases');
  assertThat(commitIndex >= marks.commitIndex, 'commitIndex never decreases');
  assertThat(commitIndex <= termIndex.lastIndex, 'commitIndex ≤ lastIndex');
  assertThat(termIndex.baseIndex <= commitIndex, 'the base is committed');
  assertThat(writes.durableIndex <= termIndex.lastIndex, 'durableIndex ≤ lastIndex');
  assertThat(state.appliedIndex <= commitIndex, 'appliedIndex ≤ commitIndex');
  assertThat(termIndex.lastTerm <= state.term, 'no entry is of a later term than this node');
  assertThat((state.role === 'leader') === (state.leader !== undefined), 'leaders lead');
  if (state.role === 'leader') {
    assertThat(state.leaderId === state.nodeId, 'a leader points at itself');
    assertThat(state.vote === state.nodeId, 'a leader voted for itself');
    assertThat(state.installing === undefined, 'a leader never installs a snapshot');
  }
  marks.term = state.term;
  marks.commitIndex = commitIndex;
}

export function checkAll(state: CoreState): void {
  checkTermIndex(state);
  checkWindow(state);
  checkProgress(state);
  const { configuration } = state;
  const members = memberIds(configuration);
  assertThat(
    configuration.learners.every((id) => !isVoter(configuration, id)),
    'learners have no vote',
  );
  assertThat(members.length > 0 || state.commitIndex === 0, 'somebody belongs to the cluster');
  assertThat(state.forwarded.count <= state.config.pendingReadsMax, 'forwarded reads are bounded');
}

function checkTermIndex(state: CoreState): void {
  let term = state.termIndex.baseTerm;
  let first = state.termIndex.baseIndex;
  for (const run of state.termIndex.runs) {
    assertThat(run.first > first, 'term runs ascend');
    assertThat(run.term >= term, 'terms never decrease');
    assertThat(run.first <= state.termIndex.lastIndex, 'term runs lie within the log');
    first = run.first;
    term = run.term;
  }
}

function checkWindow(state: CoreState): void {
  const { window, termIndex } = state;
  assertThat(window.nextIndex === termIndex.lastIndex + 1, 'the window ends where the log ends');
  const entries = window.slice(window.firstIndex, window.nextIndex) ?? [];
  let bytes = 0;
  for (const [position, entry] of entries.entries()) {
    assertThat(entry.index === window.firstIndex + position, 'cached entries are contiguous');
    assertThat(termIndex.termAt(entry.index) === entry.term, 'cached entries have the log’s terms');
    bytes += entryBytes(entry);
  }
  assertThat(bytes === window.bytes, 'the window counts its bytes');
  assertThat(
    window.firstIndex <= state.writes.durableIndex + 1,
    'what is not durable is in the window',
  );
}

function checkProgress(state: CoreState): void {
  const { leader, config } = state;
  if (leader === undefined) return;
  const expected = [...memberIds(state.configuration), ...leader.removedPeers.keys()];
  const others = expected.filter((id) => id !== state.nodeId);
  assertThat(
    others.length === leader.peers.length && others.every((id) => leader.progress.has(id)),
    'the log goes to the members and to those that are leaving',
  );
  for (const peer of leader.peers) {
    assertThat(peer.matchIndex < peer.nextIndex, 'matchIndex < nextIndex');
    assertThat(peer.nextIndex <= state.lastIndex + 1, 'nextIndex ≤ lastIndex + 1');
    assertThat(
      peer.inflights.count <= config.inflightAppendsMax + config.pacedAppendsMax,
      'appends in flight are bounded',
    );
    assertThat(
      peer.inflights.count <= 1 || peer.inflights.bytes <= config.inflightBytesMax,
      'bytes in flight are bounded',
    );
    assertThat(peer.state === 'replicate' || peer.inflights.count === 0, 'only pipelines are full');
    assertThat(
      peer.state !== 'snapshot' || peer.streamingTo !== undefined,
      'a snapshot is on its way',
    );
  }
  assertThat(leader.reads.count <= config.pendingReadsMax, 'pending reads are bounded');
  if (state.commitIndex === state.lastIndex) {
    assertThat(leader.uncommitted.bytes === 0, 'nothing uncommitted counts nothing');
  }
}
