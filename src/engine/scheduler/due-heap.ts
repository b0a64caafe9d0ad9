// A binary min-heap of unique gids, keyed by due time. A gid can be rescheduled or removed.

export interface HeapEntry {
  readonly gid: string;
  /** When the scheduler wakes the transaction. The heap is ordered by this. */
  readonly atMs: number;
  /** The time in the stored due index (due-window.ts), or undefined if that has no such entry. */
  readonly dueMs: number | undefined;
}

export class DueHeap {
  #entries: HeapEntry[] = [];
  readonly #positions = new Map<string, number>();

  get size(): number {
    return this.#entries.length;
  }

  first(): HeapEntry | undefined {
    return this.#entries[0];
  }

  get(gid: string): HeapEntry | undefined {
    const position = this.#positions.get(gid);
    return position === undefined ? undefined : this.#entries[position];
  }

  set(entry: HeapEntry): void {
    const position = this.#positions.get(entry.gid);
    if (position === undefined) {
      this.#entries.push(entry);
      this.#siftUp(this.#entries.length - 1, entry);
      return;
    }
    const before = this.#entries[position];
    if (before !== undefined && entry.atMs > before.atMs) {
      this.#siftDown(position, entry);
    } else {
      this.#siftUp(position, entry);
    }
  }

  delete(gid: string): boolean {
    const position = this.#positions.get(gid);
    if (position === undefined) {
      return false;
    }
    this.#positions.delete(gid);
    const removed = this.#entries[position];
    const last = this.#entries.pop();
    if (last !== undefined && removed !== undefined && position < this.#entries.length) {
      if (last.atMs > removed.atMs) {
        this.#siftDown(position, last);
      } else {
        this.#siftUp(position, last);
      }
    }
    return true;
  }

  /** Keeps the earliest `count` entries and returns the others. */
  keepEarliest(count: number): readonly HeapEntry[] {
    if (this.#entries.length <= count) return [];
    // Sorting only the numbers is many times faster than sorting the entries.
    const lastMs = Float64Array.from(this.#entries, ({ atMs }) => atMs).sort()[count - 1] ?? -1;
    const entries = this.#entries;
    const dropped: HeapEntry[] = [];
    let capacity = count - entries.filter(({ atMs }) => atMs < lastMs).length;
    this.clear();
    for (const entry of entries) {
      if (entry.atMs > lastMs || (entry.atMs === lastMs && capacity === 0)) {
        dropped.push(entry);
      } else {
        if (entry.atMs === lastMs) capacity -= 1;
        this.set(entry);
      }
    }
    return dropped;
  }

  clear(): void {
    this.#entries = [];
    this.#positions.clear();
  }

  #siftUp(from: number, entry: HeapEntry): void {
    let position = from;
    while (position > 0) {
      const parentPosition = (position - 1) >> 1;
      const parent = this.#entries[parentPosition];
      if (parent === undefined || parent.atMs <= entry.atMs) {
        break;
      }
      this.#place(position, parent);
      position = parentPosition;
    }
    this.#place(position, entry);
  }

  #siftDown(from: number, entry: HeapEntry): void {
    let position = from;
    for (;;) {
      let childPosition = 2 * position + 1;
      let child = this.#entries[childPosition];
      const right = this.#entries[childPosition + 1];
      if (child !== undefined && right !== undefined && right.atMs < child.atMs) {
        child = right;
        childPosition += 1;
      }
      if (child === undefined || child.atMs >= entry.atMs) {
        break;
      }
      this.#place(position, child);
      position = childPosition;
    }
    this.#place(position, entry);
  }

  #place(position: number, entry: HeapEntry): void {
    this.#entries[position] = entry;
    this.#positions.set(entry.gid, position);
  }
}
