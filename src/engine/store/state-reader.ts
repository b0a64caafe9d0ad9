// Reads for everybody but the machine. Each read sees the state at one applied index.
//
// The images (the overlays and a snapshot of LevelDB) are taken in the same turn of the event loop. So a read
// never sees half of a flush or of an entry, however many pages it takes.

import { type Key, readingOf, type StateReader, type WithPayloads } from '../machine/index.ts';
import type { Transaction } from '../transaction/index.ts';
import type { StoreConfig } from './config.ts';
import type { KvLease } from './generation.ts';
import { KEYS_FROM, KEYS_TO, toBytes } from './layout.ts';
import { type KeyRange, mergeRange } from './range-merge.ts';
import type { SealedReader } from './sealed-reader.ts';
import type { StateLayers } from './state-layers.ts';

export class LayeredReader implements StateReader {
  readonly #layers: StateLayers;
  readonly #lease: KvLease;
  readonly #sealed: SealedReader;
  readonly #config: StoreConfig;

  constructor(
    parts: {
      readonly layers: StateLayers;
      readonly lease: KvLease;
      readonly reader: SealedReader;
    },
    config: StoreConfig,
  ) {
    this.#layers = parts.layers;
    this.#lease = parts.lease;
    this.#sealed = parts.reader;
    this.#config = config;
  }

  /** @throws {STATE_DAMAGED, STATE_UNREADABLE, STATE_NO_RESOURCES, STORE_CLOSED} */
  async get(key: Key): Promise<Uint8Array | undefined> {
    const known = this.#layers.lookup(key);
    if (known !== undefined) return known.value;
    const name = toBytes(key);
    try {
      const sealed = await this.#lease.use((kv) => kv.get(name));
      return sealed === undefined ? undefined : this.#sealed.open([name, sealed]);
    } catch (error) {
      throw this.#sealed.failure(error, key);
    }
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
