// Decodes a response body by its headers Content-Encoding and Transfer-Encoding.

import { Decompressor } from '../../../shared/compression/decompressor.ts';
import { ResponseReader } from './http1-response.ts';

const CHUNKED_HEAD = Buffer.from('HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n');

export class ResponseDecoder {
  readonly #decompressor: Decompressor;

  constructor(bytesMax: number) {
    this.#decompressor = new Decompressor(bytesMax, dechunked);
  }

  /** Undefined: the body cannot be decoded, or is no longer wanted. Never rejects. */
  decode(coded: Buffer, codings: string, isWanted: () => boolean): Promise<Buffer | undefined> {
    return this.#decompressor.decode(coded, codings.toLowerCase().split(','), isWanted);
  }
}

function dechunked(bytes: Buffer): Buffer | undefined {
  const reader = new ResponseReader();
  const response = Buffer.concat([CHUNKED_HEAD, bytes]);
  try {
    const body = reader.read(response, response.length);
    return reader.isComplete ? (body ?? Buffer.alloc(0)) : undefined;
  } catch {
    return undefined;
  }
}
