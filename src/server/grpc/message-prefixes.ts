// Reads the prefixes of a request's messages as the bytes stream by, without buffering. Pure.
//
// Source: gRPC over HTTP/2, public specification.

import { status as Status } from '@grpc/grpc-js';
import type { CallStatus } from './status.ts';

const PREFIX_BYTES = 5;
/**
 * grpc-js has no option against decompressing. A few bytes from anyone would take megabytes of
 * memory, and the threads that write to disk.
 */
const COMPRESSED = {
  code: Status.UNIMPLEMENTED,
  message: 'compression is not supported: send messages uncompressed',
};

export class MessagePrefixes {
  /** The length of the current message, as far as its prefix has arrived. */
  messageBytes = 0;
  /** How many bytes of the current message have arrived, with its prefix. */
  #offset = 0;

  /** Returns the error for a message whose compressed flag is set. */
  read(bytes: Uint8Array): CallStatus | undefined {
    for (let at = 0; at < bytes.length; ) {
      const remainingBytes = PREFIX_BYTES + this.messageBytes - this.#offset;
      let length = 1;
      if (this.#offset === 0 || remainingBytes === 0) {
        const flag = bytes[at] ?? 0;
        if (flag === 1) return COMPRESSED;
        if (flag > 1) return { code: Status.INTERNAL, message: `invalid compressed flag ${flag}` };
        this.#offset = 0;
        this.messageBytes = 0;
      } else if (this.#offset < PREFIX_BYTES) {
        this.messageBytes = 256 * this.messageBytes + (bytes[at] ?? 0);
      } else length = Math.min(remainingBytes, bytes.length - at);
      this.#offset += length;
      at += length;
    }
    return undefined;
  }
}
