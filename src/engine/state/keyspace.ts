// The key layout of the replicated state. Keys that begin with 0x00 belong to the store itself.
//
// Invariants
//   KS1. A gid is stored as its UTF-8 bytes. It is always the last field of a key, and those
//       before it have a fixed width or a terminator. So no gid can be mistaken for another or hide
//       it, whatever bytes it has (docs/internals/protocol.md §12.5).
//   KS2. Keys are sorted by their bytes. So a time is written as 48 bits, highest byte first. Where
//       the newest comes first, the complement of the time is written.
//   KS3. Every unfinished transaction has exactly one due key. So the due index is also the list of
//       unfinished transactions.
//
//   0x01 gid                              definition
//   0x02 gid                              state
//   0x03 status type ~createTime gid      listing: by status, type and creation time, newest first
//   0x04 due gid                          unfinished ones by the time they must be looked at
//   0x05 expiry gid                       finished ones by the end of their retention
//   0x06 target 00 01 class gid           what is stuck on which target service, by error class
//   0x07 node                             a node's session, which deduplicates its operations
//   0x08 node boot chunk                  results of its operations, 16 sequences to a key
//   0x09 topic                            its subscribers, by name
//   0x0a part gid                         a large transaction's branch rows, in parts of 64
//   0x0b part gid                         the progress of those rows
//   0x0c part gid                         a payload that is stored out of line
//   0x0d                                  a restored cluster's restore point and quarantine status
//   0x0e catalog [00 name]                the names in a catalog, and its documents (collections.ts)
//   0x0f journal [00 seq]                 the bounds of a journal, and its records (collections.ts)
//   0x10 hook 00 (part | queue number)    a webhook's outbox: its statistics and events (outbox.ts)
//   0x11, and 0xfa to 0xfd                the history (history.ts)
//   0x12                                  the time from which the search index is complete (terms.ts)
//   0x13 term status ~createTime gid      the search index: by name or label, newest first
//   0x14 gid                              a tombstone, which outlives its transaction (tombstones.ts)
//   0x15 kind (key | gid)                 the holder and waiters of a concurrency key (concurrency-keys.ts)
//   0x16 kind [due] id                    schedules (schedule-keys.ts)
//   0x17 gid                              the marker of an erased transaction (erasures.ts)
//   0x18 gid                              a workflow on the list of problems (workflow-problems.ts)
//   0x19 hash, and 0x1a gid               a provider's payment, and a gid's problems with such (payments.ts)
//
// When a transaction ends, it moves from these keys to the history (docs/reference/glossary.md), unless it
// changes afterwards.

import {
  type Attempt,
  OUTCOMES,
  TRANSACTION_STATUSES,
  TRANSACTION_TYPES,
  type TransactionStatus,
  type TransactionType,
  textProblem,
} from '../transaction/index.ts';
import type { Key } from './types.ts';

const DEFINITION = '\x01';
const STATE = '\x02';
const LISTING = '\x03';
const DUE = '\x04';
const EXPIRY = '\x05';
const STUCK = '\x06';
const SESSION = '\x07';
const SESSION_RESULTS = '\x08';
const TOPIC = '\x09';
const ROWS = '\x0a';
const PROGRESS = '\x0b';
const PAYLOAD = '\x0c';
/** The key of a restored cluster's restore point and quarantine status (restore-point.ts). */
export const RESTORE_POINT_KEY: Key = '\x0d';
const CATALOG = '\x0e';
const JOURNAL = '\x0f';
const OUTBOX = '\x10';
/** The key of the time from which the search index is complete (terms.ts). */
export const SEARCH_START_KEY: Key = '\x12';
const TERM = '\x13';
/** The keys of the history begin here. LevelDB holds those below. */
export const HISTORY_KEYS_FROM: Key = '\xfa';

/** Times and counters in keys are below this: 48 bits, some 8,900 years in milliseconds. */
const U48_MAX = 2 ** 48 - 1;
const TIME_BYTES = 6;
const PART_BYTES = 3;
const LISTING_TIME_AT = 3;
/** The length of a search term: the hash of a name or label. */
export const TERM_BYTES = 6;
const TERM_TIME_AT = 2 + TERM_BYTES;

/** Half-open: `gte ≤ key < lt`. */
export interface KeyRange {
  readonly gte: Key;
  readonly lt: Key;
}

/**
 * The keys from `from` on that have the same first byte (kind), for a scan of all keys outside the
 * history that wraps around. A range over several kinds would make the store sort all recent
 * changes. The last range includes all kinds from `PAYLOAD` on.
 */
