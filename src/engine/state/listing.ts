// Pages through transactions, newest first. It merges the (status, type) ranges of two listing
// indexes: that of the live state (LevelDB), and that of the history (docs/reference/glossary.md). The cursor
// (creation time, gid) is immutable, so a transaction is seen exactly once, unless its status
// enters or leaves the filter.

import {
  isFinal,
  TRANSACTION_STATUSES,
  TRANSACTION_TYPES,
  type TransactionState,
  type TransactionStatus,
  type TransactionType,
} from '../transaction/index.ts';
import { inHistory } from './history.ts';
import {
  gidBytes,
  gidOfBytes,
  gidOfListingSortKey,
  type KeyRange,
  listingPrefix,
  listingSortKey,
  newestFirst,
  stateKey,
  termPrefix,
  topicRange,
} from './keyspace.ts';
import { decodeTopic, type Topic } from './topic-codec.ts';
import type { Key } from './types.ts';

export interface ListQuery {
  readonly status: TransactionStatus | undefined;
  readonly type: TransactionType | undefined;
  /** Both bounds of the creation time are inclusive. */
  readonly createdFromMs: number | undefined;
  readonly createdToMs: number | undefined;
  /** The cursor. Empty: start at the newest. */
  readonly position: string;
}

/** The ranges to read in one tick, `limit` + 1 keys of each. Undefined: invalid cursor. */
export function listRanges(query: ListQuery): readonly KeyRange[] | undefined {
  const types = query.type === undefined ? TRANSACTION_TYPES : [query.type];
  return rangesOf(query, 'listing', (status) => types.map((type) => listingPrefix(status, type)));
}

/** As `listRanges`, for a search term (a hashed name or label). The search index has no types. */
export function termRanges(
  term: string,
  query: Omit<ListQuery, 'type'>,
): readonly KeyRange[] | undefined {
  return rangesOf(query, 'term', (status) => [termPrefix(term, status)]);
}

function rangesOf(
  query: Omit<ListQuery, 'type'>,
  index: 'listing' | 'term',
  prefixesOf: (status: TransactionStatus) => readonly string[],
): readonly KeyRange[] | undefined {
  const after = query.position === '' ? '' : decodePosition(query.position);
  if (after === undefined) return undefined;
  let start = query.createdToMs === undefined ? '' : newestFirst(query.createdToMs);
  if (after > start) start = after;
  // Keys of the oldest wanted millisecond sort below the millisecond before it.
  const end = query.createdFromMs === undefined ? undefined : endOf(query.createdFromMs);
  const ranges: KeyRange[] = [];
  for (const status of query.status === undefined ? TRANSACTION_STATUSES : [query.status]) {
    for (const prefix of prefixesOf(status)) {
      const lt = end === undefined ? `${prefix}\xff\xff\xff\xff\xff\xff\xff` : prefix + end;
      const range = { gte: prefix + start, lt };
      if (range.gte >= lt) continue;
      ranges.push(range);
      if (isFinal(status)) ranges.push(inHistory(range, index));
    }
  }
  return ranges;
}

/** Makes a page of the keys that were read. `nextPosition` is empty when nothing follows. */
export function mergeListing(
  keysOfRanges: readonly (readonly Key[])[],
  limit: number,
): { readonly gids: readonly string[]; readonly nextPosition: string } {
  const entries = listingEntries(keysOfRanges.flat(), limit + 1);
  const page = entries.slice(0, limit);
  return {
    gids: page.map(({ gid }) => gid),
    nextPosition: entries.length <= limit ? '' : (page.at(-1)?.position ?? ''),
  };
}

/** A transaction in a list, and the cursor just after it. */
export interface ListEntry {
  readonly gid: string;
  readonly position: string;
}

/**
 * The first `limit` entries for keys from several ranges. A transaction that is both live and in
 * the history has the same sort key in both, and appears once.
 */
function listingEntries(keys: readonly Key[], limit: number): readonly ListEntry[] {
  return [...new Set(keys.map(listingSortKey))].sort().slice(0, limit).map(listEntryOf);
}

/** `sortKey`: a creation time and a gid, encoded as in an index key. */
export function listEntryOf(sortKey: string): ListEntry {
  return { gid: gidOfListingSortKey(sortKey), position: toOpaque(sortKey) };
}

