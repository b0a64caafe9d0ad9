// The routes that have sent a receipt, and so belong to a service with an SDK. They are a hash table of
// a fixed size in the replicated state.
//
// A full bucket drops its oldest route. That is safe: a call to a route that is not known is parked
// instead of retried, and the route's next receipt adds the route again.

import { hashPayload } from '../transaction/index.ts';
import { type ReadableState, readDocument, writeDocument } from './collections.ts';
import { catalogKey } from './keyspace.ts';
import type { Key, MutableState } from './types.ts';

const COLLECTION = 'receiptRoutes';
const BUCKET_COUNT = 1_024;
const BUCKET_ROUTES_MAX = 8;
const CACHED_MAX = 1_024;

interface Entry {
  readonly bucket: Key;
  /** A URL can have a secret or a person's id, so only its hash is stored. */
  readonly hash: string;
}

const encoder = new TextEncoder();
/** Most calls go to a few routes, so these save the hashing and the decoding of each call. */
const entries = new Map<string, Entry>();
const buckets = new WeakMap<Uint8Array, readonly string[]>();

function entryOf(route: string): Entry {
  let entry = entries.get(route);
  if (entry === undefined) {
    const hash = hashPayload(encoder.encode(route));
    const number = Number.parseInt(hash.slice(0, 4), 16) % BUCKET_COUNT;
    entry = { bucket: catalogKey(COLLECTION, String(number)), hash };
    if (entries.size === CACHED_MAX) entries.clear();
    entries.set(route, entry);
  }
  return entry;
}

function hashesIn(state: ReadableState, bucket: Key): readonly string[] {
  const bytes = state.get(bucket);
  if (bytes === undefined) return [];
  let hashes = buckets.get(bytes);
  if (hashes === undefined) {
    hashes = readDocument(state, bucket) as readonly string[];
    buckets.set(bytes, hashes);
  }
  return hashes;
}

export function sendsReceipts(state: ReadableState, route: string): boolean {
  const { bucket, hash } = entryOf(route);
  return hashesIn(state, bucket).includes(hash);
}

export function addReceiptRoute(state: Pick<MutableState, 'get' | 'put'>, route: string): void {
  const { bucket, hash } = entryOf(route);
  const hashes = hashesIn(state, bucket);
  if (!hashes.includes(hash))
    writeDocument(state, bucket, [...hashes, hash].slice(-BUCKET_ROUTES_MAX));
}
