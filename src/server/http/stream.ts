// A streamed response, for one that is unbounded or too large for memory.
//
// Owns: making it no faster than it is read, and letting go of it whatever becomes of the client.

import type { ServerResponse } from 'node:http';
import { pipeline } from 'node:stream/promises';

export interface Stream {
  readonly headers?: Readonly<Record<string, string>>;
  readonly pieces: AsyncIterable<Uint8Array | string>;
  /** Called once, also if no piece was taken. */
  readonly close: (wasSent: boolean) => Promise<void> | void;
}

/**
 * If producing a chunk fails, this rejects and the connection is aborted, so that the client cannot
 * mistake a partial response for a complete one.
 */
export async function sendStream(
  stream: Stream,
  response: ServerResponse,
  headers: Readonly<Record<string, string>>,
  pieceTaken: () => void,
): Promise<void> {
  async function* counted(): AsyncGenerator<Uint8Array | string, void> {
    for await (const piece of stream.pieces) {
      yield piece;
      pieceTaken();
    }
  }
  let wasSent = false;
  try {
    if (response.req.socket.destroyed) return;
    response.writeHead(200, { ...headers, 'cache-control': 'no-store', ...stream.headers });
    await pipeline(counted(), response);
    wasSent = true;
  } catch (error) {
    response.destroy();
    const hasLeft = (error as NodeJS.ErrnoException).code === 'ERR_STREAM_PREMATURE_CLOSE';
    if (!hasLeft) throw error;
  } finally {
    await stream.close(wasSent);
  }
}
