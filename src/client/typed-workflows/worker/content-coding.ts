// Decompresses a response body. No compression is requested, but some services compress anyway, and
// many put other values into Content-Encoding, such as a character set.
//
// Invariant: bytes that may still be compressed are never returned, because the caller would miss
// a failure that the service reports in the body.

import { isUtf8 } from 'node:buffer';
import { promisify } from 'node:util';
import * as zlib from 'node:zlib';

const GZIP = [zlib.gunzipSync, promisify(zlib.gunzip)] as const;
const ZLIB = [zlib.inflateSync, promisify(zlib.inflate)] as const;
const RAW_DEFLATE = [zlib.inflateRawSync, promisify(zlib.inflateRaw)] as const;
const BROTLI = [zlib.brotliDecompressSync, promisify(zlib.brotliDecompress)] as const;

type Compression = typeof GZIP | typeof BROTLI;

const CODINGS_MAX = 4;
/** Longer bodies are decompressed in the thread pool. */
const SYNC_BYTES_MAX = 16 * 1024;
/** Compressions and ciphers that Node cannot undo. */
const UNSUPPORTED_CODINGS = /zstd|compress|lz|snappy|xz|zip|zlib|brotli|sdch|^dc[bz]$|^aes|^exi$/;
// biome-ignore lint/suspicious/noControlCharactersInRegex: they tell binary data from text.
const CONTROL = /[\0-\x08\x0e-\x1f]/;

/**
 * Returns undefined if the body is corrupt, too large, or in an unknown compression. Never rejects.
 */
export async function decodedBody(
  coded: Uint8Array,
  codings: string,
  bytesMax: number,
): Promise<Buffer | undefined> {
  const labels = codings.toLowerCase().match(/[^\s,]+/g) ?? [];
  if (labels.length > CODINGS_MAX) return undefined;
  let bytes: Buffer | undefined = Buffer.from(coded.buffer, coded.byteOffset, coded.length);
  let previous = '';
  for (const label of labels.reverse()) {
    if (bytes === undefined || bytes.length === 0) break;
    // A proxy may repeat the header without compressing again.
    if (label !== previous || isGzip(bytes)) bytes = await decode(bytes, label, bytesMax);
    previous = label;
  }
  return bytes;
}

async function decode(bytes: Buffer, label: string, bytesMax: number): Promise<Buffer | undefined> {
  const unpack = async ([decodeSync, decodeAsync]: Compression): Promise<Buffer | undefined> => {
    try {
      const limit = { maxOutputLength: bytesMax };
      return bytes.length <= SYNC_BYTES_MAX
        ? decodeSync(bytes, limit)
        : await decodeAsync(bytes, limit);
    } catch {
      return undefined;
    }
  };
  if (label === 'gzip' || label === 'x-gzip' || isGzip(bytes)) return await unpack(GZIP);
  if (label === 'deflate')
    return (await unpack(ZLIB)) ?? ifText(bytes) ?? (await unpack(RAW_DEFLATE));
  if (label === 'br') return ifText(bytes) ?? (await unpack(BROTLI));
  return UNSUPPORTED_CODINGS.test(label) ? ifText(bytes) : bytes;
}

function isGzip(bytes: Buffer): boolean {
  return bytes[0] === 0x1f && bytes[1] === 0x8b;
}

/** Returns the bytes if they are plain text, in which case the Content-Encoding is wrong. */
function ifText(bytes: Buffer): Buffer | undefined {
  return isUtf8(bytes) && !CONTROL.test(bytes.toString('latin1')) ? bytes : undefined;
}