export function restOfKind(from: Key): KeyRange {
  const gte = from < DEFINITION || from >= HISTORY_KEYS_FROM ? DEFINITION : from;
  return {
    gte,
    lt: gte >= PAYLOAD ? HISTORY_KEYS_FROM : String.fromCharCode(gte.charCodeAt(0) + 1),
  };
}

// ---------------------------------------------------------------------------------------- gids

/** The longest gid, in bytes of UTF-8. */
export const GID_BYTES_MAX = 1024;

const encoder = new TextEncoder();
const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** Bytes of a gid as a latin1 string; an ASCII gid is its own. */
export function gidBytes(gid: string): string {
  if (isAscii(gid)) return gid;
  let bytes = '';
  for (const byte of encoder.encode(gid)) bytes += String.fromCharCode(byte);
  return bytes;
}

export function gidOfBytes(bytes: string): string {
  if (isAscii(bytes)) return bytes;
  return decoder.decode(Uint8Array.from(bytes, (byte) => byte.charCodeAt(0)));
}

function isAscii(text: string): boolean {
  for (let at = 0; at < text.length; at += 1) if (text.charCodeAt(at) >= 0x80) return false;
  return true;
}

/** What is wrong with a gid, or undefined. */
export function gidProblem(gid: string): string | undefined {
  return nameProblem('gid', gid);
}

function nameProblem(what: string, name: string): string | undefined {
  return name === '' ? `${what} is empty` : textProblem(what, name, GID_BYTES_MAX);
}

// ------------------------------------------------------------------------------- transactions

export function definitionKey(gid: string): Key {
  return DEFINITION + gidBytes(gid);
}

export function stateKey(gid: string): Key {
  return STATE + gidBytes(gid);
}

/** Undefined: it is another kind of key. Every change of a transaction writes its state. */
export function gidOfStateKey(key: Key): string | undefined {
  return key.startsWith(STATE) ? gidOfBytes(key.slice(1)) : undefined;
}

export function rowsKey(gid: string, part: number): Key {
  return ROWS + u24(part) + gidBytes(gid);
}

export function progressKey(gid: string, part: number): Key {
  return PROGRESS + u24(part) + gidBytes(gid);
}

export function payloadKey(gid: string, part: number): Key {
  return PAYLOAD + u24(part) + gidBytes(gid);
}

/** All definitions and states: the two records that a lookup by gid reads. */
export function recordRange(): KeyRange {
  return { gte: DEFINITION, lt: LISTING };
}

/**
 * All definitions and states, their indexes and their parts. Sessions and topics lie between them.
 */
export function transactionsRange(): KeyRange {
  return { gte: DEFINITION, lt: RESTORE_POINT_KEY };
}

export function isRecordKey(key: Key): boolean {
  return key >= DEFINITION && key < LISTING;
}

export function isDefinitionKey(key: Key): boolean {
  return key.startsWith(DEFINITION);
}

/** Index keys have no value, and are read only as ranges. */
export function isIndexKey(key: Key): boolean {
  return (key >= LISTING && key < SESSION) || key.startsWith(TERM);
}

/** The definition and state keys for a record, part or listing key. */
export function recordKeysOf(key: Key): readonly [Key, Key] | undefined {
  const isPart = key >= ROWS && key < RESTORE_POINT_KEY;
  if (!isPart && (key < DEFINITION || key >= DUE)) return undefined;
  const gidAt = isPart ? 1 + PART_BYTES : isRecordKey(key) ? 1 : LISTING_TIME_AT + TIME_BYTES;
  const gid = key.slice(gidAt);
  return [DEFINITION + gid, STATE + gid];
}

/** Where a transaction with missing records may have left keys: all indexes and all parts. */
export function leftoverKeyRanges(): readonly KeyRange[] {
  return [LISTING, DUE, EXPIRY, STUCK, ROWS, PROGRESS, PAYLOAD, TERM].map(prefixRange);
}

/** The bytes of the gid in a key of `leftoverKeyRanges`. */
export function gidBytesInKey(key: Key): string {
  if (key.startsWith(STUCK)) return key.slice(key.indexOf('\x00\x01') + 3);
  if (key.startsWith(LISTING)) return gidBytesInListing(key);
  if (key.startsWith(TERM)) return key.slice(TERM_TIME_AT + TIME_BYTES);
  return key.slice(1 + (key >= ROWS ? PART_BYTES : TIME_BYTES));
}

export function gidBytesInListing(key: Key): string {
  return key.slice(LISTING_TIME_AT + TIME_BYTES);
}

