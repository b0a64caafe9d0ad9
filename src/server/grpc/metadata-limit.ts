// Limits how much gRPC metadata is parsed. HPACK expands a few bytes to kilobytes, and the library
// splits all of it on arrival, so 37 kB on one connection could take 4 GB. Assent needs only the
// protocol's own keys.

import type { IncomingHttpHeaders } from 'node:http';

/** What gRPC recommends to servers. */
const METADATA_LENGTH_MAX = 8 * 1024;
/** The library makes a buffer of every part of a binary value, and a comma is enough for a part. */
const BINARY_WEIGHT = 32;
/** They decide how a call goes on. */
const PROTOCOL_HEADERS: ReadonlySet<string> = new Set([
  'content-type',
  'grpc-accept-encoding',
  'grpc-encoding',
  'grpc-timeout',
]);

function lengthOf(value: unknown): number {
  if (typeof value === 'string') return value.length;
  if (!Array.isArray(value)) return 0;
  return value.reduce((sum: number, part: unknown) => sum + lengthOf(part), 0);
}

/** All headers, or only those of the protocol when there are too many. */
function withinLimit(headers: IncomingHttpHeaders): IncomingHttpHeaders {
  let length = 0;
  for (const name in headers) {
    const weight = name.endsWith('-bin') ? BINARY_WEIGHT : 1;
    length += name.length + weight * lengthOf(headers[name]);
  }
  if (length <= METADATA_LENGTH_MAX) return headers;
  return Object.fromEntries(
    Object.entries(headers).filter(
      ([name, value]) => PROTOCOL_HEADERS.has(name) && lengthOf(value) <= METADATA_LENGTH_MAX,
    ),
  );
}

/**
 * Refuses compressed requests: a decompression bomb would occupy the threads that write to disk.
 * The library reports any name but its own two as unknown.
 */
function withoutCompression(headers: IncomingHttpHeaders): IncomingHttpHeaders {
  const encoding = headers['grpc-encoding'];
  if (encoding === undefined || encoding === 'identity') return headers;
  return { ...headers, 'grpc-encoding': 'any: send messages uncompressed' };
}

export function boundedMetadata(headers: IncomingHttpHeaders): IncomingHttpHeaders {
  return withinLimit(withoutCompression(headers));
}
