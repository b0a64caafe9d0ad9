// The rules by which an operator pauses chosen transactions, and the queue of the transactions that
// each rule has paused. execution/pause-rules.ts maintains the queues.

import {
  hashPayload,
  labelsOf,
  nameOfTransaction,
  type TransactionDefinition,
} from '../transaction/index.ts';
import { Catalog, type ReadableState, readDocument, writeDocument } from './collections.ts';
import { catalogKey, journalKey } from './keyspace.ts';
import type { Key, MutableState } from './types.ts';

/** What a rule pauses. A label is `key=value`, or `key` for any value. */
export interface Selection {
  readonly kind: 'gid' | 'name' | 'label';
  readonly value: string;
}

/** A selection as one text, such as `label:seller=42`. It names the rule. */
export type Selector = string;

export interface PauseRule {
  readonly by: string;
  readonly reason: string;
  readonly sinceMs: number;
}

/** A rule that has ended, and whose queue still drains. */
export interface Resume extends PauseRule {
  readonly ratePerSecond: number;
}

export const PAUSE_RULES = new Catalog<PauseRule>('pause-rules', 1_000);
export const RESUMES = new Catalog<Resume>('pause-resumes', 1_000);
/**
 * Bounds the total length of the selectors. They are stored in one document, the catalog's list of
 * names, which every new rule rewrites.
 */
export const SELECTOR_CHARS_MAX = 128 * 1_024;

const RULE_NAMES_KEY = catalogKey(PAUSE_RULES.name);
const encoder = new TextEncoder();

export function selectorOf({ kind, value }: Selection): Selector {
  return `${kind}:${value}`;
}

export function selectionOf(selector: Selector): Selection {
  const at = selector.indexOf(':');
  return { kind: selector.slice(0, at) as Selection['kind'], value: selector.slice(at + 1) };
}

/** Finds the rule for a transaction in a time that does not depend on the number of rules. */
export class RuleIndex {
  readonly #values = { gid: new Set<string>(), name: new Set<string>(), label: new Set<string>() };

  constructor(selectors: readonly Selector[]) {
    for (const { kind, value } of selectors.map(selectionOf)) this.#values[kind].add(value);
  }

  /** Ignores the transaction's ancestors. */
  match(definition: TransactionDefinition): Selector | undefined {
    const { gid: gids, name: names, label: labels } = this.#values;
    const { gid, options } = definition;
    if (gids.has(gid)) return selectorOf({ kind: 'gid', value: gid });
    const original = options.extensions?.restartOf;
    if (original !== undefined && gids.has(original))
      return selectorOf({ kind: 'gid', value: original });
    const name = names.size === 0 ? undefined : nameOfTransaction(definition);
    if (name !== undefined && names.has(name)) return selectorOf({ kind: 'name', value: name });
    if (labels.size === 0) return undefined;
    for (const [key, text] of Object.entries(labelsOf(definition))) {
      const value = labels.has(key) ? key : `${key}=${text}`;
      if (labels.has(value)) return selectorOf({ kind: 'label', value });
    }
    return undefined;
  }
}

/**
 * Caches the index by the stored bytes, because the leader looks up the rules before every call.
 */
const indexes = new WeakMap<Uint8Array, RuleIndex | null>();

/** Undefined: no rule is in force. */
export function ruleIndexOf(state: ReadableState): RuleIndex | undefined {
  const bytes = state.get(RULE_NAMES_KEY);
  if (bytes === undefined) return undefined;
  let index = indexes.get(bytes);
  if (index === undefined) {
    const selectors = PAUSE_RULES.names(state);
    index = selectors.length === 0 ? null : new RuleIndex(selectors);
    indexes.set(bytes, index);
  }
  return index ?? undefined;
}

interface QueueBounds {
  readonly first: number;
  readonly next: number;
  readonly count: number;
}

/** The gids that one rule has paused, the earliest first. An entry can leave from any position. */
export class PausedQueue {
  readonly #name: string;

  constructor(selector: Selector) {
    this.#name = `paused-${hashPayload(encoder.encode(selector))}`;
  }

  count(state: ReadableState): number {
    return this.#bounds(state).count;
  }

  /** Returns the entry's sequence number. */
  push(state: MutableState, gid: string): number {
    const { first, next, count } = this.#bounds(state);
    writeDocument(state, this.#key(next), gid);
    writeDocument(state, this.#key(), { first, next: next + 1, count: count + 1 });
    return next;
  }

  /** Does nothing unless that entry has the gid. */
  delete(state: MutableState, seq: number, gid: string): void {
    if (readDocument(state, this.#key(seq)) !== gid) return;
    const bounds = this.#bounds(state);
    state.delete(this.#key(seq));
    if (bounds.count === 1) state.delete(this.#key());
    else writeDocument(state, this.#key(), { ...bounds, count: bounds.count - 1 });
  }

  /** The entries among the first `positionsMax` positions. */
  front(state: ReadableState, positionsMax: number): readonly (readonly [number, string])[] {
    const { first, next } = this.#bounds(state);
    const entries: [number, string][] = [];
    for (let seq = first; seq < Math.min(next, first + positionsMax); seq += 1) {
      const gid = readDocument(state, this.#key(seq)) as string | undefined;
      if (gid !== undefined) entries.push([seq, gid]);
    }
    return entries;
  }

  /** Moves the front past at most `positionsMax` positions whose entries have left. */
  trim(state: MutableState, positionsMax: number): void {
    const bounds = this.#bounds(state);
    const end = Math.min(bounds.next, bounds.first + positionsMax);
    let { first } = bounds;
    while (first < end && state.get(this.#key(first)) === undefined) first += 1;
    if (first > bounds.first) writeDocument(state, this.#key(), { ...bounds, first });
  }

  #bounds(state: ReadableState): QueueBounds {
    return (readDocument(state, this.#key()) ?? { first: 0, next: 0, count: 0 }) as QueueBounds;
  }

  #key(seq?: number): Key {
    return journalKey(this.#name, seq);
  }
}
