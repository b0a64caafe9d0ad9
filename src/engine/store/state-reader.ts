// Reads for everybody but the machine. Each read sees the state at one applied index.
//
// The images (the overlays and a snapshot of LevelDB) are taken in the same turn of the event loop. So a read
// never sees half of a flush or of an entry, however many pages it takes.

import { type Key, readingOf, type StateReader, type WithPayloads } from '../machine/index.ts';
import type { Transaction } from '../transaction/index.ts';
import type { StoreConfig } from './config.ts';
import type { KvLease } from './generation.ts';
import { KEYS_FROM, KEYS_TO, toBytes } from './layout.ts';
import type { LostRecords } from './lost-records.ts';
import type { OrderedKv } from './ports.ts';
import { type KeyRange, mergeRange } from './range-merge.ts';
import type { SealedReader } from './sealed-reader.ts';
import type { StateLayers } from './state-layers.ts';

export class LayeredReader implements StateReader {
  readonly #layers: StateLayers;
  readonly #lease: KvLease;
  readonly #sealed: SealedReader;
  readonly #lost: LostRecords;
  readonly #config: StoreConfig;

  constructor(
    parts: {
      readonly layers: StateLayers;
      readonly lease: KvLease;
      readonly reader: SealedReader;
      readonly lost: LostRecords;
    },
    config: StoreConfig,
  ) {
    this.#layers = parts.layers;
    this.#lease = parts.lease;
    this.#sealed = parts.reader;
    this.#lost = parts.lost;
    this.#config = config;
  }

  /** @throws {STATE_DAMAGED, STATE_UNREADABLE, STATE_NO_RESOURCES, STORE_CLOSED, IncompleteTransactionError} */
  async get(key: Key): Promise<Uint8Array | undefined> {
    const known = this.#layers.lookup(key);
    if (known !== undefined) return known.value;
    this.#lost.requireNotBlocked(key);
    try {
      return await this.#lease.use((kv) => this.#read(kv, key));
    } catch (error) {
      throw this.#sealed.failure(error, key);
    }
  }

  async #read(kv: OrderedKv, key: Key): Promise<Uint8Array | undefined> {
    const name = toBytes(key);
    const sealed = await kv.get(name);
    if (sealed === undefined) this.#lost.missed(key);
    if (this.#sealed.isCurrent(kv, key, sealed)) return sealed && this.#sealed.open([name, sealed]);
    // Either it is stale, or it was written meanwhile. A synchronous read tells which.
    const known = this.#layers.lookup(key);
    return known === undefined ? this.#sealed.read(kv, key) : known.value;
  }

  /** @throws {STATE_DAMAGED, STATE_UNREADABLE, STATE_NO_RESOURCES, STORE_CLOSED} */
  async range(range: KeyRange): Promise<readonly (readonly [Key, Uint8Array])[]> {
    const kv = this.#lease.acquire();
    const snapshot = kv.snapshot();
    try {
      return await mergeRange(
        {
          overlays: this.#layers.images(range),
          snapshot,
          open: (pair) => this.#sealed.open(pair),
        },
        withoutBookkeeping(range),
        this.#config,
      );
    } catch (error) {
      throw this.#sealed.failure(error, range.gte);
    } finally {
      await snapshot.close();
      this.#lease.release();
    }
  }
}

/** Leaves out the keys of the store itself. */
function withoutBookkeeping(range: KeyRange): KeyRange {
  const { gte, lt } = range;
  const from = gte < KEYS_FROM ? { gte: KEYS_FROM } : {};
  const to = lt > KEYS_TO ? { lt: KEYS_TO } : {};
  return { ...range, ...from, ...to };
}

// ------------------------------------------------------------------------------------------------
// Reads whole transactions: the machine says which keys one consists of, and this fetches them.

/** Undefined: there is none. */
export async function readTransaction(
  reader: Pick<StateReader, 'get'>,
  gid: string,
  payloads: WithPayloads = 'withPayloads',
): Promise<Transaction | undefined> {
  const reading = readingOf(gid, payloads);
  let step = reading.next();
  while (step.done !== true) {
    step = reading.next(await Promise.all(step.value.map((key) => reader.get(key))));
  }
  return step.value;
}