/** All definitions, by gid. */
export function definitionRange(): KeyRange {
  return prefixRange(DEFINITION);
}

export function gidOfDefinitionKey(key: Key): string {
  return gidOfBytes(key.slice(1));
}

// Index keys are a prefix and then the gid. When a transaction changes, only the prefixes change.

export function listingIndex(
  status: TransactionStatus,
  type: TransactionType,
  createTimeMs: number,
): string {
  return listingPrefix(status, type) + newestFirst(createTimeMs);
}

export function listingPrefix(status: TransactionStatus, type: TransactionType): string {
  return (
    LISTING +
    String.fromCharCode(TRANSACTION_STATUSES.indexOf(status), TRANSACTION_TYPES.indexOf(type))
  );
}

/** The key prefix in the search index. `term` is a hashed name or label, not a Raft term. */
export function termIndex(term: string, status: TransactionStatus, createTimeMs: number): string {
  return termPrefix(term, status) + newestFirst(createTimeMs);
}

export function termPrefix(term: string, status: TransactionStatus): string {
  return TERM + term + String.fromCharCode(TRANSACTION_STATUSES.indexOf(status));
}

/**
 * The sort key for merging listings: creation time, then gid. Also for a search index key (0x13).
 */
export function listingSortKey(key: Key): string {
  return key.slice(key.startsWith(TERM) ? TERM_TIME_AT : LISTING_TIME_AT);
}

/** Undefined: it is another kind of key. */
export function createTimeOfListingKey(key: Key): number | undefined {
  return key.startsWith(LISTING) ? createTimeInListing(key) : undefined;
}

export function createTimeInListing(key: Key): number {
  return U48_MAX - readU48(key, LISTING_TIME_AT);
}

/**
 * The status in a transaction's index prefixes, of which the listing prefix comes first. Undefined:
 * there are none, so the transaction does not exist.
 */
export function statusOfIndexes(prefixes: readonly string[]): TransactionStatus | undefined {
  return prefixes.length === 0 ? undefined : TRANSACTION_STATUSES[prefixes[0]?.charCodeAt(1) ?? 0];
}

export function listingRange(): KeyRange {
  return prefixRange(LISTING);
}

export function gidOfListingSortKey(sortKey: string): string {
  return gidOfBytes(sortKey.slice(TIME_BYTES));
}

export function dueIndex(dueMs: number): string {
  return DUE + u48(dueMs);
}

/** Unfinished transactions whose due time is in [fromMs, toMs), earliest first. */
export function dueRange(fromMs: number, toMs: number): KeyRange {
  return { gte: dueIndex(fromMs), lt: dueIndex(toMs) };
}

/** Unfinished transactions, earliest due first (KS3). */
export function activeRange(): KeyRange {
  return prefixRange(DUE);
}

export function dueOfKey(key: Key): { readonly gid: string; readonly dueMs: number } {
  return { dueMs: readU48(key, 1), gid: gidOfBytes(key.slice(1 + TIME_BYTES)) };
}

export function expiryIndex(expiresMs: number): string {
  return EXPIRY + u48(expiresMs);
}

/** Finished transactions whose retention ends at or before `untilMs`, earliest first. */
export function expiryRange(untilMs: number): KeyRange {
  return { gte: EXPIRY, lt: EXPIRY + u48(untilMs + 1) };
}

export function isExpiryKey(key: Key): boolean {
  return key.startsWith(EXPIRY);
}

export function timeOfExpiryKey(key: Key): number {
  return readU48(key, 1);
}

export function gidOfExpiryKey(key: Key): string {
  return gidOfBytes(key.slice(1 + TIME_BYTES));
}

// --------------------------------------------------------------------------------------- stuck

const TARGET_UNITS_MAX = 256;

