// Reads the state from outside the state machine. The overlays (applied changes that are not yet
// flushed) and a LevelDB snapshot are captured in one event loop iteration, so a read sees one
// applied index, however many pages it takes.

import type { Clock } from '../../base/ports.ts';
import { assertThat } from '../../raft/index.ts';
import type { Pair } from '../history/index.ts';
import {
  DamagedRecordError,
  type DecodedParts,
  HISTORY_INDEXES,
  HISTORY_KEYS_FROM,
  historyKeyOfRecordKey,
  IncompleteTransactionError,
  isHistoryKey,
  isRecordKey,
  type Key,
  readingOf,
  type StateReader,
  type WithPayloads,
} from '../state/index.ts';
import type { Transaction } from '../transaction/index.ts';
import type { StoreConfig } from './config.ts';
import { StoreError } from './errors.ts';
import type { HistoryReader } from './history-reader.ts';
import { KEYS_FROM, toBytes } from './layout.ts';
import type { LostRecords } from './lost-records.ts';
import type { OrderedKv } from './ports.ts';
import { type KeyRange, mergeRange } from './range-merge.ts';
import type { RecordFilter } from './record-filter.ts';
import type { SharedKv } from './shared-kv.ts';
import type { StateLayers } from './state-layers.ts';
import type { VerifyingReader } from './verifying-reader.ts';

/** Decoding a value of this size takes about half a millisecond. */
const LARGE_VALUE_BYTES = 128 * 1024;

export class LayeredReader implements StateReader {
  readonly #layers: StateLayers;
  /** A reference-counted handle to LevelDB. */
  readonly #sharedKv: SharedKv;
  /** Verifies and strips the checksum of each stored value. */
  readonly #reader: VerifyingReader;
  readonly #lost: LostRecords;
  readonly #records: Pick<RecordFilter, 'mayHave'>;
  readonly #history: HistoryReader;
  readonly #config: StoreConfig;
  readonly #clock: Pick<Clock, 'defer'>;
  #largeReadQueue: Promise<void> = Promise.resolve();

  constructor(
    deps: {
      readonly layers: StateLayers;
      readonly sharedKv: SharedKv;
      readonly reader: VerifyingReader;
      readonly lost: LostRecords;
      readonly records: Pick<RecordFilter, 'mayHave'>;
      readonly history: HistoryReader;
    },
    config: StoreConfig,
    clock: Pick<Clock, 'defer'>,
  ) {
    this.#clock = clock;
    this.#layers = deps.layers;
    this.#sharedKv = deps.sharedKv;
    this.#reader = deps.reader;
    this.#lost = deps.lost;
    this.#records = deps.records;
    this.#history = deps.history;
    this.#config = config;
  }

  /**
   * @throws {STATE_DAMAGED, STATE_UNREADABLE, STATE_NO_RESOURCES, STORE_CLOSED,
   * IncompleteTransactionError}
   */
  async get(key: Key): Promise<Uint8Array | undefined> {
    if (isHistoryKey(key)) return this.#throttleLarge(await this.#history.get(key));
    const known = this.#layers.lookup(key);
    if (known !== undefined) return this.#throttleLarge(known.value);
    this.#lost.requireNotBlocked(key);
    if (this.#hasLeftLiveState(key)) return undefined;
    try {
      return await this.#sharedKv.use((kv) => this.#read(kv, key));
    } catch (error) {
      throw error instanceof IncompleteTransactionError ? error : this.#reader.failure(error, key);
    }
  }

  /**
   * Whether the record has moved from LevelDB (the live state) to the history (docs/reference/glossary.md).
   * This saves two LevelDB reads for each finished transaction that is read.
   */
  #hasLeftLiveState(key: Key): boolean {
    if (!isRecordKey(key) || this.#records.mayHave(key)) return false;
    return this.#history.mayHave(historyKeyOfRecordKey(key));
  }

  /** One large value per event loop iteration, so that a burst delays no heartbeat. */
  #throttleLarge<T extends Uint8Array | undefined>(value: T): T | Promise<T> {
    if (value === undefined || value.length < LARGE_VALUE_BYTES) return value;
    this.#largeReadQueue = this.#largeReadQueue.then(
      () => new Promise((done) => this.#clock.defer(done)),
    );
    return this.#largeReadQueue.then(() => value);
  }

