// What happens when clients go away is Node's doing, and costs it much time when thousands do so at
// once, or one with thousands of requests open. Here it is made cheaper, and interrupted for
// others.

import type { Socket } from 'node:net';
import type { TurnQueue } from '../../base/turn-queue.ts';

/**
 * Node makes an error for each request of a closed connection that has no response yet. A client
 * can have sent thousands in one piece, and most of the time would go into traces of the stack that
 * nobody reads.
 */
export function closeCheaply(socket: Socket): void {
  let { stackTraceLimit } = Error;
  // Node's own listener is between these two.
  socket.prependListener('close', () => {
    stackTraceLimit = Error.stackTraceLimit;
    Error.stackTraceLimit = 0;
  });
  socket.on('close', () => {
    Error.stackTraceLimit = stackTraceLimit;
  });
}

/**
 * A client that leaves in the middle of a request costs Node a quarter of a millisecond. If 4,000
 * did so at the same moment, nobody else would be served for a second. So those who listen for the
 * end of a connection until now are told in a later turn, when there are many.
 */
export function endInTurn(socket: Socket, turns: TurnQueue): void {
  const listeners = socket.listeners('end');
  socket.removeAllListeners('end');
  socket.on('end', () => {
    turns.take(() => {
      // Node gives the parser of a closed connection to another one. It must not be told of this
      // end.
      if (socket.destroyed) return;
      for (const listener of listeners) listener.call(socket);
    });
  });
}
