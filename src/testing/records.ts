// Every transaction that has begun, and its last record. The cluster deletes a transaction after its
// retention, and a test must still be able to ask how it ended.

import type { TransactionRecord } from '../client/index.ts';
import type { VirtualTime } from './time.ts';

/** Records are copied in batches, long before the shortest retention is over. */
const COPY_DELAY_MS = 60_000;

export interface TrackedTransaction {
  readonly gid: string;
  hasEnded: boolean;
  copy?: Promise<TransactionRecord | undefined>;
}

export interface RecordsDeps {
  readonly time: VirtualTime;
  readonly retentionMs: number;
  readonly query: (gid: string) => Promise<TransactionRecord | undefined>;
}

/** Tracks every transaction, and keeps a copy of its final record beyond the retention period. */
export class Records {
  /**
   * The transactions in the order of their creation. A gid that is reused after its retention is
   * here twice.
   */
  readonly all: TrackedTransaction[] = [];
  readonly #newest = new Map<string, TrackedTransaction>();
  readonly #uncopied: TrackedTransaction[] = [];
  readonly #deps: RecordsDeps;

  constructor(deps: RecordsDeps) {
    this.#deps = deps;
  }

  newest(gid: string): TrackedTransaction | undefined {
    return this.#newest.get(gid);
  }

  changed(gid: string, change: { readonly isNew: boolean; readonly hasEnded: boolean }): void {
    let tracked = this.#newest.get(gid);
    if (tracked === undefined || (change.isNew && tracked.hasEnded)) {
      tracked = { gid, hasEnded: false };
      this.all.push(tracked);
      this.#newest.set(gid, tracked);
    }
    if (tracked.hasEnded || !change.hasEnded) return;
    tracked.hasEnded = true;
    if (this.#uncopied.push(tracked) === 1)
      this.#deps.time.stopAfter(COPY_DELAY_MS, () => void this.copyEnded());
  }

  recordOf({ gid, copy }: TrackedTransaction): Promise<TransactionRecord | undefined> {
    return copy ?? this.#deps.query(gid);
  }

  /** Never rejects. */
  async copyEnded(): Promise<void> {
    const { time, retentionMs, query } = this.#deps;
    const batch = this.#uncopied.splice(0);
    if (batch.length === 0) return;
    // Make virtual time stop when the retention ends, or a long skip would jump over the
    // housekeeping that deletes these transactions.
    time.stopAfter(retentionMs, () => undefined);
    const copies = batch.map(
      (tracked) => (tracked.copy = time.work.outside(() => query(tracked.gid))),
    );
    await Promise.allSettled(copies);
  }
}
