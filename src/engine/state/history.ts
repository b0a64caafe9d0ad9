// The history: finished transactions, each as one immutable record outside the live state.
//
// Invariants
//   HR1. A record is written once. A later change, such as a late result, makes a live copy, which
//        shadows it. That copy is not deleted before the record has expired.
//   HR2. A record whose expiry is at or below the watermark does not exist, wherever its bytes
//        still lie. The watermark never goes back, and is never ahead of cluster time.
//   HR3. A record enters with an expiry after the time of its entry. So what has expired by an
//        applied time is final, and can be examined outside of a command.
//
//   0x11                                  the watermark. Absent: the cluster keeps no history yet
//   0xfa gid                              a record; for `put` and `get`
// The store derives four indexes from each record. They are read only as ranges:
//   0xfb expiry gid                       the record
//   0xfc gid                              its expiry
//   0xfd status type ~createTime gid      its expiry; in the order of the live listing
//   0xfd 0x80 term status ~createTime gid its expiry; one for each term of the record (terms.ts)
//
//   record = expiry u48 · version u8 · status u8 · type u8 · createTime u48 · endTime u48 ·
//            length of the definition u32 · terms · definition · state
//   terms  = nothing in version 1; in version 2, their count u8 and each term

import {
  TRANSACTION_STATUSES,
  TRANSACTION_TYPES,
  type Transaction,
  type TransactionStatus,
} from '../transaction/index.ts';
import { allocateBytes, codeOf, enumValueOf, FormatError } from './format.ts';
import {
  createTimeInListing,
  gidBytes,
  gidOfBytes,
  gidOfStateKey,
  type KeyRange,
  listingOrder,
  newestFirst,
  TERM_BYTES,
  u48,
} from './keyspace.ts';
import type { Key, MutableState } from './types.ts';

export const WATERMARK_KEY: Key = '\x11';
const RECORD = '\xfa';
const BY_EXPIRY = '\xfb';
const BY_GID = '\xfc';
const BY_LISTING = '\xfd';
/** Sorts after the listing of every status. The next first byte is taken (history/pieces.ts). */
const BY_TERM = '\xfd\x80';

/** All keys of these indexes. Those of the live state are below them. */
export const HISTORY_INDEXES: KeyRange = { gte: BY_EXPIRY, lt: '\xfe' };
export const GIDS_IN_HISTORY: KeyRange = { gte: BY_GID, lt: BY_LISTING };

const TIME_BYTES = 6;
const VERSION = 1;
const VERSION_WITH_TERMS = 2;
const VERSION_AT = 6;
const STATUS_AT = 7;
const TYPE_AT = 8;
const CREATED_AT = 9;
const ENDED_AT = 15;
const LENGTH_AT = 21;
const HEAD_BYTES = 25;
const NONE: readonly string[] = [];

export interface HistoryRecord {
  readonly status: TransactionStatus;
  readonly endedMs: number;
  readonly expiresMs: number;
  readonly definition: Uint8Array;
  readonly state: Uint8Array;
}

type Reader = Pick<MutableState, 'get'>;

// ------------------------------------------------------------------------------------- records

export function historyKey(gid: string): Key {
  return RECORD + gidBytes(gid);
}

export function isHistoryKey(key: Key): boolean {
  return key.charCodeAt(0) === 0xfa;
}

export function gidOfHistoryKey(key: Key): string {
  return gidOfBytes(key.slice(1));
}

/** The history key of the transaction that a definition key or a state key belongs to. */
export function historyKeyOfRecordKey(key: Key): Key {
  return RECORD + key.slice(1);
}

/** Every change of a transaction writes its state or its record. Undefined: another kind of key. */
export function gidOfChangedKey(key: Key): string | undefined {
  return isHistoryKey(key) ? gidOfHistoryKey(key) : gidOfStateKey(key);
}

export function encodeHistoryRecord(
  { state: { status, type, createTimeMs } }: Transaction,
  { endedMs, expiresMs, definition, state }: Omit<HistoryRecord, 'status'>,
  terms: readonly string[] = NONE,
): Uint8Array {
  const definitionAt = terms.length === 0 ? HEAD_BYTES : termAt(terms.length);
  const bytes = allocateBytes(definitionAt + definition.length + state.length);
  writeNumber(bytes, 0, TIME_BYTES, expiresMs);
  bytes[VERSION_AT] = terms.length === 0 ? VERSION : VERSION_WITH_TERMS;
  bytes[STATUS_AT] = codeOf(TRANSACTION_STATUSES, status);
  bytes[TYPE_AT] = codeOf(TRANSACTION_TYPES, type);
  writeNumber(bytes, CREATED_AT, TIME_BYTES, createTimeMs);
  writeNumber(bytes, ENDED_AT, TIME_BYTES, endedMs);
  writeNumber(bytes, LENGTH_AT, 4, definition.length);
  if (terms.length > 0) writeTerms(bytes, terms);
  bytes.set(definition, definitionAt);
  bytes.set(state, definitionAt + definition.length);
  return bytes;
}