  async #read(kv: OrderedKv, key: Key): Promise<Uint8Array | undefined> {
    const name = toBytes(key);
    const checksummed = await this.#throttleLarge(await kv.get(name));
    if (checksummed === undefined) this.#lost.missed(key);
    if (this.#reader.isCurrent(kv, key, checksummed))
      return checksummed && this.#reader.open([name, checksummed]);
    // The value does not match the checksum of its newest version (shadow-sums.ts). Either the disk
    // returned a stale one, or it was overwritten during the read. A synchronous read tells which.
    const known = this.#layers.lookup(key);
    return known === undefined ? this.#reader.read(kv, key) : known.value;
  }

  /**
   * @throws {STATE_DAMAGED, HISTORY_DAMAGED, STATE_UNREADABLE, STATE_NO_RESOURCES, STORE_CLOSED}
   */
  range(range: KeyRange): Promise<readonly Pair[]> {
    return range.lt <= HISTORY_INDEXES.gte ? this.#liveRange(range) : this.#withHistory(range);
  }

  async #withHistory(range: KeyRange): Promise<readonly Pair[]> {
    const [live, history] = await Promise.all([
      range.gte < HISTORY_KEYS_FROM ? this.#liveRange(range) : [],
      this.#history.range(range),
    ]);
    assertThat(range.reverse !== true || history.length === 0, 'the history is read forwards');
    let remainingBytes = range.bytesMax ?? Number.POSITIVE_INFINITY;
    return [...live, ...history].slice(0, range.limit).filter(([key, value]) => {
      const isWithinLimits = remainingBytes > 0;
      remainingBytes -= key.length + value.length;
      return isWithinLimits;
    });
  }

  async #liveRange(range: KeyRange): Promise<readonly Pair[]> {
    const kv = this.#sharedKv.acquire();
    const snapshot = kv.snapshot();
    try {
      return await mergeRange(
        {
          overlays: this.#layers.images(range),
          snapshot,
          open: (pair) => this.#reader.open(pair),
        },
        withoutBookkeeping(range),
        this.#config,
      );
    } catch (error) {
      throw this.#reader.failure(error, range.gte);
    } finally {
      await snapshot.close();
      this.#sharedKv.release();
    }
  }
}

/** Leaves out the keys of the store itself. */
function withoutBookkeeping(range: KeyRange): KeyRange {
  const { gte, lt } = range;
  const from = gte < KEYS_FROM ? { gte: KEYS_FROM } : {};
  const to = lt > HISTORY_KEYS_FROM ? { lt: HISTORY_KEYS_FROM } : {};
  return { ...range, ...from, ...to };
}

// ------------------------------------------------------------------------------------------------
// Reads whole transactions: the state machine names their keys, and this fetches them.

/** Undefined if the gid is unknown. @throws {IncompleteTransactionError} */
export async function readTransaction(
  reader: Pick<StateReader, 'get'>,
  gid: string,
  payloads: WithPayloads = 'withPayloads',
  known?: DecodedParts,
): Promise<Transaction | undefined> {
  const reading = readingOf(gid, payloads, known);
  let step = reading.next();
  while (step.done !== true) {
    step = reading.next(await Promise.all(step.value.map((key) => reader.get(key))));
  }
  return step.value;
}

/**
 * For listings. Returns undefined for a transaction that lacks some of its records, so that it
 * cannot fail the whole scan. But throws for a corrupt history record that awaits repair, because a
 * list without that transaction would imply that it never ran.
 *
 * @throws {HISTORY_DAMAGED}, and like `get`
 */
export function readListed(
  reader: Pick<StateReader, 'get'>,
  gid: string,
): Promise<Transaction | undefined> {
  return readTransaction(reader, gid, 'withoutPayloads').catch((error: unknown) => {
    if (error instanceof DamagedRecordError) throw new StoreError('HISTORY_DAMAGED', error.message);
    if (error instanceof IncompleteTransactionError) return undefined;
    throw error;
  });
}
