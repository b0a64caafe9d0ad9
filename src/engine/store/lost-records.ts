// Detects that one of a transaction's two records, its definition or its state, has vanished from
// LevelDB: another key of the transaction exists, or this process has seen the record before. After
// a restore from a backup every node may lack it, so the replica asks its peers whether they have
// it (replica/lost-record-check.ts).
//
// Invariant
//   LO1. A transaction that has lost both records does not read as absent, so its gid is not
//        mistaken for a new one until an operator has discarded it.

import { Buffer } from 'node:buffer';
import { IncompleteTransactionError, type Key, recordKeysOf } from '../state/index.ts';
import { toBytes } from './layout.ts';
import type { OrderedKv } from './ports.ts';
import type { RecordFilter } from './record-filter.ts';
import type { StateLayers } from './state-layers.ts';

/** A transaction's definition or state record that has vanished from LevelDB. */
export interface LostRecord {
  readonly gid: string;
  readonly key: Key;
  /** False once it is intact again, or deleted. @throws {STORE_CLOSED}, errors of LevelDB */
  readonly isStillLost: () => boolean;
}

/**
 * Bounds the reports. The first one triggers a rebuild of this node's state, so more are expected
 * only when all nodes lack the records.
 */
const REPORTED_MAX = 1_000;

/** Detects and reports transaction records that have vanished from LevelDB. */
export class LostRecords {
  readonly #layers: StateLayers;
  readonly #records: Pick<RecordFilter, 'mayHave' | 'mustHave'>;
  readonly #kv: () => OrderedKv;
  readonly #onLost: (record: LostRecord) => void;
  readonly #reported = new Set<string>();
  /** By key, both records of each transaction that must not read as absent (LO1). */
  readonly #blocked = new Map<Key, LostRecord>();

  /** `kv` throws once LevelDB is closed. */
  constructor(
    layers: StateLayers,
    records: Pick<RecordFilter, 'mayHave' | 'mustHave'>,
    kv: () => OrderedKv,
    onLost: (record: LostRecord) => void,
  ) {
    this.#layers = layers;
    this.#records = records;
    this.#kv = kv;
    this.#onLost = onLost;
  }

  /** How many transactions were found incomplete. */
  get count(): number {
    return this.#reported.size;
  }

  /** @throws {IncompleteTransactionError} */
  requireNotBlocked(key: Key): void {
    const lost = this.#blocked.size === 0 ? undefined : this.#blocked.get(key);
    if (lost === undefined) return;
    if (lost.isStillLost()) throw new IncompleteTransactionError(lost.gid, 'its records');
    this.#blocked.delete(key);
  }

  /** Call when a read of `key` from LevelDB finds nothing. @throws {IncompleteTransactionError} */
  missed(key: Key): void {
    const records = recordKeysOf(key);
    if (records === undefined) return;
    const [definition, state] = records;
    const other = key === state ? definition : state;
    this.#report(state, key, () => this.#has(other) && this.#isMissing(key));
    const areBothLost = (): boolean =>
      this.#records.mustHave(definition) && records.every((record) => this.#isMissing(record));
    if (!areBothLost()) return;
    this.#report(state, definition, areBothLost);
    throw new IncompleteTransactionError(gidOf(state), 'its records');
  }

  /**
   * Detects records that vanished while the node was down, from the transaction's remaining key in
   * the index for listings.
   */
  checkListed(listingKey: Key): void {
    const records = recordKeysOf(listingKey);
    const key = records?.find((record) => !this.#records.mayHave(record));
    if (key === undefined) return;
    this.#report(key, key, () => this.#isMissing(key) && this.#isOnDisk(listingKey), records);
  }

  #report(record: Key, key: Key, isStillLost: () => boolean, blocks: readonly Key[] = []): void {
    if (this.#reported.size >= REPORTED_MAX || !isStillLost()) return;
    const gid = gidOf(record);
    if (this.#reported.has(gid)) return;
    this.#reported.add(gid);
    const lost = { gid, key, isStillLost };
    for (const blocked of blocks) this.#blocked.set(blocked, lost);
    this.#onLost(lost);
  }

  #has(key: Key): boolean {
    const known = this.#layers.lookup(key);
    return known === undefined ? this.#isOnDisk(key) : known.value !== undefined;
  }

  /** False if the overlay (docs/reference/glossary.md) has the key, even as a deletion. */
  #isMissing(key: Key): boolean {
    return this.#layers.lookup(key) === undefined && !this.#isOnDisk(key);
  }

  #isOnDisk(key: Key): boolean {
    return this.#kv().getSync(toBytes(key)) !== undefined;
  }
}

function gidOf(record: Key): string {
  return Buffer.from(record.slice(1), 'latin1').toString();
}