function writeTerms(record: Uint8Array, terms: readonly string[]): void {
  record[HEAD_BYTES] = terms.length;
  const text = terms.join('');
  for (let at = 0; at < text.length; at += 1) record[termAt(0) + at] = text.charCodeAt(at);
}

function termAt(number: number): number {
  return HEAD_BYTES + 1 + TERM_BYTES * number;
}

export function termCountOf(record: Uint8Array): number {
  return record[VERSION_AT] === VERSION_WITH_TERMS ? (record[HEAD_BYTES] ?? 0) : 0;
}

/** @throws {FormatError} */
export function decodeHistoryRecord(bytes: Uint8Array): HistoryRecord {
  const hasTerms = bytes[VERSION_AT] === VERSION_WITH_TERMS;
  if (bytes[VERSION_AT] !== VERSION && !hasTerms) {
    const message = `history record of unknown format version ${bytes[VERSION_AT]}`;
    throw new FormatError('UNKNOWN_FORMAT', message);
  }
  const definitionAt = hasTerms ? termAt(termCountOf(bytes)) : HEAD_BYTES;
  const stateAt = definitionAt + readNumber(bytes, LENGTH_AT, 4);
  return {
    status: enumValueOf(TRANSACTION_STATUSES, bytes[STATUS_AT]),
    endedMs: readNumber(bytes, ENDED_AT, TIME_BYTES),
    expiresMs: expiryOfValue(bytes),
    definition: bytes.subarray(definitionAt, stateAt),
    state: bytes.subarray(stateAt),
  };
}

/** Records, the values of their indexes and the watermark all begin with a time. */
export function expiryOfValue(bytes: Uint8Array, at = 0): number {
  return readNumber(bytes, at, TIME_BYTES);
}

/**
 * Reads a key for a command. A store hides what has expired, but a leader's watermark may be ahead
 * of it (HR2).
 */
export function getUnexpired(state: Reader, key: Key): Uint8Array | undefined {
  const bytes = state.get(key);
  if (bytes === undefined || !isHistoryKey(key)) return bytes;
  return expiryOfValue(bytes) > (watermarkOf(state) ?? 0) ? bytes : undefined;
}

export function historyRecordOf(state: Reader, gid: string): HistoryRecord | undefined {
  const bytes = getUnexpired(state, historyKey(gid));
  return bytes && decodeHistoryRecord(bytes);
}

// ----------------------------------------------------------------------------------- watermark

export function watermarkOf(state: Reader): number | undefined {
  const bytes = state.get(WATERMARK_KEY);
  return bytes && expiryOfValue(bytes);
}

export function encodeWatermark(untilMs: number): Uint8Array {
  const bytes = new Uint8Array(TIME_BYTES);
  writeNumber(bytes, 0, TIME_BYTES, untilMs);
  return bytes;
}

// ------------------------------------------------------------------------------------- indexes

/**
 * The indexes with one key for each record, in the order of their keys. `name`: the bytes of the
 * gid.
 */
export const HISTORY_ORDERS: readonly HistoryOrder[] = [
  {
    groupOf: () => BY_EXPIRY,
    hasRecords: true,
    keyOf: (name, record) => keyByExpiry(expiryOfValue(record), name),
  },
  { groupOf: () => BY_GID, hasRecords: false, keyOf: keyByGid },
  {
    groupOf: listingGroup,
    hasRecords: false,
    keyOf: (name, record) =>
      listingGroup(record) + newestFirst(readNumber(record, CREATED_AT, TIME_BYTES)) + name,
  },
];

export interface HistoryOrder {
  /** The first `groupBytesOf` bytes of its key, which are cheaper to make. */
  readonly groupOf: (record: Uint8Array) => string;
  /** Whether the values are whole records. Otherwise they are their first `EXPIRY_BYTES`. */
  readonly hasRecords: boolean;
  readonly keyOf: (name: string, record: Uint8Array) => Key;
}

function listingGroup(record: Uint8Array): string {
  return String.fromCharCode(0xfd, record[STATUS_AT] ?? 0, record[TYPE_AT] ?? 0);
}

/** The keys of the search index. They follow those of `HISTORY_ORDERS`. */
export const TERMS_IN_HISTORY: KeyRange = { gte: BY_TERM, lt: HISTORY_INDEXES.lt };

