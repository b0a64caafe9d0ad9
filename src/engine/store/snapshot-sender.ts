// Sends a point-in-time view of LevelDB and of the history (docs/reference/glossary.md) in checksummed
// chunks, while applying and flushing continue. Everything is verified on reading, so that
// corruption does not spread to other nodes.
//
// The "live" state is what LevelDB holds. A "piece" is a range of a history file's blocks, sent as
// one key-value pair.

import type { SnapshotMeta, SnapshotSource } from '../../raft/index.ts';
import { HistoryDamage, type HistoryView, piecesOf, stableFiles } from '../history/index.ts';
import type { Key } from '../state/index.ts';
import type { StoreConfig } from './config.ts';
import { StoreError } from './errors.ts';
import { appendChecksum, KEYS_FROM, toBytes, toKey } from './layout.ts';
import type { KvPair, KvSnapshot, OrderedKv } from './ports.ts';
import type { ShadowSums } from './shadow-sums.ts';
import {
  ChunkWriter,
  encodeHeader,
  encodeRecord,
  encodeTotals,
  RecordTally,
  type SnapshotHeader,
} from './snapshot-chunks.ts';
import { IGNORE_FAILURES, VerifyingReader } from './verifying-reader.ts';

export type StatePair = readonly [Key, Uint8Array];

/** A point-in-time view of a node's whole state, as a stream of key-value pairs. */
export interface StateImage {
  readonly meta: SnapshotMeta;
  /**
   * Yields verified pairs in key order, with the pieces of history files last. May be called more
   * than once.
   */
  pairs(): AsyncIterable<StatePair>;
}

/**
 * The state, split for incremental backups: each settled history file (one that is unlikely to be
 * merged again), and all the rest. `watermarkMs` is the time up to which the history has expired.
 */
export interface SplitImage extends Pick<StateImage, 'pairs'> {
  readonly watermarkMs: number;
  readonly settled: readonly (Pick<StateImage, 'pairs'> & {
    readonly lastExpiryMs: number;
    readonly hash: string;
  })[];
}

type Files = HistoryView['files'];

export class SnapshotSender implements SnapshotSource, StateImage {
  readonly #header: SnapshotHeader;
  readonly #kv: OrderedKv;
  readonly #snapshot: KvSnapshot;
  readonly #history: HistoryView;
  readonly #reader: VerifyingReader;
  readonly #config: StoreConfig;
  readonly #onClose: () => void;
  #closed = false;

  constructor(
    header: SnapshotHeader,
    deps: {
      readonly kv: OrderedKv;
      readonly image: KvSnapshot;
      readonly history: HistoryView;
      readonly reader: VerifyingReader;
    },
    config: StoreConfig,
    onClose: () => void,
  ) {
    this.#header = header;
    this.#kv = deps.kv;
    this.#snapshot = deps.image;
    this.#history = deps.history;
    this.#reader = deps.reader;
    this.#config = config;
    this.#onClose = onClose;
  }

  get meta(): SnapshotMeta {
    return this.#header.meta;
  }

