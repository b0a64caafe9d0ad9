// A reference-counted key-value store: reads and snapshots may outlive their generation, and
// LevelDB must stay open for them.

import { StoreError } from './errors.ts';
import type { OrderedKv } from './ports.ts';

export class KvLease {
  readonly #kv: OrderedKv;
  #users = 0;
  #retired = false;
  #idle: (() => void) | undefined;

  constructor(kv: OrderedKv) {
    this.#kv = kv;
  }

  /** The store; `release` must follow exactly once. @throws {STORE_CLOSED} */
  acquire(): OrderedKv {
    if (this.#retired) throw closed();
    this.#users += 1;
    return this.#kv;
  }

  /** For a synchronous read. @throws {STORE_CLOSED} */
  peek(): OrderedKv {
    if (this.#retired && this.#users === 0) throw closed();
    return this.#kv;
  }

  release(): void {
    this.#users -= 1;
    if (this.#users === 0) this.#idle?.();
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
    if (this.#users > 0) await new Promise<void>((resolve) => (this.#idle = resolve));
    await this.#kv.close();
  }
}

export function closed(): StoreError {
  return new StoreError('STORE_CLOSED', 'the state generation is closed');
}
