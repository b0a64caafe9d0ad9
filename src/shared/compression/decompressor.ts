// Decodes a response body (Content-Encoding, Transfer-Encoding). No encoding is requested, but some
// services compress anyway, and many put other values there, such as a character set.
//
// Invariant: a body that may still be compressed is never returned. It could hide the word FAILURE,
// by which a service rejects its step.

import { isUtf8 } from 'node:buffer';
import { promisify } from 'node:util';
import * as zlib from 'node:zlib';

interface Compression {
  /** Input up to this length decompresses in a few milliseconds, whatever its content. */
  readonly syncBytesMax: number;
  readonly decompressSync: (bytes: Buffer, limit: { maxOutputLength: number }) => Buffer;
  readonly decompressAsync: (bytes: Buffer, limit: { maxOutputLength: number }) => Promise<Buffer>;
}

/** Undoes a chunked coding that was applied twice. Undefined if the bytes have none. */
type Dechunk = (bytes: Buffer) => Buffer | undefined;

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
const ZLIB = compression(64, zlib.inflateSync, promisify(zlib.inflate));
const RAW_DEFLATE = compression(64, zlib.inflateRawSync, promisify(zlib.inflateRaw));
const BROTLI = compression(16, zlib.brotliDecompressSync, promisify(zlib.brotliDecompress));

const CODINGS_MAX = 4;
/** Compressions and ciphers that Node cannot undo. */
const UNSUPPORTED_CODINGS =
  /zstd|compress|lz|snappy|xz|zip|zlib|brotli|sdch|^dc[bz]$|^aes|^exi$|^transfer-/;
// biome-ignore lint/suspicious/noControlCharactersInRegex: they tell binary data from text.
const CONTROL = /[\0-\x08\x0e-\x1f]/;

export class Decompressor {
  readonly #bytesMax: number;
  readonly #dechunk: Dechunk | undefined;
  /**
   * Long responses are decompressed one at a time, because a node's write-ahead log uses the same libuv
   * thread pool.
   */
  #last: Promise<unknown> = Promise.resolve();

  constructor(bytesMax: number, dechunk?: Dechunk) {
    this.#dechunk = dechunk;
    this.#bytesMax = bytesMax;
  }

  /**
   * `labels` are the codings in lower case, in the order in which they were applied.
   * Undefined: the body is corrupt, too large, in an unsupported compression, or no longer wanted.
   * Never rejects.
   */
  async decode(
    coded: Buffer,
    labels: readonly string[],
    isWanted: () => boolean = () => true,
  ): Promise<Buffer | undefined> {
    if (labels.length > CODINGS_MAX) return undefined;
    let bytes: Buffer | undefined = coded;
    let previous = '';
    for (const each of labels.toReversed()) {
      if (bytes === undefined || bytes.length === 0) break;
      const label = each.trim();
      // A proxy may repeat the header without compressing again.
      if (label !== previous || isGzip(bytes))
        bytes = await this.#decodeOne(bytes, label, isWanted);
      previous = label;
    }
    return bytes;
  }

  async #decodeOne(
    bytes: Buffer,
    label: string,
    isWanted: () => boolean,
  ): Promise<Buffer | undefined> {
    const unpack = (codec: Compression) => this.#decompress(bytes, codec, isWanted);
    if (label === 'gzip' || label === 'x-gzip' || isGzip(bytes)) return await unpack(GZIP);
    switch (label) {
      case 'deflate':
        return (await unpack(ZLIB)) ?? ifText(bytes) ?? (await unpack(RAW_DEFLATE));
      case 'br':
        return ifText(bytes) ?? (await unpack(BROTLI));
      case 'chunked':
        return this.#dechunk?.(bytes) ?? bytes;
      default:
        return UNSUPPORTED_CODINGS.test(label) ? ifText(bytes) : bytes;
    }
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

function isGzip(bytes: Buffer): boolean {
  return bytes[0] === 0x1f && bytes[1] === 0x8b;
}

/** Returns the body if it is already plain text, which means that its encoding header is wrong. */
function ifText(bytes: Buffer): Buffer | undefined {
  return isUtf8(bytes) && !CONTROL.test(bytes.toString('latin1')) ? bytes : undefined;
}
