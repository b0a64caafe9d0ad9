// Writes a received snapshot into a new generation (a state directory), which the caller removes on
// failure.
//
// Chunks and values are verified, and written to LevelDB in synced batches. Each batch has an entry
// in the flush log, whose numbering reveals lost batches (flush-log.ts). The last batch has the
// meta record, and follows the history files (docs/reference/glossary.md). The store is reopened, so that
// LevelDB syncs its log again, and checked against the flush log and the stream's totals. Last, the
// directories are synced, against power failure.

import type { Configuration, SnapshotMeta } from '../../raft/index.ts';
import {
  HistoryDamage,
  type HistoryFiles,
  HistoryFolder,
  HistoryReceiver,
  type Manifest,
} from '../history/index.ts';
import { expiryOfValue, HISTORY_KEYS_FROM, WATERMARK_KEY } from '../state/index.ts';
import { auditState } from './audit.ts';
import type { StoreConfig } from './config.ts';
import { StoreError } from './errors.ts';
import { FlushLog } from './flush-log.ts';
import {
  type AppliedPosition,
  batchBytes,
  CONFIGURATION_KEY,
  checksummedPut,
  encodeConfiguration,
  KEYS_FROM,
  KEYS_TO,
  metaPuts,
  toBytes,
  toKey,
  verifiedValue,
} from './layout.ts';
import type { KvOpener, KvOperation, OrderedKv } from './ports.ts';
import {
  ChunkReader,
  damagedSnapshot,
  decodeHeader,
  decodeTotals,
  encodeRecord,
  RecordParser,
  RecordTally,
  type SnapshotTotals,
} from './snapshot-chunks.ts';

export interface ReceiveTarget {
  readonly opener: KvOpener;
  readonly files: HistoryFiles;
  /** The new generation's directory, which does not exist yet. */
  readonly directory: string;
  readonly config: StoreConfig;
}

/** @throws {SNAPSHOT_DAMAGED, SNAPSHOT_CUT, STATE_FORMAT_UNKNOWN}, or what the stream throws. */
export async function receiveSnapshot(
  target: ReceiveTarget,
  meta: SnapshotMeta,
  chunks: AsyncIterable<Uint8Array>,
): Promise<void> {
  const kv = await target.opener.open(target.directory);
  const folder = new HistoryFolder(target.files, target.directory, [], target.config.history);
  const history = new HistoryReceiver(folder, meta.timeMs);
  let totals: SnapshotTotals;
  try {
    totals = await new SnapshotWriter({ kv, history }, meta, target.config).write(chunks);
  } catch (error) {
    await history.abandon();
    throw error instanceof HistoryDamage ? damagedSnapshot(error.message, error) : error;
  } finally {
    await kv.close();
  }
  const reopened = await target.opener.open(target.directory);
  try {
    await verify(reopened, meta, totals, target.config);
  } finally {
    await reopened.close();
  }
}

const FIRST_KEY = toBytes(KEYS_FROM);
const END_OF_KEYS = toBytes(KEYS_TO);
const FIRST_HISTORY_KIND = HISTORY_KEYS_FROM.charCodeAt(0);
const WATERMARK = toBytes(WATERMARK_KEY);

class SnapshotWriter {
  readonly #kv: OrderedKv;
  readonly #history: HistoryReceiver;
  readonly #meta: SnapshotMeta;
  readonly #config: StoreConfig;
  readonly #flushLog: FlushLog;
  readonly #parser: RecordParser;
  readonly #tally = new RecordTally();
  /** The totals of the records that go to LevelDB, which come first in the stream. */
  #liveTotals = this.#tally.totals;
  #watermarkMs = 0;
  #applied: AppliedPosition | undefined;
  #operations: KvOperation[] = [];
  #bytes = 0;
  #lastKey: Uint8Array = toBytes('');

  constructor(
    { kv, history }: { readonly kv: OrderedKv; readonly history: HistoryReceiver },
    meta: SnapshotMeta,
    config: StoreConfig,
  ) {
    this.#kv = kv;
    this.#history = history;
    this.#meta = meta;
    this.#config = config;
    this.#flushLog = new FlushLog({ flushSeq: 0, firstFlushSeq: 1, bytesTotal: 0 }, config);
    this.#parser = new RecordParser(config.recordBytesMax);
  }

