// A FIFO queue of transactions that have just changed, and wait for the scheduler to take their
// next step. It holds the whole transactions, so that they need not be read from the store. Their
// number and their bytes are limited.

import { SlotMap } from '../../base/slot-map.ts';
import { GidQueue } from '../../base/unique-queue.ts';
import type { Transaction } from '../transaction/index.ts';
import { memoryBytesOf } from './run.ts';

export class ReadyQueue {
  readonly #countMax: number;
  readonly #bytesMax: number;
  readonly #ready = new SlotMap<
    string,
    { readonly transaction: Transaction; readonly bytes: number }
  >();
  readonly #order = new GidQueue();
  #bytes = 0;

  constructor(limits: { readonly countMax: number; readonly bytesMax: number }) {
    this.#countMax = limits.countMax;
    this.#bytesMax = limits.bytesMax;
  }

  get size(): number {
    return this.#ready.size;
  }

  has(gid: string): boolean {
    return this.#ready.has(gid);
  }

  /** A newer state replaces an older one. Returns false if the queue is full. */
  set(transaction: Transaction): boolean {
    const { gid } = transaction.definition;
    const before = this.#ready.get(gid);
    const bytes = memoryBytesOf(transaction);
    const fits =
      before !== undefined ||
      (this.#ready.size < this.#countMax && this.#bytes + bytes <= this.#bytesMax);
    if (fits) {
      this.#bytes += bytes - (before?.bytes ?? 0);
      this.#ready.set(gid, { transaction, bytes });
      this.#order.add(gid);
    }
    return fits;
  }

  delete(gid: string): void {
    const ready = this.#ready.get(gid);
    if (ready !== undefined) {
      this.#bytes -= ready.bytes;
      this.#ready.delete(gid);
      this.#order.delete(gid);
    }
  }

  take(): Transaction | undefined {
    const gid = this.#order.take();
    const transaction = gid === undefined ? undefined : this.#ready.get(gid)?.transaction;
    if (gid !== undefined) {
      this.delete(gid);
    }
    return transaction;
  }

  clear(): void {
    this.#ready.clear();
    this.#order.clear();
    this.#bytes = 0;
  }
}
