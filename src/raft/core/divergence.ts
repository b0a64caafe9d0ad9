// Detects that the leader's log contradicts what this node knows to be committed. Raft rules that
// out (paper §5.4.3), unless a quorum has lost entries because its disks were rolled back.
//
// Invariant
//   DV1. A follower that detects this stops before it acknowledges or changes anything. Its log may
//        hold the only copy of writes that were acknowledged to clients.

import type { CoreState } from './state.ts';
import type { AppendEntries, LogIndex, Term } from './types.ts';

export class DivergedLogError extends Error {
  override readonly name = 'DivergedLogError';
}

/** The leader has an entry of `term` at `index`. @throws {DivergedLogError} */
export function checkAgainstCommitted(state: CoreState, index: LogIndex, term: Term): void {
  if (index === 0 || index > state.commitIndex) return;
  const { termIndex } = state;
  const localTerm = termIndex.termAt(index);
  // The term of a compacted entry is unknown, but terms never decrease.
  if (localTerm === undefined ? term <= termIndex.baseTerm : term === localTerm) return;
  throw new DivergedLogError(`the leader has another entry at the committed index ${index}`);
}

/**
 * If two logs agree at an index, they agree before it. So of the message's entries, only the last
 * one that this node has committed is checked.
 */
export function checkAppend(state: CoreState, message: AppendEntries): void {
  const { prevLogIndex, entries } = message;
  checkAgainstCommitted(state, message.commitIndex, message.commitTerm);
  checkAgainstCommitted(state, prevLogIndex, message.prevLogTerm);
  if (prevLogIndex >= state.commitIndex) return;
  const last = entries[Math.min(entries.length, state.commitIndex - prevLogIndex) - 1];
  if (last !== undefined) checkAgainstCommitted(state, last.index, last.term);
}
