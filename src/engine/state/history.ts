// The history: finished transactions, each as one immutable record outside the live state.
//
// Invariants
//   HR1. A record is written once. A later change, such as a late result, makes a live copy, which
//        shadows it. That copy is not deleted before the record has expired.
//   HR2. A record whose expiry is at or below the watermark does not exist, wherever its bytes still
//        lie. The watermark never goes back, and is never ahead of cluster time.
//   HR3. A record enters with an expiry after the time of its entry. So what has expired by an
//        applied time is final, and can be examined outside of a command.
//
//   0x11                                  the watermark. Absent: the cluster keeps no history yet
//   0xfa gid                              a record; for `put` and `get`
// The store derives three indexes from each record. They are read only as ranges:
//   0xfb expiry gid                       the record
//   0xfc gid                              its expiry
//   0xfd status type ~createTime gid      its expiry; in the order of the live listing
//
//   record = expiry u48 · version u8 · status u8 · type u8 · createTime u48 · endTime u48 ·
//            length of the definition u32 · definition · state

import {
  TRANSACTION_STATUSES,
  TRANSACTION_TYPES,
  type Transaction,
  type TransactionStatus,
} from '../transaction/index.ts';
import { allocateBytes, codeOf, FormatError, wordOf } from './format.ts';
import {
  createTimeInListing,
  gidBytes,
  gidOfBytes,
  gidOfStateKey,
  type KeyRange,
  newestFirst,
  u48,
} from './keyspace.ts';
import type { Key, MutableState } from './types.ts';

export const WATERMARK_KEY: Key = '\x11';
const RECORD = '\xfa';
const BY_EXPIRY = '\xfb';
const BY_GID = '\xfc';
const BY_LISTING = '\xfd';

/** All keys of the three indexes. Those of the live state are below them. */
export const HISTORY_INDEXES: KeyRange = { gte: BY_EXPIRY, lt: '\xfe' };
export const GIDS_IN_HISTORY: KeyRange = { gte: BY_GID, lt: BY_LISTING };

const TIME_BYTES = 6;
const VERSION = 1;
const VERSION_AT = 6;
const STATUS_AT = 7;
const TYPE_AT = 8;
const CREATED_AT = 9;
const ENDED_AT = 15;
const LENGTH_AT = 21;
const HEAD_BYTES = 25;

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

/** For a key of a definition or a state. */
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
): Uint8Array {
  const bytes = allocateBytes(HEAD_BYTES + definition.length + state.length);
  writeNumber(bytes, 0, TIME_BYTES, expiresMs);
  bytes[VERSION_AT] = VERSION;
  bytes[STATUS_AT] = codeOf(TRANSACTION_STATUSES, status);
  bytes[TYPE_AT] = codeOf(TRANSACTION_TYPES, type);
  writeNumber(bytes, CREATED_AT, TIME_BYTES, createTimeMs);
  writeNumber(bytes, ENDED_AT, TIME_BYTES, endedMs);
  writeNumber(bytes, LENGTH_AT, 4, definition.length);
  bytes.set(definition, HEAD_BYTES);
  bytes.set(state, HEAD_BYTES + definition.length);
  return bytes;
}

/** @throws {FormatError} */
export function decodeHistoryRecord(bytes: Uint8Array): HistoryRecord {
  if (bytes[VERSION_AT] !== VERSION) {
    const message = `history record of unknown format version ${bytes[VERSION_AT]}`;
    throw new FormatError('UNKNOWN_FORMAT', message);
  }
  const stateAt = HEAD_BYTES + readNumber(bytes, LENGTH_AT, 4);
  return {
    status: wordOf(TRANSACTION_STATUSES, bytes[STATUS_AT]),
    endedMs: readNumber(bytes, ENDED_AT, TIME_BYTES),
    expiresMs: expiryOfValue(bytes),
    definition: bytes.subarray(HEAD_BYTES, stateAt),
    state: bytes.subarray(stateAt),
  };
}

/** Records, the values of their indexes and the watermark all begin with a time. */
export function expiryOfValue(bytes: Uint8Array, at = 0): number {
  return readNumber(bytes, at, TIME_BYTES);
}

/** For commands. A store hides what has expired, but a leader's watermark may be ahead of it (HR2). */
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

/** The three indexes in the order of their keys. `name`: the bytes of the gid. */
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
  /** Otherwise the values are the first `EXPIRY_BYTES` of the records. */
  readonly hasRecords: boolean;
  readonly keyOf: (name: string, record: Uint8Array) => Key;
}

function listingGroup(record: Uint8Array): string {
  return String.fromCharCode(0xfd, record[STATUS_AT] ?? 0, record[TYPE_AT] ?? 0);
}

export const EXPIRY_BYTES = TIME_BYTES;

export function keyByExpiry(expiresMs: number, name: string): Key {
  return BY_EXPIRY + u48(expiresMs) + name;
}

/** For a key by expiry. */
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
  return key.startsWith(BY_LISTING) ? createTimeInListing(key) : undefined;
}

/** How many leading bytes the keys have in common that one range read can ask for. */
export function groupBytesOf(key: Key): number {
  return key.startsWith(BY_LISTING) ? 3 : 1;
}

/** The records that expire at or before `untilMs`, earliest first. */
export function historyExpiryRange(untilMs: number): KeyRange {
  return { gte: BY_EXPIRY, lt: BY_EXPIRY + u48(untilMs + 1) };
}

/** The history's counterpart of a range of live state keys or listing keys. */
export function inHistory({ gte, lt }: KeyRange, index: 'gid' | 'listing'): KeyRange {
  const prefix = index === 'gid' ? BY_GID : BY_LISTING;
  return { gte: prefix + gte.slice(1), lt: prefix + lt.slice(1) };
}

/**
 * For `reindex`, where it tells the status of a transaction that is in the history. It makes no
 * key, because the store derives that from the record.
 */
export function historyListingIndex(listingIndex: string): string {
  return BY_LISTING + listingIndex.slice(1);
}

/** Those of the prefixes of a `reindex` that make keys. */
export function liveIndexes(prefixes: readonly string[]): readonly string[] {
  return prefixes[0]?.charCodeAt(0) === 0xfd ? NO_PREFIXES : prefixes;
}

const NO_PREFIXES: readonly string[] = [];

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
