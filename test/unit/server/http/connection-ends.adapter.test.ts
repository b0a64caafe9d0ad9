import { Socket } from 'node:net';
import { describe, expect, it } from 'vitest';
import { TimeSlicedQueue } from '../../../../src/base/time-sliced-queue.ts';
import { paceDisconnect } from '../../../../src/server/http/connection-ends.ts';
import { ManualClock } from '../../../support/manual-clock.ts';

/** Connections each of whose ends takes three milliseconds. */
function setUp(names: readonly string[]) {
  const clock = new ManualClock();
  const queue = new TimeSlicedQueue(clock);
  const seen: string[] = [];
  const sockets = names.map((name) => {
    const socket = new Socket({ allowHalfOpen: true });
    socket.on('end', () => {
      seen.push(name);
      clock.stall(3);
    });
    paceDisconnect(socket, queue);
    return socket;
  });
  return { clock, seen, sockets };
}

describe('connections that end at once', () => {
  it('leave the event loop to others after five milliseconds', async () => {
    const { clock, seen, sockets } = setUp(['a', 'b', 'c']);
    for (const socket of sockets) socket.emit('end');
    expect(seen).toEqual(['a', 'b']);
    await clock.advance(0);
    expect(seen).toEqual(['a', 'b', 'c']);
  });

  it('are not spoken of any more once they are closed', async () => {
    const { clock, seen, sockets } = setUp(['a', 'b', 'c', 'd']);
    for (const socket of sockets) socket.emit('end');
    sockets[2]?.destroy();
    await clock.advance(0);
    expect(seen).toEqual(['a', 'b', 'd']);
  });
});