  /** Resolves to the totals of what is in LevelDB. */
  async write(chunks: AsyncIterable<Uint8Array>): Promise<SnapshotTotals> {
    const reader = new ChunkReader();
    let totals: SnapshotTotals | undefined;
    for await (const bytes of chunks) {
      if (totals !== undefined) throw damagedSnapshot('a chunk follows the end');
      const { kind, payload } = reader.read(bytes);
      if ((kind === 'header') !== (this.#applied === undefined)) {
        throw damagedSnapshot('the header must come first, once');
      }
      switch (kind) {
        case 'header':
          this.#begin(payload);
          break;
        case 'data':
          await this.#data(payload);
          break;
        case 'end':
          totals = decodeTotals(payload);
          break;
      }
    }
    if (totals === undefined || this.#applied === undefined) {
      throw new StoreError('SNAPSHOT_CUT', 'the snapshot stream ended before its end');
    }
    if (!this.#parser.isAtBoundary || !this.#tally.equals(totals)) {
      throw damagedSnapshot('the content does not match its totals');
    }
    const history = { watermarkMs: this.#watermarkMs, files: await this.#history.finish() };
    await this.#flush(this.#applied, { configuration: this.#meta.configuration, history });
    return this.#liveTotals;
  }

  #begin(payload: Uint8Array): void {
    const header = decodeHeader(payload);
    const { index, term, timeMs } = header.meta;
    if (index !== this.#meta.index || term !== this.#meta.term || timeMs !== this.#meta.timeMs) {
      throw damagedSnapshot('the stream is not the snapshot that was announced');
    }
    this.#applied = { index, term, timeMs, digest: header.digest };
  }

  async #data(payload: Uint8Array): Promise<void> {
    const applied = this.#applied;
    if (applied === undefined) return;
    for (const { key, checksummed, record } of this.#parser.push(payload)) {
      const value = verifiedValue(key, checksummed);
      const [kind = 0] = key;
      if (
        Buffer.compare(key, this.#lastKey) <= 0 ||
        Buffer.compare(key, FIRST_KEY) < 0 ||
        Buffer.compare(key, END_OF_KEYS) >= 0 ||
        (kind >= FIRST_HISTORY_KIND && !HistoryReceiver.takes(kind)) ||
        value === undefined
      ) {
        throw damagedSnapshot('a record is damaged or out of order');
      }
      this.#tally.add(record);
      this.#lastKey = key;
      if (kind >= FIRST_HISTORY_KIND) {
        await this.#history.add(toKey(key), value);
        continue;
      }
      if (Buffer.compare(key, WATERMARK) === 0) this.#watermarkMs = expiryOfValue(value);
      this.#liveTotals = this.#tally.totals;
      this.#operations.push({ type: 'put', key, value: checksummed });
      this.#bytes += record.length;
      if (this.#bytes >= this.#config.receiveBatchBytes) await this.#flush(applied);
    }
  }

  async #flush(
    applied: AppliedPosition,
    last?: { readonly configuration: Configuration; readonly history: Manifest },
  ): Promise<void> {
    const operations = this.#operations;
    this.#operations = [];
    this.#bytes = 0;
    if (last !== undefined) {
      operations.push(checksummedPut(CONFIGURATION_KEY, encodeConfiguration(last.configuration)));
    }
    const { operations: flushLogOperations, meta } = this.#flushLog.next(
      applied,
      batchBytes(operations),
    );
    operations.push(...flushLogOperations);
    if (last !== undefined) operations.push(...metaPuts({ ...meta, history: last.history }));
    await this.#kv.batch(operations, { sync: true });
  }
}

async function verify(
  kv: OrderedKv,
  meta: SnapshotMeta,
  totals: SnapshotTotals,
  config: StoreConfig,
): Promise<void> {
  const audit = await auditState(kv, { lastMark: undefined, logBaseIndex: meta.index }, config);
  if (audit.kind === 'stale') throw damagedSnapshot(`written, but ${audit.detail}`);
  const tally = new RecordTally();
  let from = FIRST_KEY;
  for (;;) {
    const page = await kv.range({
      gte: from,
      lt: END_OF_KEYS,
      limit: config.pageKeysMax,
      bytesMax: config.pageBytesMax,
    });
    for (const pair of page) tally.add(encodeRecord(...pair));
    const last = page.at(-1);
    if (last === undefined) break;
    from = Buffer.concat([last[0], Uint8Array.of(0)]);
  }
  if (!tally.equals(totals)) throw damagedSnapshot('what was written is not what was received');
}