  /**
   * @throws {STATE_DAMAGED, HISTORY_DAMAGED, STATE_UNREADABLE}, or {STORE_CLOSED} after `close`.
   */
  chunks(): AsyncGenerator<Uint8Array, void> {
    return snapshotChunks(
      this.#header,
      this.#read(this.#history.files, {
        live: (pair) => pair,
        piece: ([name, value]): KvPair => [toBytes(name), appendChecksum(toBytes(name), value)],
      }),
      this.#config,
    );
  }

  /** Also checks LevelDB's files, since a corrupt block can hide keys. Throws like `chunks`. */
  pairs(): AsyncIterable<StatePair> {
    return this.#pairsWith(this.#history.files);
  }

  split(): SplitImage {
    const { watermarkMs } = this.#history;
    // Skips files that have expired, as one can during a merge. Stored as a separate part of a
    // backup, such a file would be deleted while the backup still refers to it.
    const files = this.#history.files.filter(({ index }) => index.lastExpiryMs > watermarkMs);
    const settled = stableFiles(files, this.#config.history);
    return {
      watermarkMs,
      pairs: () => this.#pairsWith(files.filter((file) => !settled.includes(file))),
      settled: settled.map((file) => ({
        lastExpiryMs: file.index.lastExpiryMs,
        hash: file.index.hash(),
        pairs: () => this.#pieces([file]),
      })),
    };
  }

  #pairsWith(files: Files): AsyncIterable<StatePair> {
    return this.#read<StatePair>(
      files,
      { live: ([key], value) => [toKey(key), value], piece: (pair) => pair },
      checkFiles(this.#kv),
    );
  }

  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    const closed = this.#history.close();
    await this.#snapshot.close().finally(this.#onClose);
    await closed;
  }

  async *#read<T>(
    files: Files,
    shape: { live(pair: KvPair, value: Uint8Array): T; piece(pair: StatePair): T },
    checks?: AsyncIterator<void>,
  ): AsyncGenerator<T, void> {
    try {
      const lost = this.#history.damaged.find(({ file }) => file === undefined);
      if (lost !== undefined) throw new HistoryDamage(lost.reason);
      for await (const page of livePages(this.#snapshot, this.#reader, this.#config, checks))
        for (const pair of page) yield shape.live(pair, this.#reader.open(pair));
    } catch (error) {
      throw this.#failure(error);
    }
    for await (const piece of this.#pieces(files)) yield shape.piece(piece);
  }

  async *#pieces(files: Files): AsyncGenerator<StatePair, void> {
    try {
      yield* piecesOf(files, this.#config.history.ioChunkBytes);
    } catch (error) {
      throw this.#failure(error);
    }
  }

  #failure(error: unknown): StoreError {
    // LevelDB refuses to read a snapshot that was closed meanwhile. The state is not damaged.
    if (this.#closed) return new StoreError('STORE_CLOSED', 'the snapshot was aborted');
    return this.#reader.failure(error, KEYS_FROM);
  }
}

async function* livePages(
  snapshot: KvSnapshot,
  reader: VerifyingReader,
  { pageKeysMax, pageBytesMax }: StoreConfig,
  checks?: AsyncIterator<void>,
): AsyncGenerator<readonly KvPair[], void> {
  for (let from = KEYS_FROM; ; ) {
    // Checks one LevelDB file per page. Checking all of them first would starve the consumer of a
    // large state for minutes.
    const isChecked = checks === undefined || (await checks.next()).done === true;
    const page = await reader.page(snapshot, from, { limit: pageKeysMax, bytesMax: pageBytesMax });
    yield page;
    const last = page.at(-1);
    if (last !== undefined) from = `${toKey(last[0])}\x00`;
    else if (isChecked) return;
  }
}

/** Checks every value and every file of LevelDB. @throws {STATE_DAMAGED}, and LevelDB's errors */
export async function verifyLiveState(
  kv: OrderedKv,
  sums: ShadowSums,
  config: StoreConfig,
): Promise<void> {
  const reader = new VerifyingReader(sums, IGNORE_FAILURES);
  const snapshot = kv.snapshot();
  try {
    for await (const page of livePages(snapshot, reader, config, checkFiles(kv)))
      for (const pair of page) reader.open(pair);
  } finally {
    await snapshot.close();
  }
}

/** Each step checks one file. */
async function* checkFiles(kv: OrderedKv): AsyncGenerator<void, void> {
  let checked = await kv.checkFile?.(undefined);
  while (checked?.kind === 'intact') {
    yield;
    checked = await kv.checkFile?.(checked.file);
  }
}

/** `pairs`: in key order, each value with its checksum appended. */
export async function* snapshotChunks(
  header: SnapshotHeader,
  pairs: AsyncIterable<KvPair>,
  { chunkBytesMax }: StoreConfig,
): AsyncGenerator<Uint8Array, void> {
  const writer = new ChunkWriter();
  yield writer.write('header', encodeHeader(header));
  const tally = new RecordTally();
  let pending: Uint8Array[] = [];
  let pendingBytes = 0;
  for await (const pair of pairs) {
    const record = encodeRecord(...pair);
    tally.add(record);
    pending.push(record);
    pendingBytes += record.length;
    if (pendingBytes < chunkBytesMax) continue;
    const bytes = Buffer.concat(pending);
    let position = 0;
    while (bytes.length - position >= chunkBytesMax) {
      const end = position + chunkBytesMax;
      yield writer.write('data', bytes.subarray(position, end));
      position = end;
    }
    pending = [bytes.subarray(position)];
    pendingBytes = bytes.length - position;
  }
  if (pendingBytes > 0) yield writer.write('data', Buffer.concat(pending));
  yield writer.write('end', encodeTotals(tally.totals));
}