export function targetOf(url: string): string {
  const match = /^[a-z][a-z0-9+.-]*:\/\/[^/?#]*/i.exec(url);
  return (match?.[0] ?? url).slice(0, TARGET_UNITS_MAX);
}

export type ErrorClass = Exclude<Attempt['outcome'], 'success'>;

export function stuckIndex(target: string, errorClass: ErrorClass): string {
  return stuckPrefix(target) + String.fromCharCode(OUTCOMES.indexOf(errorClass));
}

/** Transactions stuck on `target`, or on any; ordered by target, then by class of error. */
export function stuckRange(target?: string): KeyRange {
  return prefixRange(target === undefined ? STUCK : stuckPrefix(target));
}

export function stuckOfKey(key: Key): {
  readonly target: string;
  readonly errorClass: ErrorClass;
  readonly gid: string;
} {
  const end = key.indexOf('\x00\x01');
  const target = gidOfBytes(key.slice(1, end).replaceAll('\x00\xff', '\x00'));
  const outcome = OUTCOMES[key.charCodeAt(end + 2)] ?? 'unknown';
  const errorClass = outcome === 'success' ? 'unknown' : outcome;
  return { target, errorClass, gid: gidOfBytes(key.slice(end + 3)) };
}

/** Escapes zero bytes, and ends with bytes that sort first, so no target is a prefix of another. */
function stuckPrefix(target: string): string {
  return `${STUCK}${gidBytes(target).replaceAll('\x00', '\x00\xff')}\x00\x01`;
}

// ------------------------------------------------------------------------------------ sessions

/** The sessions of all nodes, and their results. */
export function sessionRange(): KeyRange {
  return { gte: SESSION, lt: TOPIC };
}

export function sessionKey(nodeId: number): Key {
  return SESSION + u48(nodeId);
}

export function sessionResultsKey(nodeId: number, bootId: number, chunk: number): Key {
  return SESSION_RESULTS + u48(nodeId) + u48(bootId) + u48(chunk);
}

// -------------------------------------------------------------------------------------- topics

/** What is wrong with a topic's name, or undefined. The rules are those for gids. */
export function topicProblem(name: string): string | undefined {
  return nameProblem('topic', name);
}

export function topicKey(name: string): Key {
  return TOPIC + gidBytes(name);
}

export function isTopicKey(key: Key): boolean {
  return key.startsWith(TOPIC);
}

/** All topics by name, or those whose name sorts after `after` bytewise. */
export function topicRange(after = ''): KeyRange {
  const { gte, lt } = prefixRange(TOPIC);
  return { gte: after === '' ? gte : `${topicKey(after)}\x00`, lt };
}

// ----------------------------------------------------------------------------------- documents

/** The key of a document, or without a name that of the catalog's list of names. */
export function catalogKey(catalog: string, name?: string): Key {
  return CATALOG + catalog + (name === undefined ? '' : `\x00${gidBytes(name)}`);
}

/** The key of a record, or without a number that of the journal's bounds. */
export function journalKey(journal: string, seq?: number): Key {
  return JOURNAL + journal + (seq === undefined ? '' : `\x00${u48(seq)}`);
}

/** The catalog or journal to which a key belongs. Undefined: it is another kind of key. */
export function collectionOfKey(key: Key): string | undefined {
  if (key[0] !== CATALOG && key[0] !== JOURNAL) return undefined;
  const end = key.indexOf('\x00');
  return key.slice(1, end < 0 ? undefined : end);
}

// ------------------------------------------------------------------------------------ outboxes

/** `head` has an outbox's metadata, and `report` its delivery report. */
export function outboxKey(hookId: string, part: 'head' | 'report'): Key {
  return `${OUTBOX}${hookId}\x00${part}`;
}

export function outboxEventKey(hookId: string, queue: number, number: number): Key {
  return `${OUTBOX}${hookId}\x00${String.fromCharCode(queue)}${u48(number)}`;
}

// ------------------------------------------------------------------------------------ encoding

function prefixRange(prefix: string): KeyRange {
  const last = prefix.length - 1;
  const after = String.fromCharCode(prefix.charCodeAt(last) + 1);
  return { gte: prefix, lt: prefix.slice(0, last) + after };
}

export function newestFirst(timeMs: number): string {
  return u48(U48_MAX - clampU48(timeMs));
}

export function u48(value: number): string {
  const clamped = clampU48(value);
  const high = Math.floor(clamped / 2 ** 24);
  const low = clamped % 2 ** 24;
  return String.fromCharCode(
    high >> 16,
    (high >> 8) & 0xff,
    high & 0xff,
    low >> 16,
    (low >> 8) & 0xff,
    low & 0xff,
  );
}

function u24(value: number): string {
  return String.fromCharCode((value >> 16) & 0xff, (value >> 8) & 0xff, value & 0xff);
}

function clampU48(value: number): number {
  return Math.min(Math.max(0, Math.floor(value)), U48_MAX);
}

function readU48(key: Key, at: number): number {
  let value = 0;
  for (let offset = 0; offset < TIME_BYTES; offset += 1) {
    value = value * 256 + key.charCodeAt(at + offset);
  }
  return value;
}

/** The restore point, the catalogs, and the marks of the history and of the search index. */
export function isClusterKey(key: Key): boolean {
  const kind = key.charCodeAt(0);
  return kind === 0x0d || kind === 0x0e || kind === 0x11 || kind === 0x12;
}