/**
 * The gids with this prefix after the cursor, live and in the history. Undefined: invalid cursor.
 */
export function gidPrefixRanges(prefix: string, position: string): readonly KeyRange[] | undefined {
  const live = stateRange(prefix, position);
  return live && [live, inHistory(live, 'gid')];
}

function stateRange(prefix: string, position: string): KeyRange | undefined {
  const first = stateKey(prefix);
  // UTF-8 never has this byte.
  const lt = `${first}\xff`;
  if (position === '') return { gte: first, lt };
  const last = fromOpaque(position);
  return last !== undefined && last >= first && last < lt ? { gte: `${last}\x00`, lt } : undefined;
}

/** The first `limit` entries for keys from `gidPrefixRanges`. */
export function gidEntries(keys: readonly Key[], limit: number): readonly ListEntry[] {
  const names = [...new Set(keys.map((key) => key.slice(1)))].sort().slice(0, limit);
  return names.map(gidOfBytes).map((gid) => ({ gid, position: toOpaque(stateKey(gid)) }));
}

/** The cursor just after a transaction, for a page that ends early. */
export function positionAfter({ gid, createTimeMs }: TransactionState): string {
  return toOpaque(newestFirst(createTimeMs) + gidBytes(gid));
}

function endOf(createdFromMs: number): string {
  return createdFromMs <= 0 ? '\xff\xff\xff\xff\xff\xff\xff' : newestFirst(createdFromMs - 1);
}

const TIME_BYTES = 6;

/** The sort key just after the entry that the cursor names. */
function decodePosition(position: string): string | undefined {
  const sortKey = fromOpaque(position);
  // Every cursor that was issued holds a creation time and a gid.
  if (sortKey === undefined || sortKey.length <= TIME_BYTES) return undefined;
  try {
    if (gidBytes(gidOfListingSortKey(sortKey)) !== sortKey.slice(TIME_BYTES)) return undefined;
  } catch {
    return undefined;
  }
  return `${sortKey}\x00`;
}

// ------------------------------------------------------------------------------------------------
// Pages through topics by name. The cursor is the last name, so a scan is stable under changes.

export interface TopicPage {
  readonly topics: readonly Topic[];
  /** Empty when nothing follows. */
  readonly nextPosition: string;
}

/** The range to read, `limit` + 1 topics of it. Undefined: invalid cursor. */
export function topicPageRange(position: string): KeyRange | undefined {
  if (position === '') return topicRange();
  const bytes = fromOpaque(position);
  if (bytes === undefined) return undefined;
  try {
    const name = gidOfBytes(bytes);
    return gidBytes(name) === bytes ? topicRange(name) : undefined;
  } catch {
    // The bytes are not UTF-8.
    return undefined;
  }
}

/** `isTruncated`: reading ended early, so more topics may follow. */
export function topicPage(
  pairs: readonly (readonly [Key, Uint8Array])[],
  limit: number,
  isTruncated = false,
): TopicPage {
  const topics = pairs.slice(0, limit).map(([key, bytes]) => decodeTopic(nameOf(key), bytes));
  const last = topics.at(-1);
  const more = (isTruncated || pairs.length > limit) && last !== undefined;
  return { topics, nextPosition: more ? positionAfterTopic(last) : '' };
}

/** The cursor just after a topic, for a page that ends early. */
export function positionAfterTopic({ name }: Topic): string {
  return toOpaque(gidBytes(name));
}

function nameOf(key: Key): string {
  return gidOfBytes(key.slice(1));
}

// ------------------------------------------------------------------------------------------------
// The cursor that clients get: opaque, URL-safe and versioned.

const VERSION = '1';

/** `bytes` as a latin1 string. */
function toOpaque(bytes: string): string {
  return VERSION + btoa(bytes).replaceAll('+', '-').replaceAll('/', '_').replace(/=+$/, '');
}

/** Undefined: the cursor is not from `toOpaque`. */
function fromOpaque(position: string): string | undefined {
  if (!/^1[A-Za-z0-9_-]+$/.test(position)) return undefined;
  try {
    return atob(position.slice(1).replaceAll('-', '+').replaceAll('_', '/'));
  } catch {
    return undefined;
  }
}
