// Initializes the first node of a new cluster with imported transactions and topics. They may come
// in any order and exceed the memory, so a scratch LevelDB in the new directory sorts their keys.
// The invariants of directory.ts hold here too.

import { Buffer } from 'node:buffer';
import { crc32 } from 'node:zlib';
import type { SnapshotMeta } from '../../raft/index.ts';
import { transactionWriter } from '../execution/index.ts';
import {
  encodeRestorePoint,
  encodeTopic,
  type Key,
  type MutableState,
  RESTORE_POINT_KEY,
  SWEEP_KEY,
  type Topic,
  topicKey,
} from '../state/index.ts';
import { generationPath, type OrderedKv, type StatePair } from '../store/index.ts';
import type { Transaction } from '../transaction/index.ts';
import { createNode, type NewNode, quarantinedRestorePoint } from './directory.ts';
import { BackupError, type DataDeps } from './types.ts';

export type ImportRecord = { readonly transaction: Transaction } | { readonly topic: Topic };

export interface Import {
  /**
   * The log position at which the new cluster starts. The index is at least 1. No transaction may
   * have a later term or creation time.
   */
  readonly position: Omit<SnapshotMeta, 'configuration'>;
  /** The records must contain each gid and each topic at most once. */
  readonly records: AsyncIterable<ImportRecord>;
  /**
   * Set if records may be missing: the cluster then starts in post-restore quarantine, and calls no
   * service until an operator releases it. `uncertainGids` are the transactions whose last changes
   * the old cluster may not have committed.
   */
  readonly quarantine:
    | { readonly clusterId: string; readonly uncertainGids: readonly string[] }
    | undefined;
}

/**
 * The scratch LevelDB is named like a state directory with this number, so that no node joins or
 * bootstraps a cluster in a data directory that still contains it.
 */
const SCRATCH_GENERATION = 2;
const BATCH_BYTES = 1024 * 1024;
const PAGE_KEYS_MAX = 1024;
/**
 * An empty view of a non-empty buffer, because Node's crc32 drops its seed for an empty
 * ArrayBuffer, such as LevelDB returns.
 */
const NO_VALUE = new Uint8Array(1).subarray(0, 0);

/** @throws {DATA_REFUSED}; what reading the records throws. */
export async function importCluster(
  deps: DataDeps,
  { position, records, quarantine }: Import,
  target: NewNode,
): Promise<void> {
  const path = generationPath(target.directory, SCRATCH_GENERATION);
  await createNode(deps, target, position, async (writeState) => {
    await deps.files.removeDirectory(path);
    const kv = await deps.opener.open(path);
    try {
      const sorter = new Sorter(kv);
      const write = transactionWriter(sorter, position.timeMs);
      for await (const record of records) {
        if ('transaction' in record) write(record.transaction);
        else sorter.put(topicKey(record.topic.name), encodeTopic(record.topic));
        if (sorter.pendingBytes >= BATCH_BYTES) await sorter.flush();
      }
      if (quarantine !== undefined) {
        const { clusterId, uncertainGids } = quarantine;
        sorter.put(
          RESTORE_POINT_KEY,
          encodeRestorePoint(quarantinedRestorePoint(clusterId, position, uncertainGids)),
        );
      }
      await sorter.finish();
      await writeState(() => sorter.sorted(), quarantine?.uncertainGids ?? []);
    } finally {
      await kv.close();
    }
    await deps.files.removeDirectory(path);
  });
}

/** A write-only state. It verifies that exactly the pairs that went in come out. */
class Sorter implements MutableState {
  pendingBytes = 0;
  readonly #kv: OrderedKv;
  readonly #written = new PairChecksum();
  #pending: { readonly type: 'put'; readonly key: Uint8Array; readonly value: Uint8Array }[] = [];
  /** The one record that all tombstones share. It is written last. */
  #sweep: Uint8Array | undefined;

  constructor(kv: OrderedKv) {
    this.#kv = kv;
  }

  get(name: Key): Uint8Array | undefined {
    return name === SWEEP_KEY ? this.#sweep : undefined;
  }

  put(name: Key, value: Uint8Array): void {
    if (name === SWEEP_KEY) this.#sweep = value;
    else this.#add(name, value);
  }

  #add(name: Key, value: Uint8Array): void {
    const key = Buffer.from(name, 'latin1');
    this.#pending.push({ type: 'put', key, value });
    this.pendingBytes += key.length + value.length;
    this.#written.add(key, value);
  }

  delete(): void {
    throw new Error('an import deletes nothing');
  }

  reindex(name: string, _before: readonly string[], after: readonly string[]): void {
    for (const prefix of after) this.put(prefix + name, NO_VALUE);
  }

  async flush(): Promise<void> {
    await this.#kv.batch(this.#pending, { sync: false });
    this.#pending = [];
    this.pendingBytes = 0;
  }

  finish(): Promise<void> {
    if (this.#sweep !== undefined) this.#add(SWEEP_KEY, this.#sweep);
    return this.flush();
  }

  async *sorted(): AsyncGenerator<StatePair, void> {
    const read = new PairChecksum();
    const page = { lt: Uint8Array.of(0xff), limit: PAGE_KEYS_MAX, bytesMax: BATCH_BYTES };
    for (let gte: Uint8Array = Uint8Array.of(1); ; ) {
      const pairs = await this.#kv.range({ ...page, gte });
      const last = pairs.at(-1);
      if (last === undefined) break;
      for (const [key, stored] of pairs) {
        const value = stored.length === 0 ? NO_VALUE : stored;
        read.add(key, value);
        yield [Buffer.from(key).toString('latin1'), value];
      }
      gte = Buffer.concat([last[0], Uint8Array.of(0)]);
    }
    const written = this.#written;
    if (read.count === written.count && read.checksum === written.checksum) return;
    throw new BackupError(
      'DATA_REFUSED',
      `${written.count} records were written, and the ${read.count} that were read back differ from them. Either the source has a gid or topic twice, or the disk loses data.`,
    );
  }
}

/** An order-independent checksum of pairs. */
class PairChecksum {
  count = 0;
  checksum = 0;

  add(key: Uint8Array, value: Uint8Array): void {
    this.count += 1;
    this.checksum = (this.checksum + crc32(key, crc32(value))) >>> 0;
  }
}
