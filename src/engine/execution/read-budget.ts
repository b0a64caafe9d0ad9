// Bounds what one command reads. The leader does nothing else meanwhile, so a command that goes
// through many transactions ends early, and continues when it is next run (architecture.md P8).

/** About 5 ms of decoding. One transaction is always read, however large it is. */
const COMMAND_BYTES_MAX = 2 * 1024 * 1024;
/** What a key costs besides its value: 2,000 of them use up the budget. */
const KEY_BYTES = 1024;

/** Limits the bytes that one command reads from the state. */
export class ReadBudget {
  #bytes = 0;

  get isSpent(): boolean {
    return this.#bytes >= COMMAND_BYTES_MAX;
  }

  /** Resets the budget for the next command. */
  reset(): void {
    this.#bytes = 0;
  }

  /** Cached values count too, so that the result does not depend on a cache. */
  spend(keyCount: number, bytes = 0): void {
    this.#bytes += keyCount * KEY_BYTES + bytes;
  }
}
