// A map for high-churn objects, such as the state of running transactions.
//
// A `Map` reallocates its table from time to time. The old table is soon promoted to the old
// generation, and keeps its values reachable until the next major GC. Scavenges cannot free them,
// which costs a quarter of the leader's CPU time. Here the map holds only indexes into an array,
// whose slots are cleared on deletion.

export class SlotMap<K, V> {
  readonly #slots = new Map<K, number>();
  readonly #values: (V | undefined)[] = [];
  readonly #free: number[] = [];

  get size(): number {
    return this.#slots.size;
  }

  has(key: K): boolean {
    // Many of these maps are empty most of the time, and then the key need not be hashed.
    return this.#slots.size > 0 && this.#slots.has(key);
  }

  get(key: K): V | undefined {
    const slot = this.#slots.get(key);
    return slot === undefined ? undefined : this.#values[slot];
  }

  set(key: K, value: V): void {
    let slot = this.#slots.get(key);
    if (slot === undefined) {
      slot = this.#free.pop() ?? this.#values.length;
      this.#slots.set(key, slot);
    }
    this.#values[slot] = value;
  }

  delete(key: K): boolean {
    const slot = this.#slots.get(key);
    if (slot === undefined) return false;
    this.#slots.delete(key);
    this.#values[slot] = undefined;
    this.#free.push(slot);
    return true;
  }

  clear(): void {
    this.#slots.clear();
    this.#values.fill(undefined);
    this.#values.length = 0;
    this.#free.length = 0;
  }

  /** Iterates in insertion order. */
  keys(): IterableIterator<K> {
    return this.#slots.keys();
  }

  /** Iterates in insertion order. */
  *values(): Generator<V, void> {
    for (const slot of this.#slots.values()) yield this.#values[slot] as V;
  }
}
