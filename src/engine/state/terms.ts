// The search index: an inverted index from names and labels to transactions. A term is a hash of
// the name, or of one `key=value`, so keys are short and a reader must check what it finds.
//
// Invariants
//   TI1. A transaction has a key for each of its terms if it was created at or after the start of
//        the index, and none otherwise. So a search needs the listing only for older ones.
//   TI2. The start is written once, and is later than the creation of everything stored before.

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
 * Cached, because every save needs the terms, and a workflow's name is inside JSON. The options
 * outlive changes of the rows.
 */
const termsCache = new WeakMap<
  TransactionOptions,
  { customData: string; terms: readonly string[] }
>();

/** The distinct terms of a name and labels. A label without a value has no term. */
export function termsFor(name: string | undefined, labels: readonly string[]): readonly string[] {
  const texts = labels.filter((label) => label.includes('='));
  // No label has an empty key.
  if (name !== undefined) texts.push(`=${name}`);
  return [...new Set(texts.map(termOf))];
}

function termOf(text: string): string {
  hash.take(gidBytes(text));
  return u48((hash.first >>> 0) * 2 ** 16 + (hash.second >>> 16));
}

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

/** Starts at the next millisecond: earlier commands of this one have written no keys (TI2). */
export function startSearchIndex(state: MutableState, timeMs: number): void {
  if (!hasSearchIndex(state)) state.put(SEARCH_START_KEY, encodeWatermark(Math.floor(timeMs) + 1));
}
