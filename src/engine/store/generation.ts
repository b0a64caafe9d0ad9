// One open generation: a LevelDB directory with its history files, overlay, flusher, scrub and readers.

import type { Clock, Logger } from '../../base/ports.ts';
import type { Configuration } from '../../raft/index.ts';
import { EMPTY_MANIFEST, type History, type HistoryMetrics, Upkeep } from '../history/index.ts';
import type { Key, KeyRange, StateReader } from '../state/index.ts';
import { ApplyState, type ApplyTarget } from './apply-state.ts';
import type { StoreConfig } from './config.ts';
import { StoreError } from './errors.ts';
import { Flusher, type FlusherPorts, type FlushMetrics } from './flusher.ts';
import { HistoryReader } from './history-reader.ts';
import { KvLease } from './kv-lease.ts';
import { KEYS_FROM, type StateMeta, toKey } from './layout.ts';
import { Ledger } from './ledger.ts';
import { type LostRecord, LostRecords } from './lost-records.ts';
import type { OrderedKv } from './ports.ts';
import { RecordFilter } from './record-filter.ts';
import { Scrub, type ScrubMetrics } from './scrub.ts';
import { SealedReader } from './sealed-reader.ts';
import type { ShadowSums } from './shadow-sums.ts';
import { SnapshotSender } from './snapshot-sender.ts';
import { StateDigest } from './state-digest.ts';
import { StateLayers } from './state-layers.ts';
import { LayeredReader } from './state-reader.ts';

export interface GenerationPorts extends FlusherPorts {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly onDamage: (key: Key) => void;
  readonly onLostRecord: (record: LostRecord) => void;
}

export interface GenerationStart {
  readonly number: number;
  readonly kv: OrderedKv;
  readonly sums: ShadowSums;
  readonly history: History;
  /** Undefined: nothing was ever flushed. */
  readonly meta: StateMeta | undefined;
  readonly configuration: Configuration;
  readonly scrubPosition: Uint8Array | undefined;
}

export interface GenerationMetrics {
  readonly generation: number;
  readonly appliedIndex: number;
  readonly flushedIndex: number;
  readonly ledger: number;
  /** Bytes and keys applied but not yet being flushed; bytes of the flush in progress. */
  readonly overlayBytes: number;
  readonly overlayKeyCount: number;
  readonly flushingBytes: number;
  readonly readCacheBytes: number;
  /** Keys that had to be read from LevelDB while commands were executed or applied. */
  readonly diskReadCount: number;
  readonly damagedCount: number;
  readonly flush: FlushMetrics;
  readonly scrub: ScrubMetrics;
  readonly history: HistoryMetrics;
}

export class Generation {
  readonly number: number;
  readonly reader: StateReader;
  readonly #config: StoreConfig;
  readonly #spaceLow: () => boolean;
  readonly #lease: KvLease;
  readonly #sealed: SealedReader;
  readonly #records: RecordFilter;
  readonly #lost: LostRecords;
  readonly #layers: StateLayers;
  readonly #apply: ApplyState;
  readonly #ledger: Ledger;
  readonly #flusher: Flusher;
  readonly #scrub: Scrub;
  readonly #history: History;
  readonly #upkeep: Upkeep;
  #compaction: Promise<void> | undefined;
  #isClosing = false;

