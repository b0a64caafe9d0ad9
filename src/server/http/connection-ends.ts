// Node's handling of a disconnect is slow when thousands of clients leave at once, or one with
// thousands of open requests. These wrappers make it cheaper, and spread it over event loop
// iterations.

import type { Socket } from 'node:net';
import type { TimeSlicedQueue } from '../../base/time-sliced-queue.ts';

/**
 * Disables stack traces while the socket closes. Node creates an error for each pending request,
 * and with thousands pipelined, most of the time would go into traces that nobody reads.
 */
export function skipStackTracesOnClose(socket: Socket): void {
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
 * Runs the socket's `end` listeners through `queue`, which defers them to later event loop
 * iterations when there are many. A disconnect in mid-request costs Node 0.25 ms, so 4,000 at once
 * would stall it for a second.
 */
export function paceDisconnect(socket: Socket, queue: TimeSlicedQueue): void {
  const listeners = socket.listeners('end');
  socket.removeAllListeners('end');
  socket.on('end', () => {
    queue.schedule(() => {
      // Skip a closed connection: Node reuses its HTTP parser, which must not get this event.
      if (socket.destroyed) return;
      for (const listener of listeners) listener.call(socket);
    });
  });
}
