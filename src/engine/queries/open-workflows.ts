// Counts the workflows in status `prepared`, most of which sleep. It scans their keys in the
// listing index (by status, type and creation time) once, page by page, on first use. From then on
// it follows the applied log entries. When a snapshot is installed, a new instance replaces it.
//
// Invariant
//   OW1. `count` is the number of keys below `#countedTo` as of the applied index. A page shows the
//        state at the time of its request, so the changes since then are added to it.

import {
  createTimeOfListingKey,
  type Key,
  listingPrefix,
  type StateReader,
} from '../state/index.ts';

/**
 * With fewer workflows, callers can cheaply read them all, and need not assume which are asleep.
 */
export const MANY_WORKFLOWS = 1_000;

const PREFIX = listingPrefix('prepared', 'workflow');
/** This sorts after every key: no time has seven 0xff bytes, and no gid has one. */
const END = PREFIX + '\xff'.repeat(7);

/** An incrementally maintained count of the workflows in status `prepared`. */
export class OpenWorkflows {
  readonly #reader: () => Pick<StateReader, 'range'>;
  #count = 0;
  #countedTo: Key = PREFIX;
  #step: Promise<void> | undefined;
  /** The changes that arrive while a page is read. */
  #changes: (readonly [Key, number])[] | undefined;

  constructor(reader: () => Pick<StateReader, 'range'>) {
    this.#reader = reader;
  }

  /** The count is too low until `isComplete`. */
  get count(): number {
    return this.#count;
  }

  get isComplete(): boolean {
    return this.#countedTo === END;
  }

  /** Counts one more page, if there is one. Concurrent callers share it. */
  async step(): Promise<void> {
    if (this.isComplete) return;
    this.#step ??= this.#countPage().finally(() => {
      this.#step = undefined;
    });
    await this.#step;
  }

  /** Returns when the oldest was created, or infinity if there is none. */
  async oldestMs(): Promise<number> {
    const [last] = await this.#reader().range({ gte: PREFIX, lt: END, limit: 1, reverse: true });
    return (last && createTimeOfListingKey(last[0])) ?? Number.POSITIVE_INFINITY;
  }

  /**
   * Takes the arguments of `MutableState.reindex`: a gid, and its old and new index key prefixes.
   * In both lists the prefix of the listing index comes first.
   */
  reindexed(name: string, before: readonly string[], after: readonly string[]): void {
    const from = before[0];
    const to = after[0];
    if (from === to) return;
    if (from?.startsWith(PREFIX) === true) this.#change(from + name, -1);
    if (to?.startsWith(PREFIX) === true) this.#change(to + name, 1);
  }

  #change(key: Key, by: number): void {
    if (key < this.#countedTo) this.#count += by;
    else this.#changes?.push([key, by]);
  }

  async #countPage(): Promise<void> {
    const changes: (readonly [Key, number])[] = [];
    this.#changes = changes;
    try {
      const range = { gte: this.#countedTo, lt: END, limit: MANY_WORKFLOWS };
      const page = await this.#reader().range(range);
      const last = page[MANY_WORKFLOWS - 1];
      this.#countedTo = last === undefined ? END : `${last[0]}\x00`;
      this.#count += page.length;
      for (const [key, by] of changes) if (key < this.#countedTo) this.#count += by;
    } finally {
      this.#changes = undefined;
    }
  }
}
