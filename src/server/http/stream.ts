// Streams a large or unbounded response with backpressure, and always releases its source.

import type { ServerResponse } from 'node:http';
import { pipeline } from 'node:stream/promises';

export interface Stream {
  readonly headers?: Readonly<Record<string, string>>;
  readonly pieces: AsyncIterable<Uint8Array | string>;
  /** Called once, even if no chunk of `pieces` was consumed. */
  readonly close: (wasSent: boolean) => Promise<void> | void;
}

/** If a chunk fails, rejects and aborts the connection, so the response cannot look complete. */
export async function sendStream(
  stream: Stream,
  response: ServerResponse,
  headers: Readonly<Record<string, string>>,
  onChunkConsumed: () => void,
): Promise<void> {
  async function* counted(): AsyncGenerator<Uint8Array | string, void> {
    for await (const piece of stream.pieces) {
      yield piece;
      onChunkConsumed();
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
    const hasClientDisconnected =
      (error as NodeJS.ErrnoException).code === 'ERR_STREAM_PREMATURE_CLOSE';
    if (!hasClientDisconnected) throw error;
  } finally {
    await stream.close(wasSent);
  }
}
