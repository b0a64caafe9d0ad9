// What a port says to a bare socket.

import type { Socket } from 'node:net';

/** Writes `bytes`, and resolves to all that has arrived when the connection ends. */
export function heardUntilClosed(socket: Socket, bytes: string | Buffer = ''): Promise<string> {
  let heard = '';
  socket.on('error', () => socket.destroy());
  socket.on('data', (chunk: Buffer) => {
    heard += chunk.toString('latin1');
  });
  if (bytes.length > 0) socket.write(bytes);
  return new Promise((resolve) => socket.once('close', () => resolve(heard)));
}

/** The beginning of a handshake that announces 16,000 bytes, and then one byte after the other. */
export async function trickleUntilClosed(socket: Socket): Promise<void> {
  const timer = setInterval(() => socket.write('\0'), 20);
  await heardUntilClosed(socket, Buffer.from([0x16, 3, 1, 0x3e, 0x80]));
  clearInterval(timer);
}
