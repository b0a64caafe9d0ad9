// How gRPC puts a message on a stream, in requests and responses alike.

import type { Headers } from './fields.ts';
import type { Http2Stream } from './stream.ts';

/** Before each message: whether it is compressed, and its length in four bytes. */
export const MESSAGE_PREFIX_BYTES = 5;
/** A longer message is written by itself and not copied after its prefix. */
const COPIED_BYTES_MAX = 16 * 1024;

/** Sends the only message of a stream, and ends it. */
export function sendMessage(stream: Http2Stream, message: Uint8Array, trailers?: Headers): void {
  const isCopied = message.length <= COPIED_BYTES_MAX;
  const bytes = Buffer.allocUnsafe(MESSAGE_PREFIX_BYTES + (isCopied ? message.length : 0));
  bytes[0] = 0;
  bytes.writeUInt32BE(message.length, 1);
  if (isCopied) bytes.set(message, MESSAGE_PREFIX_BYTES);
  else stream.write(bytes);
  stream.end(isCopied ? bytes : message, trailers);
}
