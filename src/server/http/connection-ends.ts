// Node's handling of a disconnect is slow when thousands of clients leave at once, or one with
// thousands of open requests. These wrappers make it cheaper, and spread it over event loop
// iterations.

import type { Socket } from 'node:net';
import type { TurnQueue } from '../../base/turn-queue.ts';

/**
 * Disables stack traces while the socket closes. Node creates an error for each pending request,
 * and with thousands pipelined, most of the time would go into traces that nobody reads.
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
 * Runs the socket's `end` listeners through `turns`, which defers them to later event loop
 * iterations when there are many. A disconnect in mid-request costs Node 0.25 ms, so 4,000 at once
 * would stall it for a second.
 */
export function endInTurn(socket: Socket, turns: TurnQueue): void {
  const listeners = socket.listeners('end');
  socket.removeAllListeners('end');
  socket.on('end', () => {
    turns.take(() => {
      // Skip a closed connection: Node reuses its HTTP parser, which must not get this event.
      if (socket.destroyed) return;
      for (const listener of listeners) listener.call(socket);
    });
  });
}
