// Range scans: merges the overlays (in-memory layers of changes that are not yet flushed), newest
// first, with a LevelDB snapshot. The caller must capture all layers at the same applied index
// (state-reader.ts).

import type { Key } from '../state/index.ts';
import { toBytes, toKey } from './layout.ts';
import type { OverlayEntry, SortedMap } from './overlay.ts';
import type { KvPair, KvSnapshot } from './ports.ts';

export interface KeyRange {
  readonly gte: Key;
  readonly lt: Key;
  readonly reverse?: boolean;
  readonly limit: number;
  readonly bytesMax?: number;
}

export interface PageBounds {
  readonly pageKeysMax: number;
  readonly pageBytesMax: number;
}

export interface RangeLayers {
  /** Snapshots of the overlays, newest first. */
  readonly overlays: readonly SortedMap<OverlayEntry>[];
  readonly snapshot: KvSnapshot;
  /** Extracts the value from a LevelDB key-value pair. Throws if it is damaged. */
  readonly open: (pair: KvPair) => Uint8Array;
}

export async function mergeRange(
  layers: RangeLayers,
  range: KeyRange,
  bounds: PageBounds,
): Promise<readonly (readonly [Key, Uint8Array])[]> {
  const results: (readonly [Key, Uint8Array])[] = [];
  if (range.limit <= 0 || range.gte >= range.lt) return results;
  const overlay = mergeOverlays(layers.overlays, range);
  const disk = new DiskCursor(layers.snapshot, range, bounds);
  let remainingBytes = range.bytesMax ?? Number.POSITIVE_INFINITY;
  const add = (key: Key, value: Uint8Array): void => {
    results.push([key, value]);
    remainingBytes -= key.length + value.length;
  };
  const isWithinLimits = (): boolean => results.length < range.limit && remainingBytes > 0;
  let overlayHead = nextOf(overlay);
  let diskHead = await disk.next();
  while (isWithinLimits() && (overlayHead !== undefined || diskHead !== undefined)) {
    const order = compareHeads(overlayHead?.[0], diskHead?.key, range.reverse === true);
    if (order <= 0 && overlayHead !== undefined) {
      const { value } = overlayHead[1];
      if (value !== undefined) add(overlayHead[0], value);
      overlayHead = nextOf(overlay);
      if (order === 0) diskHead = disk.nextInPage() ?? (await disk.next());
    } else if (diskHead !== undefined) {
      add(diskHead.key, layers.open(diskHead.pair));
      if (isWithinLimits()) diskHead = disk.nextInPage() ?? (await disk.next());
    }
  }
  return results;
}

/** Negative: `a` comes first in the direction of the range. An exhausted source comes last. */
function compareHeads(a: Key | undefined, b: Key | undefined, reverse: boolean): number {
  if (a === undefined) return 1;
  if (b === undefined) return -1;
  if (a === b) return 0;
  return a < b === !reverse ? -1 : 1;
}

type OverlayPair = readonly [Key, OverlayEntry];

function nextOf(iterator: Iterator<OverlayPair>): OverlayPair | undefined {
  const step = iterator.next();
  return step.done === true ? undefined : step.value;
}

/** Entries of all overlays in order; the newest entry of a key hides the others. */
function* mergeOverlays(
  overlays: readonly SortedMap<OverlayEntry>[],
  range: KeyRange,
): Generator<OverlayPair, undefined> {
  const reverse = range.reverse === true;
  const iterators = overlays.map((map) => entriesInRange(map, range));
  const heads = iterators.map(nextOf);
  for (;;) {
    let first: OverlayPair | undefined;
    for (const head of heads) {
      // Equal keys keep the earlier overlay, which is the newer one.
      if (head !== undefined && compareHeads(head[0], first?.[0], reverse) < 0) first = head;
    }
    if (first === undefined) return undefined;
    for (const [position, head] of heads.entries()) {
      const iterator = iterators[position];
      if (head?.[0] === first[0] && iterator !== undefined) heads[position] = nextOf(iterator);
    }
    yield first;
  }
}

function* entriesInRange(
  map: SortedMap<OverlayEntry>,
  range: KeyRange,
): Generator<OverlayPair, undefined> {
  const reverse = range.reverse === true;
  const entries = reverse ? map.entriesReversed(range.lt, undefined, true) : map.entries(range.gte);
  for (const pair of entries) {
    if (reverse ? pair[0] < range.gte : pair[0] >= range.lt) break;
    yield pair;
  }
  return undefined;
}

interface DiskHead {
  readonly key: Key;
  readonly pair: KvPair;
}

/** Walks LevelDB's part of the range page by page. */
class DiskCursor {
  readonly #snapshot: KvSnapshot;
  readonly #bounds: PageBounds;
  readonly #range: KeyRange;
  #page: readonly KvPair[] = [];
  #position = 0;
  #gte: Uint8Array;
  #lt: Uint8Array;
  #ended = false;
  #returned = 0;

  constructor(snapshot: KvSnapshot, range: KeyRange, bounds: PageBounds) {
    this.#snapshot = snapshot;
    this.#range = range;
    this.#bounds = bounds;
    this.#gte = toBytes(range.gte);
    this.#lt = toBytes(range.lt);
  }

  nextInPage(): DiskHead | undefined {
    const pair = this.#page[this.#position];
    if (pair === undefined) return undefined;
    this.#position += 1;
    this.#returned += 1;
    return { key: toKey(pair[0]), pair };
  }

  async next(): Promise<DiskHead | undefined> {
    const head = this.nextInPage();
    if (head !== undefined || this.#ended) return head;
    // The first page need not be larger than the range's limit.
    const limit =
      this.#returned === 0
        ? Math.min(this.#bounds.pageKeysMax, this.#range.limit)
        : this.#bounds.pageKeysMax;
    const page = await this.#snapshot.range({
      gte: this.#gte,
      lt: this.#lt,
      reverse: this.#range.reverse === true,
      limit,
      bytesMax: this.#bounds.pageBytesMax,
    });
    const bytes = page.reduce((sum, [key, value]) => sum + key.length + value.length, 0);
    this.#ended = page.length < limit && bytes < this.#bounds.pageBytesMax;
    const last = page.at(-1);
    if (last === undefined) this.#ended = true;
    else if (this.#range.reverse === true) this.#lt = last[0];
    else this.#gte = Buffer.concat([last[0], Uint8Array.of(0)]);
    this.#page = page;
    this.#position = 0;
    return this.nextInPage();
  }
}
