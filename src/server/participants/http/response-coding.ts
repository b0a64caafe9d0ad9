// Decodes a response body by its headers Content-Encoding and Transfer-Encoding.

import { Decompressor } from '../../../shared/compression/decompressor.ts';

export class ResponseDecoder {
  readonly #decompressor: Decompressor;

  constructor(bytesMax: number) {
    this.#decompressor = new Decompressor(bytesMax, () => undefined);
  }

  /** Undefined: the body cannot be decoded, or is no longer wanted. Never rejects. */
  decode(coded: Buffer, codings: string, isWanted: () => boolean): Promise<Buffer | undefined> {
    return this.#decompressor.decode(coded, codings.toLowerCase().split(','), isWanted);
  }
}
