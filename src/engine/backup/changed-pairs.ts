// Collects changes to the state's key-value pairs, and merges them into a sorted stream of those
// pairs, without modifying the stored state.

import { type Key, type MutableState, prefixesToWrite } from '../state/index.ts';
import type { StatePair } from '../store/index.ts';

const NO_VALUE = new Uint8Array();

/** An in-memory overlay of writes and deletes on a state's sorted key-value pairs. */
export class ChangedPairs implements MutableState {
  /** The changed values by key. An undefined value marks a deleted key. */
  readonly #values = new Map<Key, Uint8Array | undefined>();

  get size(): number {
    return this.#values.size;
  }

  get(key: Key): Uint8Array | undefined {
    return this.#values.get(key);
  }

  put(key: Key, value: Uint8Array): void {
    this.#values.set(key, value);
  }

  delete(key: Key): void {
    this.#values.set(key, undefined);
  }

  reindex(name: string, before: readonly string[], after: readonly string[]): void {
    for (const prefix of prefixesToWrite(before)) this.delete(prefix + name);
    for (const prefix of prefixesToWrite(after)) this.put(prefix + name, NO_VALUE);
  }

  /** Yields `pairs`, which must be sorted by key, with the changes applied. */
  async *over(
    pairs: AsyncIterable<StatePair> | readonly StatePair[],
  ): AsyncGenerator<StatePair, void> {
    const descending = [...this.#values]
      .filter((pair): pair is [Key, Uint8Array] => pair[1] !== undefined)
      .sort(([left], [right]) => (left < right ? 1 : -1));
    let next = descending.pop();
    for await (const pair of pairs) {
      for (; next !== undefined && next[0] < pair[0]; next = descending.pop()) yield next;
      if (!this.#values.has(pair[0])) yield pair;
    }
    for (; next !== undefined; next = descending.pop()) yield next;
  }
}