  constructor(start: GenerationStart, ports: GenerationPorts, config: StoreConfig) {
    this.number = start.number;
    this.#config = config;
    this.#spaceLow = () => ports.spaceLow();
    this.#lease = new KvLease(start.kv);
    this.#sealed = new SealedReader(start.sums, ports.onDamage);
    const disk = { lease: this.#lease, reader: this.#sealed };
    this.#records = new RecordFilter(ports.clock, disk, config, (key) => lost.checkListed(key));
    this.#layers = new StateLayers(config.readCacheBytesMax, this.#records);
    const lost: LostRecords = new LostRecords(
      this.#layers,
      this.#records,
      () => this.#lease.peek(),
      ports.onLostRecord,
    );
    this.#lost = lost;
    this.#history = start.history;
    this.#layers.watermarkMs = start.history.flushedWatermarkMs;
    const history = new HistoryReader(start.history, { layers: this.#layers, ...disk });
    const parts = { layers: this.#layers, records: this.#records, lost, history, ...disk };
    this.reader = new LayeredReader(parts, config, ports.clock);
    const meta = start.meta ?? EMPTY_META;
    const { configuration } = start;
    this.#apply = new ApplyState(parts, { applied: meta, configuration }, config.overlayBytesMax);
    this.#ledger = new Ledger(meta, config);
    const position = start.scrubPosition && toKey(start.scrubPosition);
    this.#scrub = new Scrub(ports.clock, parts, position, config);
    this.#upkeep = this.#makeUpkeep(ports);
    this.#flusher = new Flusher(
      ports,
      {
        layers: this.#layers,
        apply: this.#apply,
        lease: this.#lease,
        ledger: this.#ledger,
        sums: start.sums,
        history: start.history,
        upkeep: this.#upkeep,
        takeScrubPosition: () => this.#scrub.takePosition(),
      },
      { flushed: meta, configuration },
      config,
    );
    this.#records.fill();
    this.#scrub.start();
    this.#upkeep.wake();
  }

  #makeUpkeep({ clock, logger }: GenerationPorts): Upkeep {
    const ports = {
      clock,
      logger,
      nowMs: () => this.#apply.appliedTimeMs,
      spaceLow: this.#spaceLow,
      onDamage: (error: Error) => {
        logger.error({ error: error.message }, 'a history file is damaged');
        this.#sealed.failure(error, '');
      },
    };
    return new Upkeep(this.#history, ports, this.#config);
  }

  get apply(): ApplyTarget {
    return this.#apply;
  }

  get flushedIndex(): number {
    return this.#flusher.flushed.index;
  }

  get historyPaths(): readonly string[] {
    return this.#history.files.map(({ path }) => path);
  }

  get failed(): boolean {
    return this.#flusher.failed;
  }

  flush(): Promise<boolean> {
    return this.#flusher.flush();
  }

  compactOnce({ gte, lt }: KeyRange): Promise<void> {
    const mayGoOn = async (): Promise<boolean> =>
      !this.#spaceLow() && (await this.#flusher.flush()) && !this.#isClosing;
    this.#compaction ??= this.#lease.use(async (kv) =>
      kv.compactOnce?.(gte.charCodeAt(0), lt.charCodeAt(0), mayGoOn),
    );
    return this.#compaction;
  }

  /** @throws {SNAPSHOT_EMPTY, STORE_CLOSED} */
  async snapshot(): Promise<SnapshotSender> {
    // Flush first, for a recent snapshot. If that must wait, the last flushed state will do: the
    // log is compacted only up to a flush mark, so it continues every flushed state.
    if (!this.#spaceLow()) await this.#flusher.flush();
    return this.#flusher.atFlushed(async () => {
      const { index, term, timeMs, digest } = this.#flusher.flushed;
      if (index === 0) throw new StoreError('SNAPSHOT_EMPTY', 'nothing has been applied yet');
      const configuration = this.#flusher.flushedConfiguration;
      const kv = this.#lease.acquire();
      const history = this.#history.view();
      const image = await kv.checkpoint().catch(async (error: unknown) => {
        await history.close();
        this.#lease.release();
        throw this.#sealed.failure(error, KEYS_FROM);
      });
      return new SnapshotSender(
        { meta: { index, term, timeMs, configuration }, digest },
        { kv, image, history, reader: this.#sealed },
        this.#config,
        () => this.#lease.release(),
      );
    });
  }

  /** Ends background work, waits for readers and outgoing snapshots, closes LevelDB. */
  async close(): Promise<void> {
    this.#isClosing = true;
    this.#scrub.stop();
    this.#records.stop();
    const upkeepStopped = this.#upkeep.stop();
    await this.#flusher.stop();
    await upkeepStopped;
    await this.#lease.retire().finally(() => this.#history.close());
  }

  metrics(): GenerationMetrics {
    return {
      generation: this.number,
      appliedIndex: this.#apply.appliedIndex,
      flushedIndex: this.flushedIndex,
      ledger: this.#ledger.last,
      overlayBytes: this.#layers.activeBytes,
      overlayKeyCount: this.#layers.activeKeys,
      flushingBytes: this.#layers.frozenBytes,
      readCacheBytes: this.#layers.cacheBytes,
      diskReadCount: this.#apply.diskReadCount,
      damagedCount: this.#sealed.damagedCount + this.#lost.count,
      flush: this.#flusher.metrics,
      scrub: this.#scrub.metrics,
      history: this.#history.metrics(),
    };
  }
}

const EMPTY_META: StateMeta = {
  index: 0,
  term: 0,
  timeMs: 0,
  digest: new StateDigest().value(),
  ledger: 0,
  ledgerFirst: 1,
  bytesTotal: 0,
  history: EMPTY_MANIFEST,
};
