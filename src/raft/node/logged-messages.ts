// Debug logging of election messages. Other messages are too frequent to log.

import type { Logger } from '../../base/ports.ts';
import type { Message } from '../core/index.ts';

export function logElectionMessage(logger: Logger, message: Message): void {
  const { kind: type, from, term } = message;
  if (message.kind === 'preVote' || message.kind === 'requestVote') {
    logger.debug({ type, from, term, lastIndex: message.lastLogIndex }, 'a node asks for a vote');
  } else if (message.kind === 'preVoteResponse' || message.kind === 'requestVoteResponse') {
    const outcome = message.granted ? 'granted' : 'refused';
    logger.debug({ type, from, term, outcome }, 'a node has answered the request for its vote');
  } else if (message.kind === 'timeoutNow') {
    logger.debug({ from, term }, 'the leader asks this node to take over');
  }
}
