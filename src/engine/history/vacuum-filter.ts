// Decides what a vacuum leaves out when it rewrites a history file (docs/reference/glossary.md). Pure.

import {
  expiryOfKey,
  expiryOfValue,
  gidBytesInHistory,
  isKeyByExpiry,
  type Key,
  keyByExpiry,
} from '../state/index.ts';
import type { FileIndex } from './file-index.ts';

/** The expiry of each erased record, by its encoded gid. */
export type ErasedRecords = ReadonlyMap<string, number>;

/** Reads the first block's bound, because a merge may have copied an expired record along. */
export function hasExpiredBytes(index: FileIndex, watermarkMs: number): boolean {
  return index.blockCount > 0 && expiryOfKey(index.lowerBoundOf(0)) <= watermarkMs;
}

export class VacuumFilter {
  readonly #erased: ErasedRecords;
  readonly #watermarkMs: number;
  /** The keys of the erased records that no examined block has passed, the lowest last. */
  readonly #ahead: Key[];

  constructor(erased: ErasedRecords, watermarkMs: number) {
    this.#erased = erased;
    this.#watermarkMs = watermarkMs;
    this.#ahead = Array.from(erased, ([gid, expiryMs]) => keyByExpiry(expiryMs, gid));
    this.#ahead.sort().reverse();
  }

  drops(key: Key, value: Uint8Array): boolean {
    return this.#erased.get(gidBytesInHistory(key)) === expiryOfValue(value);
  }

  /** Whether the block has nothing to drop, so that it can be copied. Ask in the order of the keys. */
  isClean(index: FileIndex, block: number): boolean {
    const [lowerBound, lastKey] = [index.lowerBoundOf(block), index.lastKeyOf(block)];
    if (!isKeyByExpiry(lastKey) || expiryOfKey(lowerBound) <= this.#watermarkMs) return false;
    while ((this.#ahead.at(-1) ?? lowerBound) < lowerBound) this.#ahead.pop();
    const next = this.#ahead.at(-1);
    return next === undefined || next > lastKey;
  }
}
