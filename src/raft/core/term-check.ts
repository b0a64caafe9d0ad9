// Checks the term of every incoming message, and its boot id, which counts the sender's starts.
//
// Invariants
//   B1. Once a message from a node's newer boot has arrived, those from its older boots are
//       dropped.
//   B2. A message of an older term is never treated like one of the current term. If its sender
//       could go on forever without knowing (an old leader or candidate), the response carries the
//       current term.
//   B3. A pre-vote never changes a term. A refusal by a node with a newer term does.
//
// Source: Raft paper §5.1; Ongaro's thesis §9.6.

import { becomeFollower } from './become-follower.ts';
import { isSticky, onPreVote, onPreVoteResponse, refuseVote, retryLater } from './election.ts';
import { respondToStaleLeader } from './follower.ts';
import { onPeerReboot } from './leader.ts';
import { refuseReadRequest } from './read-index.ts';
import type { CoreState } from './state.ts';
import { isTransferElectionAllowed } from './transfer.ts';
import type { Message } from './types.ts';

/** Whether the message is to be handled as one of the current term. */
export function admit(state: CoreState, message: Message): boolean {
  if (message.to !== state.nodeId || message.from === state.nodeId) return false;
  if (!noteBoot(state, message)) return false;
  if (message.term < state.term) {
    respondToOlderTerm(state, message);
    return false;
  }
  return message.term === state.term || adoptNewer(state, message);
}

function noteBoot(state: CoreState, message: Message): boolean {
  const known = state.boots.get(message.from);
  if (known === message.fromBoot) return true;
  if (known !== undefined && message.fromBoot < known) return false;
  state.boots.set(message.from, message.fromBoot);
  if (state.leader !== undefined) onPeerReboot(state, state.leader, message.from);
  return true;
}

/** Handles a message of a newer term, and returns whether to process it further. */
function adoptNewer(state: CoreState, message: Message): boolean {
  switch (message.kind) {
    case 'preVote':
      return true;
    case 'preVoteResponse':
      if (message.granted) return true;
      retryLater(state, message.term);
      return false;
    case 'requestVote': {
      // Leader stickiness (thesis §4.2.3): the request is ignored while a leader seems alive.
      if (isSticky(state, message.from) && !isTransferElectionAllowed(state, message)) return false;
      // Only a vote for another node may reset the election timer.
      const dueMs = state.role === 'leader' ? Number.POSITIVE_INFINITY : state.electionDeadlineMs;
      becomeFollower(state, message.term, undefined);
      state.electionDeadlineMs = Math.min(state.electionDeadlineMs, dueMs);
      return true;
    }
    case 'appendEntries':
    case 'heartbeat':
      becomeFollower(state, message.term, message.from);
      return true;
    case 'requestVoteResponse':
    case 'appendEntriesResponse':
    case 'heartbeatResponse':
    case 'timeoutNow':
    case 'readIndexRequest':
    case 'readIndexResponse':
      becomeFollower(state, message.term, undefined);
      return true;
  }
}

function respondToOlderTerm(state: CoreState, message: Message): void {
  switch (message.kind) {
    case 'appendEntries':
    case 'heartbeat':
      respondToStaleLeader(state, message);
      return;
    case 'preVote':
      onPreVote(state, message);
      return;
    case 'preVoteResponse':
      // A node with an older term has refused. The message's `round` shows whether that is stale.
      if (!message.granted) onPreVoteResponse(state, message);
      return;
    case 'requestVote':
      refuseVote(state, message);
      return;
    case 'readIndexRequest':
      // The requester is behind. It adopts the term of the refusal, and retries.
      refuseReadRequest(state, message);
      return;
    case 'requestVoteResponse':
    case 'appendEntriesResponse':
    case 'heartbeatResponse':
    case 'timeoutNow':
    case 'readIndexResponse':
      return;
  }
}
