// Scans several history files (docs/reference/glossary.md) at once, in key order, skipping expired records. A
// block is read only when its keys may be next, so a page of a list touches few files.

import type { Buffer } from 'node:buffer';
import type { Key, KeyRange } from '../state/index.ts';
import { Pairs } from './block.ts';
import { HistoryDamage } from './errors.ts';
import type { HistoryFile } from './history-file.ts';

export interface Scan extends KeyRange {
  /** Records that expire at or before this time are skipped. */
  readonly watermarkMs: number;
  /** How many bytes of consecutive blocks are read at a time. At least one block is read. */
  readonly ioChunkBytes: number;
}

export class Cursor {
  readonly file: HistoryFile;
  /** The next key once the block is decoded; before, a lower bound. Undefined at the end. */
  head: Key | undefined;
  block: number;
  readonly #scan: Scan;
  #pairs: Pairs | undefined;
  #position = 0;
  #readAhead: readonly Buffer[] = [];
  #readAheadFrom = 0;

  constructor(file: HistoryFile, scan: Scan) {
    this.file = file;
    this.#scan = scan;
    this.block = file.index.seek(scan.gte);
    this.#enterBlock(this.block);
  }

  get isDecoded(): boolean {
    return this.#pairs !== undefined;
  }

  /** The current block as it is stored. Undefined until `fetch` has been awaited. */
  get stored(): Buffer | undefined {
    return this.#readAhead[this.block - this.#readAheadFrom];
  }

  async fetch(): Promise<void> {
    const { file, block } = this;
    this.#readAhead = (
      await file.read(block, file.index.chunkEnd(block, this.#scan.ioChunkBytes))
    ).blocks;
    this.#readAheadFrom = block;
  }

  decode(stored: Buffer): void {
    const pairs = new Pairs(stored);
    this.#pairs = pairs;
    this.#advanceTo(pairs, pairs.seek(this.#scan.gte));
  }

  /** Returns the value of `head`, and advances. */
  take(): Uint8Array {
    const pairs = this.#pairs;
    if (pairs === undefined) throw new Error('the block is not decoded');
    const value = pairs.value(this.#position);
    this.#advanceTo(pairs, this.#position + 1);
    return value;
  }

  skipBlock(): void {
    this.#enterBlock(this.block + 1);
  }

  #advanceTo(pairs: Pairs, from: number): void {
    const { keys } = pairs;
    let position = from;
    while (position < keys.length && pairs.expiryMs(position) <= this.#scan.watermarkMs)
      position += 1;
    this.#position = position;
    if (position < keys.length) this.#setHead(keys[position]);
    else this.skipBlock();
  }

  #enterBlock(from: number): void {
    const { index } = this.file;
    let block = from;
    while (block < index.blockCount && index.lastExpiryMsOf(block) <= this.#scan.watermarkMs)
      block += 1;
    this.block = block;
    this.#pairs = undefined;
    // Frees the blocks read ahead: they may be one huge record, and each file has a cursor.
    if (this.stored === undefined) this.#readAhead = [];
    this.#setHead(block < index.blockCount ? index.lowerBoundOf(block) : undefined);
  }

  #setHead(key: Key | undefined): void {
    this.head = key !== undefined && key < this.#scan.lt ? key : undefined;
  }
}

/** A priority queue of cursors, ordered by their heads. */
export class CursorQueue {
  /** Descending, so that the first is at the end. */
  readonly #sorted: Cursor[];

  constructor(files: readonly HistoryFile[], scan: Scan) {
    this.#sorted = files
      .map((file) => new Cursor(file, scan))
      .filter(({ head }) => head !== undefined)
      .sort((a, b) => ((a.head ?? '') < (b.head ?? '') ? 1 : -1));
  }

  /** The second lowest head among the cursors. */
  get secondHead(): Key | undefined {
    return this.#sorted.at(-2)?.head;
  }

  /** The cursor with the lowest head. Only the cursor returned last may have advanced since. */
  first(): Cursor | undefined {
    const sorted = this.#sorted;
    const moved = sorted.at(-1);
    const head = moved?.head;
    if (moved === undefined || head === undefined) {
      sorted.pop();
      return sorted.at(-1);
    }
    let at = sorted.length - 1;
    for (let next = sorted[at - 1]; at > 0 && next && (next.head ?? '') < head; ) {
      sorted[at] = next;
      at -= 1;
      next = at > 0 ? sorted[at - 1] : undefined;
    }
    sorted[at] = moved;
    return sorted.at(-1);
  }
}

/**
 * Calls `visit` for each key until it returns false. With `onGap`, damaged blocks are reported and
 * skipped; `scan.ioChunkBytes` must then be zero. @throws {HistoryDamage}
 */
export async function scanFiles(
  files: readonly HistoryFile[],
  scan: Scan,
  visit: (key: Key, value: Uint8Array) => boolean,
  onGap?: (gap: KeyRange) => void,
): Promise<void> {
  const cursors = new CursorQueue(files, scan);
  let lastKey: Key | undefined;
  for (let cursor = cursors.first(); cursor !== undefined; cursor = cursors.first()) {
    const { head = '', stored } = cursor;
    if (stored === undefined) await fetchOrSkip(cursor, onGap);
    else if (!cursor.isDecoded) cursor.decode(stored);
    else {
      const value = cursor.take();
      // Skips duplicates: the repair of a damaged file can put a record into a second file.
      if (head !== lastKey && !visit(head, value)) return;
      lastKey = head;
    }
  }
}

async function fetchOrSkip(cursor: Cursor, onGap?: (gap: KeyRange) => void): Promise<void> {
  try {
    await cursor.fetch();
  } catch (error) {
    if (onGap === undefined || !(error instanceof HistoryDamage)) throw error;
    onGap(cursor.file.index.rangeOf(cursor.block));
    cursor.skipBlock();
  }
}
