// A node's HTTP port over a coordinator that responds as told, and a client that sends any bytes.

import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { onTestFinished } from 'vitest';
import { testApi } from '../unit/server/fakes.ts';

interface Conversation {
  readonly statuses: readonly number[];
  /** All responses, without their dates. */
  readonly text: string;
}

/** It closes with the test. */
export async function startHttpPort(flags: Readonly<Record<string, string>> = {}) {
  const test = testApi({ flags });
  const { port } = await test.api.listen({ host: '127.0.0.1', port: 0 });
  onTestFinished(() => test.api.close());

  /**
   * One at a time. Each piece is a read of its own. It lasts until the server closes the connection;
   * with `ends`, the client ends its side when all requests have their responses.
   */
  async function converse(pieces: readonly Buffer[], ends = false): Promise<Conversation> {
    const accepted = once(test.api.app.server, 'connection') as Promise<[Socket]>;
    const socket = connect({ port, host: '127.0.0.1', noDelay: true }).on('error', () => undefined);
    const closed = new Promise((resolve) => socket.on('close', resolve));
    let text = '';
    socket.on('data', (bytes) => (text += bytes.toString('latin1')));
    const [own] = await accepted;
    let unreadBytes = 0;
    own.on('data', (bytes: Buffer) => (unreadBytes -= bytes.length));
    for (const piece of pieces) {
      if (!own.writable) break;
      unreadBytes = piece.length;
      socket.write(piece);
      while (unreadBytes > 0 && !own.destroyed) await nextTurn();
      // Without a socket, the fake coordinator needs only turns of the event loop.
      if (ends) await settled(own);
    }
    if (ends) socket.end();
    await closed;
    const statuses = [...text.matchAll(/HTTP\/1\.1 (\d{3}) /g)].map(([, code]) => Number(code));
    return { statuses, text: text.replace(/^Date: .*\r\n/gm, '') };
  }

  return { ...test, port, converse };
}

/** Resolves when the server has written nothing for some turns. */
async function settled(socket: Socket): Promise<void> {
  for (let quietCount = 0; quietCount < 8 && !socket.destroyed; quietCount += 1) {
    const { bytesWritten } = socket;
    await nextTurn();
    if (socket.bytesWritten !== bytesWritten) quietCount = 0;
  }
}
