// A reference-counted key-value store. Reads and snapshots may still run when their generation (one
// directory with the node's state) is replaced, and LevelDB must stay open for them.

import { StoreError } from './errors.ts';
import type { OrderedKv } from './ports.ts';

/** A reference-counted handle on the key-value store. */
export class SharedKv {
  readonly #kv: OrderedKv;
  #refCount = 0;
  #retired = false;
  #onIdle: (() => void) | undefined;

  constructor(kv: OrderedKv) {
    this.#kv = kv;
  }

  /** The store; `release` must follow exactly once. @throws {STORE_CLOSED} */
  acquire(): OrderedKv {
    if (this.#retired) throw closedError();
    this.#refCount += 1;
    return this.#kv;
  }

  /** For a synchronous read. @throws {STORE_CLOSED} */
  peek(): OrderedKv {
    if (this.#retired && this.#refCount === 0) throw closedError();
    return this.#kv;
  }

  release(): void {
    this.#refCount -= 1;
    if (this.#refCount === 0) this.#onIdle?.();
  }

  async use<T>(run: (kv: OrderedKv) => Promise<T>): Promise<T> {
    const kv = this.acquire();
    try {
      return await run(kv);
    } finally {
      this.release();
    }
  }

  /** Accepts no new users, waits for the others, and closes the store. */
  async retire(): Promise<void> {
    this.#retired = true;
    if (this.#refCount > 0) await new Promise<void>((resolve) => (this.#onIdle = resolve));
    await this.#kv.close();
  }
}

export function closedError(): StoreError {
  return new StoreError('STORE_CLOSED', 'the state generation is closed');
}
