// Tells which history files (docs/reference/glossary.md) may have a gid. Each file has a Bloom filter. A
// combined filter, only in memory, spans them all, so that a new gid costs one probe however many
// files there are.
//
// Invariants
//   GF1. The combined filter is used only for the files whose gids were all added to it. The others
//        are probed one by one. If a gid was missed, its transaction would run again.
//   GF2. It cannot delete gids. When it is too full or too large, the next one is filled in the
//        background, and the old one is used until then.
//   GF3. It takes `BYTES_PER_GID` for each gid that was stored when it was made, and there are at
//        most two.

import { KeyHash } from '../../base/key-hash.ts';
import { GIDS_IN_HISTORY, type Key } from '../state/index.ts';
import { visitKeys } from './block.ts';
import { addToBloom, mayBeInBloom, newBloom } from './bloom.ts';
import type { HistoryConfig } from './config.ts';
import type { HistoryFile } from './history-file.ts';

export const BYTES_PER_GID = 2;
/**
 * The most gids as a multiple of the capacity. Up to this load, false positives rise from 0.2 % to
 * 1.5 %. Each one probes every file.
 */
const LOAD_MAX = 1.5;
const LOAD_MIN = 0.25;
const NONE: readonly HistoryFile[] = [];

interface CombinedFilter {
  readonly bloom: Uint8Array;
  readonly capacity: number;
  readonly covered: WeakSet<HistoryFile>;
  /** Includes the gids that have expired since they were added. */
  gidCount: number;
}

export class GidFilter {
  readonly #config: HistoryConfig;
  readonly #hash = new KeyHash();
  #current: CombinedFilter | undefined;
  #next: CombinedFilter | undefined;
  /** Caches which files of the list `of` are not covered by `#current`. */
  #uncovered: { readonly of: readonly HistoryFile[]; readonly files: readonly HistoryFile[] } = {
    of: NONE,
    files: NONE,
  };

  constructor(config: HistoryConfig) {
    this.#config = config;
  }

  get bytes(): number {
    return (this.#current?.bloom.length ?? 0) + (this.#next?.bloom.length ?? 0);
  }

  /**
   * The files that may have the gid in `key`, which follows the key's one-byte prefix. `files` must
   * never be mutated, because it is a cache key.
   */
  candidates(files: readonly HistoryFile[], key: Key): readonly HistoryFile[] {
    if (files.length === 0) return NONE;
    const hash = this.#hash;
    hash.take(key, 1);
    const mayBeCovered = this.#current === undefined || mayBeInBloom(this.#current.bloom, hash);
    let found = NONE;
    for (const file of mayBeCovered ? files : this.#uncoveredOf(files))
      if (mayBeInBloom(file.index.bloom, hash)) found = [...found, file];
    return found;
  }

  /** Marks a merge's `output` as covered if all `inputs` are, since it has only their gids. */
  merged(inputs: readonly HistoryFile[], output: HistoryFile): void {
    for (const combined of [this.#current, this.#next])
      if (inputs.every((file) => combined?.covered.has(file))) combined?.covered.add(output);
  }

  /**
   * One step of filling the combined filter: adds about one full file's worth of gids, from files
   * that it does not cover yet. Resolves to false if there are none. Calls must not overlap.
   * @throws {HistoryDamage}, and what reading throws
   */
  async extend(readable: readonly HistoryFile[], isStopped: () => boolean): Promise<boolean> {
    this.#next ??= this.#successor(readable);
    const combined = this.#next ?? this.#current;
    if (combined === undefined) return false;
    const uncovered = readable.filter((file) => !combined.covered.has(file));
    let gidsLeft = this.#config.fileTransactionsMax;
    try {
      for (const file of uncovered) {
        if (gidsLeft <= 0 || !(await this.#cover(combined, file, isStopped))) return true;
        gidsLeft -= file.index.transactionCount;
      }
      this.#current = combined;
      this.#next = undefined;
      return uncovered.length > 0;
    } finally {
      this.#uncovered = { of: NONE, files: NONE };
    }
  }

  /** A new, empty filter, or undefined if none is needed. */
  #successor(files: readonly HistoryFile[]): CombinedFilter | undefined {
    const { mergeCount, fileTransactionsMax } = this.#config;
    const stored = files.reduce((sum, { index }) => sum + index.transactionCount, 0);
    const capacity = Math.max(stored, Math.ceil(fileTransactionsMax / 8));
    const current = this.#current;
    // Probing a few files costs less than filling a filter.
    const isNeeded =
      current === undefined
        ? files.length > 2 * mergeCount
        : Math.max(current.gidCount, stored) > LOAD_MAX * current.capacity ||
          capacity < LOAD_MIN * current.capacity;
    if (!isNeeded) return undefined;
    const bloom = newBloom(capacity, BYTES_PER_GID);
    return { bloom, capacity, covered: new WeakSet(), gidCount: 0 };
  }

  /** Adds the file's gids to `combined`. Resolves to false if it was stopped. */
  async #cover(
    combined: CombinedFilter,
    file: HistoryFile,
    isStopped: () => boolean,
  ): Promise<boolean> {
    const hash = new KeyHash();
    const take = (text: string, from: number, to: number): void => {
      hash.take(text, from + 1, to);
      if (mayBeInBloom(combined.bloom, hash)) return;
      addToBloom(combined.bloom, hash);
      combined.gidCount += 1;
    };
    const { index } = file;
    const end = index.seek(GIDS_IN_HISTORY.lt);
    for (let from = index.seek(GIDS_IN_HISTORY.gte); from < end; ) {
      if (isStopped()) return false;
      // Each read yields to the event loop, after about a millisecond's worth of gids.
      const to = Math.min(end, index.chunkEnd(from, this.#config.ioChunkBytes / 2));
      for (const block of (await file.read(from, to)).blocks) visitKeys(block, take);
      from = to;
    }
    combined.covered.add(file);
    return true;
  }

  #uncoveredOf(files: readonly HistoryFile[]): readonly HistoryFile[] {
    if (this.#uncovered.of !== files) {
      const covered = this.#current?.covered;
      this.#uncovered = { of: files, files: files.filter((file) => covered?.has(file) !== true) };
    }
    return this.#uncovered.files;
  }
}
