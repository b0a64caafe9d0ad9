// The replicated state as a key-value store.

/** Binary keys, compared as unsigned bytes; held as latin1 strings so that they can be map keys. */
export type Key = string;

/** The state that commands are executed on, synchronously. */
export interface MutableState {
  get(key: Key): Uint8Array | undefined;
  /** `isNew`: the key certainly does not exist, so nothing needs to be looked up. */
  put(key: Key, value: Uint8Array, isNew?: boolean): void;
  delete(key: Key): void;
  /**
   * Moves `name`, such as a gid, between indexes, whose keys are `prefix + name` without a value.
   * Deletes the keys with the prefixes in `before`, and adds those with the prefixes in `after`.
   * Both lists must be complete, because the store coalesces the calls for one name.
   */
  reindex(name: string, before: readonly string[], after: readonly string[]): void;
  /** Returns a function that rolls back to this point. Absent: no rollback is possible. */
  savepoint?(): () => void;
}

/** Reads from outside the state machine. Each read sees the state at one applied index. */
export interface StateReader {
  get(key: Key): Promise<Uint8Array | undefined>;
  /** Pairs with `gte ≤ key < lt`, in order (descending when `reverse`), at most `limit`. */
  range(range: {
    readonly gte: Key;
    readonly lt: Key;
    readonly reverse?: boolean;
    readonly limit: number;
    /** Ends after the pair that reaches this many bytes of keys and values. */
    readonly bytesMax?: number;
  }): Promise<readonly (readonly [Key, Uint8Array])[]>;
}