/** Makes the keys that a record has in `range` of the search index, and skips the others. */
export function termKeysIn({
  gte,
  lt,
}: KeyRange): (key: Key, record: Uint8Array) => readonly Key[] {
  const termIn = (key: Key): number => numberOfText(key.slice(BY_TERM.length), TERM_BYTES);
  const first = gte.startsWith(BY_TERM) ? termIn(gte) : 0;
  const last = lt.startsWith(BY_TERM) ? termIn(lt) : Number.POSITIVE_INFINITY;
  return (recordKey, record) => {
    let keys = NONE;
    for (let number = termCountOf(record) - 1; number >= 0; number -= 1) {
      const term = readNumber(record, termAt(number), TERM_BYTES);
      if (term < first || term > last) continue;
      const status = String.fromCharCode(record[STATUS_AT] ?? 0);
      const created = newestFirst(readNumber(record, CREATED_AT, TIME_BYTES));
      const key = BY_TERM + u48(term) + status + created + recordKey.slice(1);
      if (key >= gte && key < lt) keys = [...keys, key];
    }
    return keys;
  };
}

/** The creation time and the gid in a key of a listing or of a term, live or in the history. */
export function orderOfKey(key: Key): string {
  return key.startsWith(BY_TERM) ? key.slice(BY_TERM.length + TERM_BYTES + 1) : listingOrder(key);
}

export const EXPIRY_BYTES = TIME_BYTES;

export function keyByExpiry(expiresMs: number, name: string): Key {
  return BY_EXPIRY + u48(expiresMs) + name;
}

/** The expiry in a key of the expiry index. */
export function expiryOfKey(key: Key): number {
  let expiresMs = 0;
  for (let at = 1; at <= TIME_BYTES; at += 1) expiresMs = expiresMs * 256 + key.charCodeAt(at);
  return expiresMs;
}

/** The key under which the record of a key by expiry is put. */
export function historyKeyOfExpiryKey(key: Key): Key {
  return RECORD + key.slice(1 + TIME_BYTES);
}

export function keyByGid(name: string): Key {
  return BY_GID + name;
}

export function isKeyByExpiry(key: Key): boolean {
  return key.charCodeAt(0) === 0xfb;
}

export function isKeyByGid(key: Key): boolean {
  return key.charCodeAt(0) === 0xfc;
}

/** Undefined: it is another kind of key. */
export function createTimeOfHistoryKey(key: Key): number | undefined {
  return key >= BY_LISTING && key < BY_TERM ? createTimeInListing(key) : undefined;
}

/** How many leading bytes the keys have in common that one range read can cover. */
export function groupBytesOf(key: Key): number {
  if (key.startsWith(BY_TERM)) return BY_TERM.length;
  return key.startsWith(BY_LISTING) ? 3 : 1;
}

/** The records that expire at or before `untilMs`, earliest first. */
export function historyExpiryRange(untilMs: number): KeyRange {
  return { gte: BY_EXPIRY, lt: BY_EXPIRY + u48(untilMs + 1) };
}

const COUNTERPARTS = { gid: BY_GID, listing: BY_LISTING, term: BY_TERM };

/** The history's counterpart of a range of live keys of states, of the listing or of a term. */
export function inHistory({ gte, lt }: KeyRange, index: keyof typeof COUNTERPARTS): KeyRange {
  const prefix = COUNTERPARTS[index];
  return { gte: prefix + gte.slice(1), lt: prefix + lt.slice(1) };
}

/**
 * A prefix for `reindex` that carries the status of a transaction that is in the history. It makes
 * no key, because the store derives that from the record.
 */
export function historyListingIndex(listingIndex: string): string {
  return BY_LISTING + listingIndex.slice(1);
}

/** The prefixes of a `reindex` that make keys. */
export function liveIndexes(prefixes: readonly string[]): readonly string[] {
  return prefixes[0]?.charCodeAt(0) === 0xfd ? NONE : prefixes;
}

/** Missing bytes count as zero. */
function numberOfText(bytes: string, length: number): number {
  let value = 0;
  for (let at = 0; at < length; at += 1) value = value * 256 + (bytes.charCodeAt(at) || 0);
  return value;
}

function writeNumber(bytes: Uint8Array, at: number, length: number, value: number): void {
  let rest = Math.min(Math.max(0, Math.floor(value)), 2 ** (8 * length) - 1);
  for (let offset = length - 1; offset >= 0; offset -= 1) {
    bytes[at + offset] = rest % 256;
    rest = Math.floor(rest / 256);
  }
}

function readNumber(bytes: Uint8Array, at: number, length: number): number {
  let value = 0;
  for (let offset = 0; offset < length; offset += 1)
    value = value * 256 + (bytes[at + offset] ?? 0);
  return value;
}
