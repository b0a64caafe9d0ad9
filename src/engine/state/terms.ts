// The search index: an inverted index from names and labels to transactions. A search term is a
// hash of the name, or of one label's `key=value`. So index keys are short, but can collide, and a
// reader must check what it finds.
//
// Invariants
//   TI1. A transaction has an index key for each of its terms if it was created at or after the
//        index's start time, and none otherwise. So a search has to scan only older transactions.
//   TI2. The start time is written once, and is later than the creation of everything stored
//        before.

import { KeyHash } from '../../base/key-hash.ts';
import {
  labelsOf,
  nameOfTransaction,
  type TransactionDefinition,
  type TransactionOptions,
} from '../transaction/index.ts';
import { encodeWatermark, expiryOfValue } from './history.ts';
import { gidBytes, SEARCH_START_KEY, u48 } from './keyspace.ts';
import type { MutableState } from './types.ts';

export const NO_TERMS: readonly string[] = [];

const hash = new KeyHash();
/**
 * Cached, because every save needs the terms, and a workflow's name must be parsed from JSON. The
 * cache key is the options object, which stays the same when the transaction's branches change.
 */
const termsCache = new WeakMap<
  TransactionOptions,
  { customData: string; terms: readonly string[] }
>();

/** The distinct terms of a name and labels. A label without a value has no term. */
export function termsFor(name: string | undefined, labels: readonly string[]): readonly string[] {
  const texts = labels.filter((label) => label.includes('='));
  // The name is indexed as `=name`, which cannot collide with a label: no label has an empty key.
  if (name !== undefined) texts.push(`=${name}`);
  return [...new Set(texts.map(termOf))];
}

function termOf(text: string): string {
  hash.take(gidBytes(text));
  return u48((hash.first >>> 0) * 2 ** 16 + (hash.second >>> 16));
}

/** The transaction's search terms: the hashes of its name and labels. */
export function termsOf(definition: TransactionDefinition): readonly string[] {
  const { type, options, customData } = definition;
  const { extensions } = options;
  if (type !== 'workflow' && (extensions?.name ?? extensions?.labels) === undefined)
    return NO_TERMS;
  const cached = termsCache.get(options);
  if (cached?.customData === customData) return cached.terms;
  const labels = Object.entries(labelsOf(definition)).map(([key, value]) => `${key}=${value}`);
  const terms = termsFor(nameOfTransaction(definition), labels);
  termsCache.set(options, { customData, terms });
  return terms;
}

/** Decodes the value of `SEARCH_START_KEY`. Infinite: the cluster keeps no index yet. */
export function searchStartMs(value: Uint8Array | undefined): number {
  return value === undefined ? Number.POSITIVE_INFINITY : expiryOfValue(value);
}

export function hasSearchIndex(state: Pick<MutableState, 'get'>): boolean {
  return state.get(SEARCH_START_KEY) !== undefined;
}

/**
 * Starts the index at the next millisecond, because earlier commands in the current one have
 * written no index keys (TI2).
 */
export function startSearchIndex(state: MutableState, timeMs: number): void {
  if (!hasSearchIndex(state)) state.put(SEARCH_START_KEY, encodeWatermark(Math.floor(timeMs) + 1));
}
