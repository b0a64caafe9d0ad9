// Decodes a response body as its headers Content-Encoding and Transfer-Encoding say. No compression
// is requested, but some services compress anyway.
//
// Invariant: a body that may still be compressed is never returned. It could hide the word FAILURE
// or ONGOING, and so turn its response into another result.

import { promisify } from 'node:util';
import * as zlib from 'node:zlib';

interface Compression {
  /** Input up to this length decompresses in a few milliseconds, whatever its content. */
  readonly syncBytesMax: number;
  readonly decompressSync: (bytes: Buffer, limit: { maxOutputLength: number }) => Buffer;
  readonly decompressAsync: (bytes: Buffer, limit: { maxOutputLength: number }) => Promise<Buffer>;
}

const KIB = 1024;
const compression = (
  syncKib: number,
  decompressSync: Compression['decompressSync'],
  decompressAsync: Compression['decompressAsync'],
) => ({
  syncBytesMax: syncKib * KIB,
  decompressSync,
  decompressAsync,
});
const GZIP = compression(64, zlib.gunzipSync, promisify(zlib.gunzip));
const COMPRESSIONS: ReadonlyMap<string, Compression> = new Map([
  ['gzip', GZIP],
  ['x-gzip', GZIP],
  ['deflate', compression(64, zlib.inflateSync, promisify(zlib.inflate))],
  ['br', compression(16, zlib.brotliDecompressSync, promisify(zlib.brotliDecompress))],
]);

const CODINGS_MAX = 4;
/** What services put into Content-Encoding although it changes no byte of ASCII, such as a character set. */
const NO_CODING =
  /^(?:identity|none|binary|[78]bit|utf-?8|(?:us-)?ascii|latin-?1|iso-?8859-\d+|(?:windows-|cp)125\d|gbk|gb2312|gb18030|big5|shift_jis|euc-(?:jp|kr))$/;

/** The character sets in which ASCII has other bytes. */
const NOT_ASCII_CHARSET =
  /charset\s*=\s*"?(?:utf-?(?:7|16|32)|ucs-?[24]|unicode|iso-10646|ebcdic|(?:ibm|cp)-?0*(?:37|500|1047|114\d))[\w-]*/i;

/**
 * Lists what has been applied to a body, in the form of Content-Encoding. A character set that is
 * not compatible with ASCII counts as a coding that cannot be undone, because it hides the same words.
 */
export function codingHeaderOf(contentType: string, codings: string): string {
  const charset = NOT_ASCII_CHARSET.exec(contentType)?.[0].replaceAll(/[\s"]/g, '');
  return charset === undefined ? codings : `${charset},${codings}`;
}

/** The codings that a header names, in lower case, and in the order in which they were applied. */
export function codingsIn(header: string): readonly string[] {
  return (header.toLowerCase().match(/[^\s,]+/g) ?? []).filter((label) => !NO_CODING.test(label));
}

/**
 * Whether a body that its header calls decoded is still in gzip. Without the header, such bytes are
 * the content itself, such as a file.
 */
export function isStillCompressed(bytes: Uint8Array, header: string): boolean {
  return bytes[0] === 0x1f && bytes[1] === 0x8b && /[^\s,]/.test(header);
}

export class Decompressor {
  readonly #bytesMax: number;
  /**
   * Long responses are decompressed one at a time, because a node's write-ahead log uses the same libuv
   * thread pool.
   */
  #last: Promise<unknown> = Promise.resolve();

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /**
   * `header` lists the codings. Undefined: the body is not what they say, is too large, has an
   * unknown coding, or is no longer wanted. Never rejects.
   */
  async decode(
    coded: Buffer,
    header: string,
    isWanted: () => boolean = () => true,
  ): Promise<Buffer | undefined> {
    if (coded.length === 0) return coded;
    const codings = codingsIn(header);
    if (codings.length > CODINGS_MAX) return undefined;
    let bytes: Buffer | undefined = coded;
    for (const coding of codings.toReversed()) {
      const codec = COMPRESSIONS.get(coding);
      bytes = bytes && codec && (await this.#decompress(bytes, codec, isWanted));
    }
    return bytes === undefined || isStillCompressed(bytes, header) ? undefined : bytes;
  }

  async #decompress(
    bytes: Buffer,
    codec: Compression,
    isWanted: () => boolean,
  ): Promise<Buffer | undefined> {
    const limit = { maxOutputLength: this.#bytesMax };
    try {
      if (bytes.length <= codec.syncBytesMax) return codec.decompressSync(bytes, limit);
      const unpacked = this.#last.then(() =>
        isWanted() ? codec.decompressAsync(bytes, limit) : undefined,
      );
      this.#last = Promise.allSettled([unpacked]).then(() => undefined);
      return await unpacked;
    } catch {
      return undefined;
    }
  }
}
